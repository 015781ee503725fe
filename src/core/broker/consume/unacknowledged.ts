import type { Task } from "../../base/task.ts";
import type { BrokerContext } from "../context.ts";
import type { StoredMessage } from "../protocol/message.ts";
import type { BrokerState } from "../state/broker-state.ts";
import { type Queue, retains } from "../state/queues.ts";

/**
 * What a pull must deliver of the messages that its group has popped. A pull that starts at an unacknowledged one
 * continues the work of pop consumers, and skips those that they have acknowledged. Any other pull skips nothing.
 */
export class Unacknowledged {
  /** The attempts by ascending offset: of all open deliveries from the pull's offset on, and before `end`. */
  private readonly attempts = new Map<number, number>();
  private readonly end: number = 0;
  /** The pull must stop here, because no later delivery was looked at. */
  readonly limit: number = Number.POSITIVE_INFINITY;

  /** @param group undefined for a consumer that keeps its own progress. */
  constructor(state: BrokerState, group: string | undefined, queue: Queue, offset: number, countMax: number) {
    const popped = group !== undefined ? state.deliveries.of(group, queue.topic) : undefined;
    if (popped?.open.get({ queue: queue.id, offset }) === undefined) return;
    this.end = popped.next[queue.id] ?? 0;
    for (const delivery of popped.open.from(queue.id, offset)) {
      if (this.attempts.size === countMax) {
        this.end = delivery.offset;
        this.limit = delivery.offset;
        return;
      }
      this.attempts.set(delivery.offset, delivery.attempt);
    }
  }

  isAcknowledged(offset: number): boolean {
    return offset < this.end && !this.attempts.has(offset);
  }

  /** The first offset from this one on that is not acknowledged. */
  next(offset: number): number {
    if (!this.isAcknowledged(offset)) return offset;
    for (const open of this.attempts.keys()) if (open > offset) return open;
    return this.end;
  }

  /** How often pop consumers have received a message. */
  attemptsAt(offset: number): number | undefined {
    return this.attempts.get(offset);
  }
}

/** How often a group's pop consumers have received a message; undefined unless it is unacknowledged. */
export function* poppedAttemptsOf(
  { state, index }: BrokerContext,
  group: string,
  { topic, queue, commitLogOffset }: StoredMessage,
): Task<number | undefined> {
  if ((state.deliveries.of(group, topic)?.open.size ?? 0) === 0) return undefined;
  const found = yield* index.firstWith(state.queue(topic, queue), "commitLogOffset", commitLogOffset);
  if (found?.commitLogOffset !== commitLogOffset || !retains(state.queue(topic, queue), found.offset))
    return undefined;
  return state.deliveries.find({ group, topic, queue, offset: found.offset })?.attempt;
}
