import { propertyNames } from "../protocol/codes.ts";
import { propertiesRangeOf } from "../protocol/message.ts";
import {
  copyKeyOf,
  copyTable,
  keyHashOf,
  keyTable,
  queueTable,
  scheduleTable,
  type TopicId,
  unknownKeyOf,
} from "./layouts.ts";
import { type MemoryRun, RecordBuffer } from "./memory-run.ts";

/** A consume queue's entry for one message. */
export interface QueueEntry {
  /** The commit log offset, which identifies the message's entry in the log. */
  readonly commitLogOffset: number;
  /** Milliseconds since the Unix epoch. Within a queue, it decreases only at the queue's `clockSteps`. */
  readonly storedAt: number;
  /** Hash of its tag; 0 without one. */
  readonly tag: number;
  /** Hash of its message group, within which messages are delivered in order; 0 without one. */
  readonly order: number;
}

export interface QueuePosition {
  readonly topic: TopicId;
  readonly queue: number;
  readonly offset: number;
}

/** A time at which a delayed message is due. */
export interface Scheduled {
  /** Milliseconds since the Unix epoch. */
  readonly due: number;
  /** The commit log offsets of the message, and of the entry that set this time. */
  readonly message: number;
  readonly entry: number;
}

const encoder = new TextEncoder();
const keysPrefix = encoder.encode(`${propertyNames.keys}\u0001`);
const idPrefix = encoder.encode(`${propertyNames.uniqueId}\u0001`);
const [propertyEnd, space] = [2, 32];

function startsWith(bytes: Uint8Array, from: number, prefix: Uint8Array): boolean {
  for (let at = 0; at < prefix.length; at++) if (bytes[from + at] !== prefix[at]) return false;
  return true;
}

/** Turns the effects of consecutive entries into runs. It ignores the entries before its start. */
export class RunBuilder {
  buffer: RecordBuffer;
  private readonly recordsMax: number;
  private readonly sealed: (run: MemoryRun) => void;

  constructor(from: number, recordsMax: number, sealed: (run: MemoryRun) => void) {
    this.buffer = new RecordBuffer(from);
    this.recordsMax = recordsMax;
    this.sealed = sealed;
  }

  /** @param message undefined if it cannot be read. It may then have any key. */
  enqueued(
    { topic, queue, offset }: QueuePosition,
    entry: QueueEntry,
    message: Uint8Array | undefined,
  ): void {
    const { commitLogOffset, storedAt, tag, order } = entry;
    if (commitLogOffset < this.buffer.from) return;
    this.buffer.add(queueTable, [topic[0], topic[1] + queue, commitLogOffset, offset, storedAt, tag, order]);
    if (message === undefined) this.buffer.add(keyTable, [unknownKeyOf(topic), -commitLogOffset, storedAt]);
    else this.addKeys(topic, entry, message);
  }

  /** As `enqueued`, for a copy of a message that is in its queue already. @param location the copy's entry. */
  requeued(
    { topic, queue, offset }: QueuePosition,
    entry: QueueEntry,
    location: number,
    message: Uint8Array,
  ): void {
    const { commitLogOffset, storedAt, tag, order } = entry;
    if (location < this.buffer.from) return;
    this.buffer.add(copyTable, [
      topic[0],
      topic[1] + queue,
      offset,
      location,
      storedAt,
      tag,
      order,
      commitLogOffset,
    ]);
    this.addKeys(topic, { ...entry, commitLogOffset: location }, message);
  }

  /** Works on the encoded properties, because every broker does this for every message. */
  private addKeys(topic: TopicId, { commitLogOffset, storedAt }: QueueEntry, message: Uint8Array): void {
    const { from: first, to: last } = propertiesRangeOf(message);
    for (let start = first, end = 0; start < last; start = end + 1) {
      for (end = start; end < last && message[end] !== propertyEnd;) end++;
      const isList = startsWith(message, start, keysPrefix);
      if (!isList && !startsWith(message, start, idPrefix)) continue;
      for (let from = start + (isList ? keysPrefix : idPrefix).length, to = end; from < end; from = to + 1) {
        if (isList) for (to = from; to < end && message[to] !== space;) to++;
        if (to > from)
          this.buffer.add(keyTable, [keyHashOf(topic, message, from, to), -commitLogOffset, storedAt]);
      }
    }
  }

  scheduled({ due, message, entry }: Scheduled): void {
    if (entry >= this.buffer.from) this.buffer.add(scheduleTable, [due, message, entry]);
  }

  carried(id: number, entry: number): void {
    if (entry >= this.buffer.from) this.buffer.add(keyTable, [copyKeyOf(id), -entry, 0]);
  }

  /** All records up to a commit log offset have been added. */
  reached(commitLogOffset: number): void {
    const { buffer } = this;
    buffer.to = Math.max(buffer.to, commitLogOffset);
    if (buffer.count >= this.recordsMax) this.seal();
  }

  /** @param from where to continue, if that is after the entries so far. */
  seal(from = 0): void {
    const { buffer } = this;
    this.buffer = new RecordBuffer(Math.max(from, buffer.to + 1));
    if (buffer.to >= buffer.from) this.sealed(buffer.seal());
  }
}
