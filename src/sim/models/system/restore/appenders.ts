import type { GroupId } from "../../../../core/base/brand.ts";
import { LogError } from "../../../../core/base/errors.ts";
import { runSteps, type Task, wait } from "../../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { type AppendResult, Client } from "../../../../core/client/client.ts";
import { clientConfig } from "../../../../core/client/client-config.ts";
import { pause } from "../../../../core/io/pause.ts";
import { worldDice } from "../../../engine/dice.ts";
import type { ClientHost, MachineAddress } from "../../../engine/scenario.ts";
import type { ServiceWorld } from "../../../engine/service.ts";

export interface AppenderOptions {
  readonly group: GroupId;
  readonly peers: readonly MachineAddress[];
  /** The only cluster that it accepts; "" for the first that it meets. */
  readonly cluster: string;
  isOver(): boolean;
  acknowledged(index: number, sentAt: Micros): void;
}

/** Starts a client that appends to a group, and reconnects after every failure. */
export function startAppender(world: ServiceWorld, options: AppenderOptions): void {
  runSteps(append(world, world.client(), options));
}

function* append(world: ServiceWorld, host: ClientHost, options: AppenderOptions): Task<void> {
  const { group, peers, cluster } = options;
  const dice = worldDice(world, host.name);
  const config = clientConfig({ group, peers, name: host.name, cluster });
  const connect = (): Client => new Client(config, host, { drained: () => undefined });
  let client = connect();
  for (let n = 0; !options.isOver(); n++) {
    yield* pause(host.clock, dice.below(100 * millisecond));
    const [body, sentAt] = [utf8(`${host.name} entry ${n}`), world.now()];
    try {
      const { indexes } = yield* wait<AppendResult>(
        (done) => void client.append([body], { timeout: second / 2 }, done),
      );
      options.acknowledged(indexes[0] as number, sentAt);
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      client.close(() => undefined);
      client = connect();
    }
  }
  client.close(() => undefined);
}
