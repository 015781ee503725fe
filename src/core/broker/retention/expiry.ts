import { pageSize } from "../../base/page-size.ts";
import type { Task } from "../../base/task.ts";
import { pause } from "../../io/pause.ts";
import type { BrokerContext } from "../context.ts";
import { type Trim, trimEntry } from "../state/entries.ts";
import { hasMessageBefore, type Queue, type QueueStart } from "../state/queues.ts";
import type { Carrier } from "./carrier.ts";
import { findExpiring, isSystemTopic, queuesPerStep } from "./expiring.ts";

/** Drops from the queues the messages that retention has deleted from the log. */
export function* expireMessages(context: BrokerContext, carrier: Carrier): Task<void> {
  const { log, state, index } = context;
  const before = log.retainedFrom(state.expired);
  if (before <= state.expired) return;
  // The entry that expires a legacy master's messages also deletes their files.
  if (log.isLegacy(state.expired) && !carrier.mayDeleteLegacy(before)) return;
  // A queue that gets a message while it is trimmed to nothing needs another pass.
  for (let trimmed = 1; trimmed !== 0;) {
    trimmed = yield* trimQueues(context, { before });
    if (trimmed < 0) return;
  }
  let lost = 0;
  const to = Math.max(before - 1, state.schedule.lastCopy ?? 0);
  yield* index.waiting({ from: state.expired, to, retainedFrom: before }, () => {
    lost = 0;
    return ({ entry }) => {
      lost += Number(entry < before);
      return true;
    };
  });
  if (lost > 0)
    context.warn(
      `${lost} delayed messages expired before they could be released: their topics were deleted, they are too large, or an earlier version deleted their entries.`,
    );
  yield* log.commit([trimEntry({ before, queues: [], lost })]);
}

/**
 * Proposes to start each queue after its last message that is read from an entry before a commit log offset.
 * @returns the number of queues that had such messages, or -1 if an entry was refused.
 */
export function* trimQueues(context: BrokerContext, trim: Omit<Trim, "queues" | "lost">): Task<number> {
  const { log, state, clock } = context;
  const queues: QueueStart[] = [];
  let [visited, trimmed] = [0, 0];
  const commit = (): Task<boolean> => log.commit([trimEntry({ ...trim, queues: queues.splice(0) })]);
  for (const queue of state.queues.all()) {
    const start = hasMessageBefore(queue, trim.before) && (yield* startOf(context, queue, trim.before));
    if (start) {
      queues.push(start);
      trimmed += 1;
    }
    if (++visited % pageSize(queuesPerStep) !== 0) continue;
    if (queues.length === 0) yield* pause(clock, 0);
    else if (!(yield* commit())) return -1;
  }
  return queues.length === 0 || (yield* commit()) ? trimmed : -1;
}

/** @returns undefined if the queue's start stays. */
function* startOf(context: BrokerContext, queue: Queue, before: number): Task<QueueStart | undefined> {
  const { parts, young, precedesDeleted } = yield* findExpiring(context, queue, before);
  const first = parts.at(-1)?.to;
  // A queue cannot start at a message that the index lacks. The expiry that follows moves its start further.
  if (first === undefined || precedesDeleted) return undefined;
  const [next] =
    first === (young?.offset ?? queue.end) ? [young] : yield* context.index.entries(queue, first, 1);
  return {
    topic: queue.topic,
    queue: queue.id,
    first,
    ...(next && { oldest: { commitLogOffset: next.commitLogOffset, storedAt: next.storedAt } }),
    ...(context.state.format >= 5 && isSystemTopic(context, queue.topic) && { isSystemTopic: true }),
  };
}
