import type { Task } from "../../../../core/base/task.ts";
import { type Micros, millisecond } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import type { Address } from "../../../../core/io/network.ts";
import { groupName } from "../describe.ts";
import type { BrokerClient } from "./client.ts";
import { mainTopic } from "./names.ts";

/**
 * A client of other groups, whose addresses this group's brokers have received.
 * @param usesThisGroup it has a current route to this group as well.
 */
export function followStaleRoutes(client: BrokerClient, usesThisGroup: boolean): void {
  const { dice } = client;
  client.repeat(600, function* () {
    const [name, quorumlogGroupId] = dice.pick<readonly [string, string?]>([
      ["other-0"],
      ["other-0", ""],
      [groupName, "0".repeat(32)],
      [usesThisGroup ? groupName : "other-1"],
    ]);
    const read = { topic: mainTopic, queueId: 0, bname: name, quorumlogGroupId };
    const send = { b: mainTopic, c: "TBW102", d: 4, e: 0, n: name, quorumlogGroupId };
    yield* client.sendToLeader(
      dice.oneIn(2)
        ? { code: requests.getMaxOffset, fields: read }
        : { code: requests.sendMessageV2, fields: send, body: utf8("routed") },
    );
  });
}

/** A producer that ignores the routes, and sends to each broker without waiting for earlier responses. */
export function produceAtEveryBroker(
  client: BrokerClient,
  isActive: () => boolean,
  sent: (to: string) => void,
): void {
  const fields = { b: mainTopic, c: "TBW102", d: 1, e: 0 };
  const request = { code: requests.sendMessageV2, fields, body: utf8("unrouted") };
  for (const broker of client.brokers)
    client.repeat(300, () => {
      if (isActive()) {
        sent(broker);
        client.fork(client.call(broker, request));
      }
      return client.pause(1);
    });
}

/** Sends to one queue on one connection, every few milliseconds, without waiting for responses. */
export function* pipelineSends(client: BrokerClient, broker: Address, duration: Micros): Task<void> {
  const { world } = client.clients;
  const fields = { b: mainTopic, c: "TBW102", d: 1, e: 0 };
  const request = { code: requests.sendMessageV2, fields, body: utf8("pipelined") };
  for (const until = world.now() + duration; world.now() < until;) {
    client.fork(client.call(broker, request));
    yield* client.pause(1 + client.dice.below(4 * millisecond));
  }
}
