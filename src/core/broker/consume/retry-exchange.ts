import { runTask, type Task } from "../../base/task.ts";
import { millisecond } from "../../base/units.ts";
import type { BrokerContext } from "../context.ts";
import { orElse } from "../index/message-index.ts";
import type { Sends } from "../produce/sends.ts";
import { deadLetterTopicOf, permissions, retryTopicOf, topicNameRule } from "../protocol/codes.ts";
import { decodeMessage } from "../protocol/message.ts";
import { hasCopy, type Subscription } from "../state/deliveries.ts";
import { adoptionEntry } from "../state/entries.ts";
import type { Delivery } from "../state/open-deliveries.ts";
import { originsOf } from "../state/origins.ts";
import type { Queue } from "../state/queues.ts";
import type { Adoption } from "../state/takes.ts";
import { nextOffset } from "../state/unfinished.ts";
import { receiptFor } from "./receipts.ts";

/** Messages that one step reads. */
const batchMax = 256;
/** A producer chooses a retry's count. With any number of further attempts, it must still fit in a receipt. */
const attemptMax = 100_000_000;

/**
 * Lets the consumers of each protocol continue the retries of the other. Remoting consumers keep
 * theirs in the group's retry topic, and pop consumers as open deliveries.
 */
export class RetryExchange {
  private readonly context: BrokerContext;
  private readonly sends: Sends;
  /** The groups for which a step is running. */
  private readonly busy = new Set<string>();
  /** Each adoption starts at another queue, so that an unreadable message holds back only its own. */
  private turn = 0;

  constructor(context: BrokerContext, sends: Sends) {
    this.context = context;
    this.sends = sends;
  }

  private run(group: string, step: Task<void>): void {
    this.busy.add(group);
    runTask(step, (error) => {
      this.busy.delete(group);
      if (error !== undefined) throw error;
    });
  }

  /** The queues of a group's retry topic with messages that pops of a topic would adopt. */
  unadopted({ group, topic: popped }: Subscription): readonly Queue[] {
    const { state, consumerSettings } = this.context;
    const topic = retryTopicOf(group);
    const isReadable = ((state.topics.get(topic)?.permission ?? 0) & permissions.read) !== 0;
    if (popped === topic || !isReadable) return [];
    if ((state.deliveries.of(group, topic)?.open.size ?? 0) >= consumerSettings.unacknowledgedMax) return [];
    return state.queuesOf(topic).filter((queue) => nextOffset(state, { group, topic }, queue) < queue.end);
  }

  /**
   * Starts to open deliveries for a batch of the group's retries. Each belongs to its origin, which only the message
   * itself names. So the retries of one topic never wait for a pop of another.
   */
  adopt(popped: Subscription): void {
    const queues = this.busy.has(popped.group) ? [] : this.unadopted(popped);
    if (queues.length > 0)
      this.run(popped.group, this.adoptFrom(popped.group, queues[this.turn++ % queues.length] as Queue));
  }

  private *adoptFrom(group: string, queue: Queue): Task<void> {
    const { state, index, log, releaseBytesMax, consumerSettings } = this.context;
    const { topic } = queue;
    const offset = nextOffset(state, { group, topic }, queue);
    const entries = yield* orElse(index.entries(queue, offset, batchMax), []);
    const locations = entries.map(({ location }) => location);
    const retries: Adoption["retries"][number][] = [];
    for (const message of yield* log.messages(locations, releaseBytesMax)) {
      if (message === undefined) break;
      const attempt = Math.min(attemptMax, decodeMessage(message).reconsumed);
      const [origin = ""] = originsOf(topic, message);
      const order = entries[retries.length]?.order ?? 0;
      retries.push(topicNameRule.test(origin) ? [attempt, origin, order] : [attempt]);
    }
    const commitLogOffset = entries[0]?.commitLogOffset;
    if (commitLogOffset === undefined || retries.length === 0) return;
    const openMax = consumerSettings.unacknowledgedMax;
    yield* log.commit([adoptionEntry({ group, queue: queue.id, offset, commitLogOffset, openMax, retries })]);
  }

  /**
   * Call for each pull. A pull delivers the open messages that are in its queue. This starts to move a batch of
   * those that have expired from it, and are visible, to the retry topic.
   */
  handOver(group: string, { topic, id, first }: Queue): void {
    const { state, clock } = this.context;
    // A dead letter returns to its group only by a replay.
    if (this.busy.has(group) || topic === deadLetterTopicOf(group)) return;
    const due: Delivery[] = [];
    let seen = 0;
    for (const delivery of state.deliveries.of(group, topic)?.open.from(id, 0) ?? []) {
      if (delivery.offset >= first || seen++ === batchMax) break;
      if (hasCopy(delivery, state.expired) && delivery.until * millisecond <= clock.wall())
        due.push(delivery);
    }
    if (due.length > 0) this.run(group, this.move({ group, topic }, due));
  }

  private *move(holder: Subscription, deliveries: readonly Delivery[]): Task<void> {
    const { state, log, clock, releaseBytesMax } = this.context;
    const messages = yield* log.messages(
      deliveries.map(({ copy }) => copy?.at ?? -1),
      releaseBytesMax,
    );
    const entries = messages.flatMap((message, at) => {
      const delivery = deliveries[at] as Delivery;
      if (message === undefined) return [];
      const stored = { ...decodeMessage(message), commitLogOffset: delivery.copy?.id ?? -1 };
      return this.sends.retryEntry(stored, receiptFor(holder, delivery)) ?? [];
    });
    if (entries.length === 0 || !(yield* log.commit(entries))) return;
    // The next pull of an idle queue may be 15 s away.
    clock.soon(() => this.handOver(holder.group, state.queue(holder.topic, deliveries[0]?.queue ?? 0)));
  }
}
