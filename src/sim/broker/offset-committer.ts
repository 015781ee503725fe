import type { Task } from "../../core/base/task.ts";
import { requests, responseCodes } from "../../core/broker/codes.ts";
import type { ServiceWorld } from "../service.ts";
import type { BrokerClient } from "./client.ts";

/**
 * Commits offsets one at a time, each for a new consumer group. So even if a response is lost, a group has
 * either that offset or none.
 */
export class OffsetCommitter {
  private readonly world: ServiceWorld;
  private readonly topic: string;
  private commits = 0;

  constructor(world: ServiceWorld, topic: string) {
    this.world = world;
    this.topic = topic;
  }

  /** Commits an offset, and queries it as soon as the commit is acknowledged. */
  *commitAndVerify(client: BrokerClient): Task<void> {
    this.commits += 1;
    const position = this.commits;
    const queueFields = { consumerGroup: `marker-${position}`, topic: this.topic, queueId: "0" };
    const committed = yield* client.send(requests.updateConsumerOffset, {
      ...queueFields,
      commitOffset: `${position}`,
    });
    while (committed.code === responseCodes.success) {
      const found = yield* client.sendWithRetries(requests.queryConsumerOffset, queueFields);
      if (found.code !== responseCodes.success) continue;
      if (Number(found.fields["offset"]) === position) return;
      return this.world.fail({
        checker: "position-is-kept",
        kind: "safety",
        message: `${queueFields.consumerGroup} would resume at offset ${found.fields["offset"]}, but had committed ${position}`,
        explanation: "A consumer group's committed offset survives every leader change.",
      });
    }
  }
}
