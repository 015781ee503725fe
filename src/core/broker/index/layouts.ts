import { getU32 } from "../../base/bytes.ts";
import { sha1 } from "../../base/sha1.ts";

/**
 * The tables of the message index. A record is a fixed number of doubles, each holding an integer, and
 * a table is sorted by its first `keyFields`.
 */
export interface Layout {
  readonly number: number;
  readonly width: number;
  readonly keyFields: number;
  /** The field with the commit log offset of the entry that the record is derived from. It may be negated. */
  readonly origin: number;
}

/** Each message of each queue. */
export const queueTable: Layout = { number: 0, width: 7, keyFields: 4, origin: 2 };
export const queueFields = {
  topic: 0,
  queue: 1,
  commitLogOffset: 2,
  offset: 3,
  storedAt: 4,
  tag: 5,
  order: 6,
} as const;

/** Each key and unique id of each message. The commit log offset is negated, so that the newest comes first. */
export const keyTable: Layout = { number: 1, width: 3, keyFields: 2, origin: 1 };
export const keyFields = { hash: 0, negatedOffset: 1, storedAt: 2 } as const;
/** The key under which the copies of a message that was carried forward are found. No hash is negative. */
export const copyKeyOf = (id: number): number => -1 - id;

/** Each time at which a delayed message is due. `entry` differs from `message` for a later time or a copy. */
export const scheduleTable: Layout = { number: 2, width: 3, keyFields: 2, origin: 2 };
export const scheduleFields = { due: 0, message: 1, entry: 2 } as const;

/** Each copy of a message that stays in its queue. `location` is the copy's entry, and `commitLogOffset` its id. */
export const copyTable: Layout = { number: 3, width: 8, keyFields: 4, origin: 3 };
export const copyFields = {
  topic: 0,
  queue: 1,
  offset: 2,
  location: 3,
  storedAt: 4,
  tag: 5,
  order: 6,
  commitLogOffset: 7,
} as const;

export const layouts: readonly Layout[] = [queueTable, keyTable, scheduleTable, copyTable];

/** Compares the records at two positions by their keys. */
export function compareRecords(
  { keyFields }: Layout,
  a: Float64Array,
  aAt: number,
  b: Float64Array,
  bAt: number,
): number {
  for (let field = 0; field < keyFields; field++) {
    const difference = (a[aAt + field] as number) - (b[bAt + field] as number);
    if (difference !== 0) return difference;
  }
  return 0;
}

/** 74 bits of the SHA-1 of a topic's name. The second number leaves its low 32 bits for a queue's number. */
export type TopicId = readonly [number, number];

export function topicIdOf(topic: string): TopicId {
  const digest = sha1(new TextEncoder().encode(topic));
  return [(getU32(digest, 0) >>> 11) * 2 ** 32 + getU32(digest, 4), (getU32(digest, 8) >>> 11) * 2 ** 32];
}

/** 53 bits from two multiplicative hashes. Collisions are harmless: a search compares the keys themselves. */
export function keyHashOf([topic]: TopicId, bytes: Uint8Array, from: number, to: number): number {
  let low = topic >>> 0;
  let high = Math.floor(topic / 2 ** 32);
  for (let at = from; at < to; at++) {
    const byte = bytes[at] as number;
    low = Math.imul(low ^ byte, 0x0100_0193);
    high = Math.imul(high + byte, 0x9e37_79b1) ^ (high >>> 15);
  }
  return (high >>> 11) * 2 ** 32 + (low >>> 0);
}

/** The key of a topic's messages that could not be read when they were indexed: the empty one, which no message has. */
export const unknownKeyOf = (topic: TopicId): number => keyHashOf(topic, new Uint8Array(), 0, 0);
