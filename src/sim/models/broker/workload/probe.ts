import { type Micros, second } from "../../../../core/base/units.ts";
import { requests, responseCodes } from "../../../../core/broker/protocol/codes.ts";
import { aboutGroup } from "../describe.ts";
import type { BrokerClient } from "./client.ts";
import { mainTopic } from "./names.ts";

/** Covers a client's timeouts at a dead leader, an election, and a registration. */
const servedWithin: Micros = 8 * second;

/** Checks that a client finds the leader and gets an entry committed while no fault affects the service. */
export function probeAvailability(client: BrokerClient): void {
  const { world } = client.clients;
  const processes = [
    client.host.name,
    ...Object.values(world.machines).flatMap((kind) => kind.map(({ node }) => node)),
  ];
  const request = {
    code: requests.queryConsumerOffset,
    fields: { consumerGroup: "probe", topic: mainTopic, queueId: 0 },
  };
  let failingSince = 0;
  let endedAt = 0;
  client.repeat(600, function* () {
    // An idle period does not count.
    if (world.now() - endedAt > second) failingSince = world.now();
    const { code } = yield* client.sendToLeader(request);
    // Once retention has trimmed the queue, a new group has no offset.
    if (code === responseCodes.success || code === responseCodes.notFound) failingSince = world.now();
    endedAt = world.now();
    if (world.now() - Math.max(failingSince, world.undisturbedSince(processes)) > servedWithin)
      world.fail({
        checker: "broker-availability",
        kind: "liveness",
        message: `${aboutGroup} has not served ${client.host.name} for ${servedWithin / second} s without a fault`,
        explanation: "While no fault affects a broker group, its clients find the leader and are served.",
        about: [aboutGroup],
      });
  });
}
