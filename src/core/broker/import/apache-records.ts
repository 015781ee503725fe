import { getU16, getU32, getU64 } from "../../base/bytes.ts";
import { crc32 } from "../../base/crc32.ts";
import { hostBytes, magics, messageBytesMin } from "../protocol/message.ts";

/** Why a file's messages end: an end-of-file marker, unwritten space, or a corrupt record. */
export type RecordsEnd = "filled" | "unwritten" | "broken";

export interface LegacyRecords {
  /** Consecutive views into the bytes. */
  readonly messages: readonly Uint8Array[];
  /** The number of bytes consumed. */
  readonly used: number;
  /** Undefined when the next message needs more bytes. */
  readonly end?: RecordsEnd;
}

/** Marks the unused rest of a file that was too small for the next message. */
const fillerMagic = 0xcbd4_3194;
/** RocketMQ's limit is configurable, and defaults to 4 MiB. */
export const legacyMessageBytesMax: number = 256 * 1_024 * 1_024;

/** What is at some offset of a file: a record, or the reason why there is none. */
type Found =
  | {
      readonly size: number;
      /** The offset of the message in the record; undefined for a record without one. */
      readonly messageAt: number | undefined;
    }
  | RecordsEnd
  /** More bytes are needed to decide. */
  | "unknown";

/**
 * Reads consecutive records.
 * @param commitLogOffset the offset of the first byte in the log.
 * @param isLast no more bytes of the file follow.
 * @param find parses one of RocketMQ's two commit log formats.
 */
function recordsIn(
  bytes: Uint8Array,
  commitLogOffset: number,
  isLast: boolean,
  find: (used: number) => Found,
): LegacyRecords {
  const messages: Uint8Array[] = [];
  for (let used = 0; ;) {
    const found = find(used);
    if (found === "unknown") return { messages, used };
    if (typeof found === "string") return { messages, used, end: found };
    const { size, messageAt } = found;
    if (bytes.length - used < size) return isLast ? { messages, used, end: "broken" } : { messages, used };
    if (messageAt !== undefined) {
      const message = bytes.subarray(used + messageAt, used + size);
      if (!isIntact(message, commitLogOffset + used + messageAt)) return { messages, used, end: "broken" };
      messages.push(message);
    }
    used += size;
  }
}

/** Reads a commit log in which each message is a record. The parameters are those of `recordsIn`. */
export function legacyRecords(bytes: Uint8Array, commitLogOffset: number, isLast: boolean): LegacyRecords {
  return recordsIn(bytes, commitLogOffset, isLast, (used) => {
    if (bytes.length - used < 8) return isLast ? "filled" : "unknown";
    const size = getU32(bytes, used);
    const magic = getU32(bytes, used + 4);
    if (magic === fillerMagic) return "filled";
    if (size === 0 && magic === 0) return "unwritten";
    const isPlausible = size >= messageBytesMin && size <= legacyMessageBytesMax;
    if (!isPlausible || (magic !== magics.plain && magic !== magics.longTopic)) return "broken";
    return { size, messageAt: 0 };
  });
}

/** DLedger's entry header: the kind, the size including this header and, at byte 24, the entry's offset. */
const entryHeaderBytes = 48;
const entryKinds = { message: 1, last: 3 };

/** Reads a commit log that was written in DLedger mode, where messages are the bodies of entries. */
export function dledgerRecords(bytes: Uint8Array, commitLogOffset: number, isLast: boolean): LegacyRecords {
  return recordsIn(bytes, commitLogOffset, isLast, (used) => {
    const left = bytes.length - used;
    if (left < entryHeaderBytes) {
      if (!isLast) return "unknown";
      return left >= 4 && getU32(bytes, used) === 0 ? "unwritten" : "filled";
    }
    const [kind, size] = [getU32(bytes, used), getU32(bytes, used + 4)];
    if (kind === 0xffff_ffff) return "filled";
    if (kind === 0 && size === 0) return "unwritten";
    const isPlausible = size >= entryHeaderBytes && size <= entryHeaderBytes + legacyMessageBytesMax;
    if (!isPlausible || kind > entryKinds.last || getU64(bytes, used + 24) !== commitLogOffset + used)
      return "broken";
    return { size, messageAt: kind === entryKinds.message ? entryHeaderBytes : undefined };
  });
}

function isIntact(message: Uint8Array, commitLogOffset: number): boolean {
  if (message.length < messageBytesMin) return false;
  const bodyAt = 84 + hostBytes(getU32(message, 36)).both;
  if (getU64(message, 28) !== commitLogOffset || bodyAt + 4 > message.length) return false;
  const end = bodyAt + 4 + getU32(message, bodyAt);
  if (end >= message.length) return false;
  const isLong = getU32(message, 4) === magics.longTopic;
  const topicEnd = end + (isLong ? 2 + getU16(message, end) : 1 + (message[end] ?? 0));
  if (topicEnd + 2 > message.length) return false;
  const propertyBytes = getU16(message, topicEnd);
  if (topicEnd + 2 + propertyBytes !== message.length) return false;
  // The checksum covers only the body. Properties are text, so trailing zeros indicate a torn write.
  if (propertyBytes > 0 && message.at(-1) === 0) return false;
  return (crc32(message, bodyAt + 4, end) & 0x7fff_ffff) === getU32(message, 8);
}

/** @returns the commit log offset of the first intact message anywhere in the bytes. */
export function findRecord(bytes: Uint8Array, commitLogOffset: number): number | undefined {
  const mark = magics.plain >>> 24;
  for (let at = bytes.indexOf(mark, 4); at >= 0; at = bytes.indexOf(mark, at + 1)) {
    const magic = at + 4 <= bytes.length ? getU32(bytes, at) : 0;
    if (magic !== magics.plain && magic !== magics.longTopic) continue;
    const size = getU32(bytes, at - 4);
    if (size < messageBytesMin || at - 4 + size > bytes.length) continue;
    if (isIntact(bytes.subarray(at - 4, at - 4 + size), commitLogOffset + at - 4))
      return commitLogOffset + at - 4;
  }
  return undefined;
}
