import type { Task } from "../../core/base/task.ts";
import { answers, requests } from "../../core/broker/codes.ts";
import type { ServiceWorld } from "../service.ts";
import type { BrokerClient } from "./client.ts";

/**
 * Commits offsets one at a time, each for a new consumer group. So even if a response is lost, a group has
 * either that offset or none.
 */
export class Marker {
  private readonly world: ServiceWorld;
  private readonly topic: string;
  private marks = 0;

  constructor(world: ServiceWorld, topic: string) {
    this.world = world;
    this.topic = topic;
  }

  /** Commits an offset, and queries it as soon as the commit is acknowledged. */
  *mark(client: BrokerClient): Task<void> {
    this.marks += 1;
    const position = this.marks;
    const place = { consumerGroup: `marker-${position}`, topic: this.topic, queueId: "0" };
    const noted = yield* client.ask(requests.updateConsumerOffset, { ...place, commitOffset: `${position}` });
    while (noted.code === answers.success) {
      const found = yield* client.askAgain(requests.queryConsumerOffset, place);
      if (found.code !== answers.success) continue;
      if (Number(found.fields["offset"]) === position) return;
      return this.world.fail({
        checker: "position-is-kept",
        kind: "safety",
        message: `${place.consumerGroup} would resume at offset ${found.fields["offset"]}, but had committed ${position}`,
        explanation: "A consumer group's committed offset survives every leader change.",
      });
    }
  }
}
