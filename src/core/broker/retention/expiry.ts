import { pageSize } from "../../base/page-size.ts";
import type { Task } from "../../base/task.ts";
import { pause } from "../../io/pause.ts";
import type { BrokerContext } from "../context.ts";
import { expireEntry, trimEntry } from "../state/entries.ts";
import { hasMessageBefore, type QueueStart } from "../state/queues.ts";
import type { Carrier } from "./carrier.ts";

/** Queues that are looked at in one turn, and at most in one entry. */
const queuesPerStep = 128;

/** Drops from the queues the messages that retention has deleted from the log. */
export function* expireMessages(context: BrokerContext, carrier: Carrier): Task<void> {
  const { log, state, index } = context;
  const before = log.retainedFrom(state.expired);
  if (before <= state.expired) return;
  // The entry that expires a legacy master's messages also deletes their files.
  if (log.isLegacy(state.expired) && !carrier.mayDeleteLegacy(before)) return;
  if (state.format === 1) return void (yield* log.commit([expireEntry(before)]));
  // A queue that gets a message while it is trimmed to nothing needs another pass.
  for (let trimmed = 1; trimmed !== 0;) {
    trimmed = yield* trimQueues(context, before);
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

/** @returns the number of queues that had expired messages, or -1 if an entry was refused. */
function* trimQueues({ log, state, clock, index }: BrokerContext, before: number): Task<number> {
  const queues: QueueStart[] = [];
  let [visited, trimmed] = [0, 0];
  const commit = (): Task<boolean> => log.commit([trimEntry({ before, queues: queues.splice(0) })]);
  for (const queue of state.queues.all()) {
    if (hasMessageBefore(queue, before)) {
      const next = yield* index.firstWith(queue, "commitLogOffset", before);
      const oldest = next && { oldest: { commitLogOffset: next.commitLogOffset, storedAt: next.storedAt } };
      queues.push({ topic: queue.topic, queue: queue.id, first: next?.offset ?? queue.end, ...oldest });
      trimmed += 1;
    }
    if (++visited % pageSize(queuesPerStep) !== 0) continue;
    if (queues.length === 0) yield* pause(clock, 0);
    else if (!(yield* commit())) return -1;
  }
  return queues.length === 0 || (yield* commit()) ? trimmed : -1;
}
