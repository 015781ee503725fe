import { assert } from "../base/assert.ts";

interface Offsets {
  readonly first: number;
  readonly end: number;
}

interface Queue extends Offsets {
  at(offset: number): { readonly commitLogOffset: number } | undefined;
}

/** Called after a message is added. @param offset the queue offset that its producer receives. */
export function checkEnqueued(queue: Queue, offset: number, commitLogOffset: number): void {
  assert(queue.end === offset + 1, "queue offsets have no gaps");
  assert(queue.at(offset)?.commitLogOffset === commitLogOffset, "a message is found at its queue offset");
}

/** Called after old messages are dropped. Consumers store offsets, so the remaining messages keep theirs. */
export function checkExpired(queue: Offsets, before: Offsets): void {
  assert(queue.end === before.end, "expiry does not change a queue's next offset");
  assert(queue.first >= before.first && queue.first <= queue.end, "expiry drops a prefix of a queue");
}

/** Called after a take. A message group that stayed locked without a message in flight would never be delivered again. */
export function checkDeliveries(counts: { readonly inFlight: number; readonly lockedGroups: number }): void {
  assert(counts.lockedGroups <= counts.inFlight, "a message group is locked only by a message in flight");
}
