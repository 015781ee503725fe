import { groupId } from "../../../../core/base/brand.ts";
import { mebibyte, millisecond } from "../../../../core/base/units.ts";
import { Client } from "../../../../core/client/client.ts";
import { clientConfig } from "../../../../core/client/client-config.ts";
import { defaultLimits, type NodeLimits } from "../../../../core/node/config.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import type { CreateService } from "../../../engine/service.ts";
import { coreNode } from "../core-node.ts";
import { EvictedClients } from "./evicted-clients.ts";
import { readImpatiently } from "./impatient-reader.ts";
import { InterruptingClient } from "./interrupting-client.ts";
import { appendUntilDeadline } from "./refused-client.ts";
import { RudeClient } from "./rude-client.ts";
import { guessSessions } from "./session-guesser.ts";
import { appendWithoutSession } from "./sessionless-client.ts";
import { SizesClient } from "./sizes-client.ts";

const group = groupId("limits");

/** Production's limits on sizes, but few connections and sessions. */
const limits: NodeLimits = {
  ...defaultLimits,
  segmentBytes: 8 * mebibyte,
  reserveBytes: mebibyte,
  aheadBytes: mebibyte,
  connectionsMax: 20,
  sessionsMax: 2,
  clientHelloTimeout: 300 * millisecond,
};

/**
 * A log at the limits that other scenarios scale down or never reach: entries from zero bytes to the largest
 * size, evicted sessions, appends without a session, and clients that nodes must disconnect. The log's checkers
 * assume the scaled limits, so these nodes are not traced.
 */
export const logAtItsLimits: CreateService = (world) => {
  const nodes = world.machines["node"] ?? [];
  const connect = ({ clock, network, random, name }: ClientHost): Client =>
    new Client(clientConfig({ group, peers: nodes, name }), { clock, network, random });
  const sizes = new SizesClient(world, nodes, connect);
  const evicted = new EvictedClients(world, connect);
  const rude = new RudeClient(world.client(), nodes);
  const interrupting = new InterruptingClient(world, group, nodes);
  let stops: readonly (() => void)[] = [];
  const trace = { detailed: false, emit: (): void => undefined };
  return {
    roles: {
      node: {
        createNode: (spec, ports) =>
          coreNode({ ...spec, groups: [group] }, { ...ports, trace }, undefined, limits),
      },
    },
    get acked() {
      return sizes.acked;
    },
    start: () => {
      sizes.start();
      evicted.start();
      rude.start();
      interrupting.start();
      stops = [
        guessSessions(world, group, nodes),
        readImpatiently(
          world,
          connect(world.client()),
          nodes.map(({ node }) => node),
        ),
        appendWithoutSession(world, group, nodes),
        appendUntilDeadline(world, group, nodes),
      ];
    },
    finish: () => {
      sizes.finish();
      evicted.stop();
      rude.stop();
      interrupting.stop();
      for (const stop of stops) stop();
    },
    waitingFor: () => sizes.waitingFor(),
  };
};
