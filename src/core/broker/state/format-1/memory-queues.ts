import { concatBytes } from "../../../base/bytes.ts";
import type { Capacity } from "../../capacity.ts";
import type { QueueEntry } from "../../index/run-builder.ts";
import type { Deliveries } from "../deliveries.ts";
import { fromJson, type Topic } from "../entries.ts";
import { checkRestored } from "../invariants.ts";
import { noMessage, type Queues, queueKey, queueOfKey, type Stored } from "../queues.ts";
import { chunksOf } from "../state-tables.ts";
import type { Take, Window } from "../takes.ts";
import type { Pending } from "../transaction-table.ts";
import { ConsumeQueue, recordBytes } from "./consume-queue.ts";
import { Schedule } from "./schedule.ts";

/** The part of a snapshot in format 1 that is not kept here. */
export interface Tables {
  readonly expired: number;
  readonly topics: readonly Topic[];
  readonly offsets: readonly (readonly [string, number])[];
  readonly deliveries: ReturnType<Deliveries["save"]>;
  /** Those that an import has found undecided; omitted if there are none. */
  readonly transactions?: readonly (readonly [offset: string, pending: Pending])[];
}

/** The header of a snapshot. A zero byte and the queues follow it, in the order listed here. */
interface SnapshotHead extends Tables {
  readonly version: 1;
  readonly queues: readonly { readonly key: string; readonly first: number; readonly end: number }[];
  readonly delayed: ReturnType<Schedule["save"]>;
}

const storedOf = ({ commitLogOffset, storedAt }: Stored = noMessage): Stored => ({
  commitLogOffset,
  storedAt,
});

/**
 * In format 1, applying an entry needs every queue and the schedule in memory, and a snapshot holds them. A
 * group starts in this format, also after an import, and leaves it before it serves.
 */
export class MemoryQueues {
  /** By `queueKey`. */
  readonly queues: Map<string, ConsumeQueue> = new Map();
  readonly schedule: Schedule = new Schedule();
  private readonly capacity: Capacity;

  constructor(capacity: Capacity) {
    this.capacity = capacity;
  }

  add(topic: string, queue: number, entry: QueueEntry): void {
    const key = queueKey(topic, queue);
    const known = this.queues.getOrInsertComputed(key, () => new ConsumeQueue());
    known.add(entry);
  }

  /** A take looks at every queue, in order. */
  windows({ topic, tags }: Take, queues: number): readonly Window[] {
    const wanted = tags && new Set(tags);
    return Array.from({ length: queues }, (_, queue) => {
      const known = this.queues.get(queueKey(topic, queue));
      const orderAt = (offset: number): number | undefined => {
        const { tag = 0, order = 0 } = known?.at(offset) ?? {};
        return wanted?.has(tag) === false ? undefined : order;
      };
      return { queue, from: 0, end: known?.end ?? 0, orderAt };
    });
  }

  expire(before: number): void {
    for (const queue of this.queues.values()) queue.dropBefore(before);
    this.schedule.dropBefore(before);
  }

  forgetTopic(name: string): void {
    for (const key of this.queues.keys()) if (queueOfKey(key).topic === name) this.queues.delete(key);
  }

  copyExtents(to: Queues): void {
    for (const [key, queue] of this.queues) {
      const { topic, queue: id } = queueOfKey(key);
      const { first, end } = queue;
      to.set({
        topic,
        id,
        first,
        end,
        oldest: storedOf(queue.at(first)),
        newest: storedOf(queue.at(end - 1)),
      });
    }
  }

  /** The bytes must stay as they are: the name of a group that was imported contains their digest. */
  snapshot({ expired, topics, offsets, deliveries, ...optional }: Tables): Iterator<Uint8Array> {
    const queues = [...this.queues].map(([key, { first, end }]) => ({ key, first, end }));
    const delayed = this.schedule.save();
    const head: SnapshotHead = {
      version: 1,
      expired,
      topics,
      queues,
      offsets,
      deliveries,
      delayed,
      ...optional,
    };
    const entries = [...this.queues.values()].map((queue) => queue.save(this.capacity.chunkMessages));
    return (function* (text) {
      yield* chunksOf([text, "\0"]);
      for (const queue of entries) yield* queue;
    })(JSON.stringify(head));
  }

  /** Fills this object, which must be new. The chunks may be split anywhere. */
  restore(chunks: readonly Uint8Array[]): Tables {
    const last = chunks.findIndex((chunk) => chunk.includes(0));
    const bytes = concatBytes(chunks.slice(0, last + 1));
    const head = fromJson<SnapshotHead>(bytes.subarray(0, bytes.indexOf(0)));
    this.schedule.load(head.delayed);
    let rest = bytes.subarray(bytes.indexOf(0) + 1);
    let next = last + 1;
    for (const { key, first, end } of head.queues) {
      const queue = new ConsumeQueue();
      this.queues.set(key, queue);
      queue.beginAt(first, end - first);
      while (queue.end < end && (rest.length >= recordBytes || next < chunks.length)) {
        if (rest.length < recordBytes) rest = concatBytes([rest, chunks[next++] as Uint8Array]);
        rest = rest.subarray(queue.load(rest, end));
      }
      checkRestored({ read: queue.end, total: end });
    }
    checkRestored({ read: next, total: chunks.length + rest.length });
    return head;
  }
}
