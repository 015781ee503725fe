// Steady clients with their default settings. Each makes one call at a time.

import type { GroupId } from "../../core/base/brand.ts";
import { wait } from "../../core/base/task.ts";
import { second } from "../../core/base/units.ts";
import { utf8 } from "../../core/base/utf8.ts";
import { Client } from "../../core/client/client.ts";
import { clientConfig } from "../../core/client/client-config.ts";
import type { ServiceWorld } from "../service.ts";
import type { GapMeter } from "./gap-meter.ts";

const body = utf8("a small record");
const timeout = 120 * second;

export function connectToLog(world: ServiceWorld, group: GroupId, sessions = true): Client {
  const host = world.client();
  return new Client(
    clientConfig({ group, peers: world.machines["log"] ?? [], name: host.name, sessions }),
    host,
  );
}

export function useLog(meter: GapMeter, world: ServiceWorld, group: GroupId): void {
  for (const writer of [connectToLog(world, group), connectToLog(world, group)])
    meter.repeat(() =>
      meter.measure(
        "log append",
        1,
        wait((done) => writer.append([body], { timeout }, done)),
      ),
    );
  const reader = connectToLog(world, group);
  meter.repeat(() =>
    meter.measure(
      "log read at a follower",
      1,
      wait((done) => reader.readIndex({ timeout, target: "follower" }, done)),
    ),
  );
}
