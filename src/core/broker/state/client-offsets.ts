import { afterRestore } from "../../base/skipped-positions.ts";
import { type OffsetGaps, toClientOffset, toQueueOffset, type WithGaps } from "../protocol/offset-gaps.ts";
import type { Queue } from "./queues.ts";
import type { StateTables, Table } from "./state-tables.ts";

type QueueName = Pick<Queue, "topic" | "id">;

const noGaps: OffsetGaps = [];

/**
 * Converts between the offsets in queues and those in requests and responses. They differ only in a group that was
 * restored. Entries, the index and the rest of the state hold the offsets in queues.
 */
export class ClientOffsets {
  /** Has the shift of the latest restore, if any. */
  private readonly restores: Table<number>;
  /** By topic and queue. A queue gets its gap with its first message after the restore, even in a new topic. */
  private readonly gaps: Table<{ readonly [queue: number]: OffsetGaps }>;

  constructor(tables: StateTables) {
    this.restores = tables.define("restores");
    this.gaps = tables.define("offset-gaps");
  }

  private get shift(): number {
    return this.restores.size === 0 ? 0 : (this.restores.get("shift") ?? 0);
  }

  restored(atMs: number): void {
    this.restores.set("shift", afterRestore(this.shift, atMs));
  }

  private gapsOf({ topic, id }: QueueName): OffsetGaps {
    return this.gaps.size === 0 ? noGaps : (this.gaps.get(topic)?.[id] ?? noGaps);
  }

  /** With the gap that the queue's next message creates. */
  private nextGapsOf(queue: Queue, end: number = queue.end): OffsetGaps {
    const { shift } = this;
    const gaps = this.gapsOf(queue);
    return (gaps.at(-1)?.shift ?? 0) === shift ? gaps : [...gaps, { from: end, shift }];
  }

  /** @param queue with its new message. */
  appended(queue: Queue): void {
    const { topic, id, end } = queue;
    const gaps = this.nextGapsOf(queue, end - 1);
    if (gaps !== this.gapsOf(queue)) this.gaps.set(topic, { ...this.gaps.get(topic), [id]: gaps });
  }

  forgetTopic(topic: string): void {
    this.gaps.delete(topic);
  }

  toClient(queue: QueueName, offset: number): number {
    return toClientOffset(this.gapsOf(queue), offset);
  }

  /** A position from before a restore leads at most to the first message after it. */
  toQueue(queue: Queue, clientOffset: number): number {
    return toQueueOffset(this.nextGapsOf(queue), clientOffset);
  }

  /** @returns -1 unless the offset is that of a message in this group's history. */
  messageAt(queue: Queue, clientOffset: number): number {
    const offset = this.toQueue(queue, clientOffset);
    return this.toClient(queue, offset) === clientOffset ? offset : -1;
  }

  /** The offset of the first message since the latest restore; 0 without one. */
  restoredAt(queue: Queue): number {
    return this.nextGapsOf(queue).at(-1)?.from ?? 0;
  }

  describe(queue: QueueName): WithGaps {
    const gaps = this.gapsOf(queue);
    return gaps.length === 0 ? {} : { gaps };
  }
}
