import { entryBodyBytesMax } from "../base/entry.ts";
import { kibibyte, mebibyte } from "../base/units.ts";

/** A broker's limits. Sizes are in bytes; text is measured in UTF-8. */

export const bodyBytesMax: number = 4 * mebibyte;
/** Java clients read the length of the properties as a signed 16-bit number. */
export const propertiesBytesMax = 32_767;
/** A retry or dead letter is longer than its message by at most this: another topic, two properties and a receipt. */
const retryOverheadBytes = 576;
/**
 * Size limit for the log entry of a new message, so that its retries and its dead letter fit into an entry
 * too.
 */
export const messageEntryBytesMax: number = entryBodyBytesMax - retryOverheadBytes;

/**
 * Limits for one producer batch. It must fit into what a leader holds uncommitted: 16,384 entries and 8 MiB.
 */
export const batchMessagesMax = 16_000;
export const batchEntryBytesMax: number = 7 * mebibyte;

/** Total size of the messages in one response to a pop or a query. A single larger message is sent alone. */
export const responseBytesMax: number = 8 * mebibyte;
/**
 * Total size of the delayed messages that are released in one append. A single larger message is released
 * alone.
 */
export const releaseBytesMax: number = 1 * mebibyte;

/** Receipts that one request acknowledges. */
export const receiptsMax = 256;

/** Names of clients, brokers and clusters, and of topics and groups that are only looked up. */
export const nameBytesMax = 255;
export const expressionBytesMax: number = 32 * kibibyte;
/**
 * Queues of a topic that is created here. A topic that was imported, or is on an Apache broker, may have
 * more.
 */
export const queuesMax = 1_024;
export const queueIdMax = 65_535;
/**
 * A queue is young while it has all its messages, and at most this many. RocketMQ's criterion is that the first
 * one is likely to be in the page cache.
 */
export const youngQueueMax = 100_000;

/** Consumer groups with stored settings. One response lists them all. */
export const groupsMax = 10_000;
/** Undecided transactions. */
export const transactionsMax = 100_000;

export const topicsMax = 100_000;
/** All topics travel in one registration, a frame of at most 16 MiB. The rest is for topics that are still in flight. */
export const topicTableBytesMax: number = 12 * mebibyte;
/** Consumer offsets, by group, topic and queue. A snapshot holds them all in one string. */
export const positionsMax = 1_000_000;
