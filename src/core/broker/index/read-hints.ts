import { type Queue, queueKey } from "../state/queues.ts";

interface Hint {
  readonly offset: number;
  readonly commitLogOffset: number;
}

const queuesMax = 16_384;
const hintsPerQueue = 16;
/** A read that begins within this many offsets after a hint is taken to be by the same consumer. */
const stride = 2_048;

/** Where consumers last read each queue, so that their next read need not search every older run. */
export class ReadHints {
  private readonly queues = new Map<string, readonly Hint[]>();

  /** A commit log offset at or before that of a queue's message. */
  lowerBound({ topic, id, oldest }: Queue, offset: number): number {
    let bound = oldest.commitLogOffset;
    // Hints from before a topic was deleted are below `oldest`.
    for (const hint of this.queues.get(queueKey(topic, id)) ?? [])
      if (hint.offset <= offset) bound = Math.max(bound, hint.commitLogOffset);
    return bound;
  }

  note({ topic, id }: Queue, { offset, commitLogOffset }: Hint): void {
    const key = queueKey(topic, id);
    const known = this.queues.get(key);
    if (known === undefined && this.queues.size >= queuesMax) this.queues.clear();
    const others = (known ?? []).filter((hint) => hint.offset > offset || hint.offset < offset - stride);
    this.queues.set(key, [{ offset, commitLogOffset }, ...others.slice(0, hintsPerQueue - 1)]);
  }
}
