import { allocateSlice, getU32, putU32, SlabAllocator } from "../../base/bytes.ts";
import { LogError } from "../../base/errors.ts";
import type { Digest } from "./digest.ts";
import { bigintOfWords, highWordOf, lowWordOf } from "./words.ts";

/**
 * An entry as bookies store and transmit it:
 *
 * ```
 * ledgerId 8 | entryId 8 | lastAddConfirmed 8 | length 8 | digest 0 to 20 | payload
 * ```
 *
 * Only clients compute and verify the digest. Bookies index the entry by the ids in its header.
 */
export interface EntryHead {
  readonly ledgerId: bigint;
  readonly entryId: number;
  /** The writer's LAC when it created the entry; -1 if nothing was confirmed yet. */
  readonly lastAddConfirmed: number;
  /** Total payload bytes of the ledger, up to and including this entry. */
  readonly length: number;
}

export interface Entry extends EntryHead {
  /** A view into the buffer that was read. */
  readonly payload: Uint8Array;
}

export const entryHeadBytes = 32;
export const lacHeadBytes = 16;
/** Pulsar's default frame size: its largest message of 5 MiB, and 10 KiB of padding. */
export const payloadBytesMax = 5_253_120;
/** The largest payload plus the header and the longest digest. */
export const entryBytesMax: number = payloadBytesMax + entryHeadBytes + 20;

/** @param space the shared buffer to allocate from. */
export function encodeEntry(
  digest: Digest,
  head: EntryHead,
  payload: Uint8Array,
  space: SlabAllocator = new SlabAllocator(0),
): Uint8Array {
  const entry = allocateSlice(space, entryHeadBytes + digest.bytes + payload.length);
  putBigint(entry, 0, head.ledgerId);
  putInteger(entry, 8, head.entryId);
  putInteger(entry, 16, head.lastAddConfirmed);
  putInteger(entry, 24, head.length);
  entry.set(payload, entryHeadBytes + digest.bytes);
  digest.seal(entry, entryHeadBytes);
  return entry;
}

/** @returns undefined if the entry is too short, or a header field exceeds 2^53 - 1. */
export function entryHeadOf(entry: Uint8Array): EntryHead | undefined {
  if (entry.length < entryHeadBytes) return undefined;
  const head = {
    ledgerId: getBigint(entry, 0),
    entryId: getInteger(entry, 8),
    lastAddConfirmed: getInteger(entry, 16),
    length: getInteger(entry, 24),
  };
  const { entryId, lastAddConfirmed, length } = head;
  return Number.isNaN(entryId + lastAddConfirmed + length) ? undefined : head;
}

/**
 * @param entryId `lastEntry` accepts any entry id.
 * @throws LogError damaged if the digest does not match or the ids are not the expected ones.
 */
export function decodeEntry(
  digest: Digest,
  entry: Uint8Array,
  expected: { readonly ledgerId: bigint; readonly entryId: number },
): Entry {
  const { ledgerId, entryId } = expected;
  const head = entryHeadOf(entry);
  const start = entryHeadBytes + digest.bytes;
  if (head === undefined || entry.length < start || !digest.verify(entry, entryHeadBytes))
    throw new LogError("damaged", `entry ${entryId} of ledger ${ledgerId} does not match its digest`);
  if (head.ledgerId !== ledgerId || (entryId >= 0 && head.entryId !== entryId))
    throw new LogError(
      "damaged",
      `received entry ${head.entryId} of ledger ${head.ledgerId} instead of entry ${entryId} of ledger ${ledgerId}`,
    );
  return { ...head, payload: entry.subarray(start) };
}

/**
 * The explicit LAC that an idle writer sends so that readers see its last entries: `ledgerId 8 | lac 8 |
 * digest`.
 */
export function encodeLac(digest: Digest, ledgerId: bigint, lac: number): Uint8Array {
  const packet = new Uint8Array(lacHeadBytes + digest.bytes);
  putBigint(packet, 0, ledgerId);
  putInteger(packet, 8, lac);
  digest.seal(packet, lacHeadBytes);
  return packet;
}

/** @throws LogError damaged if the digest does not match or the packet belongs to another ledger. */
export function decodeLac(digest: Digest, packet: Uint8Array, ledgerId: bigint): number {
  const isIntact = packet.length === lacHeadBytes + digest.bytes && digest.verify(packet, lacHeadBytes);
  const lac = isIntact && getBigint(packet, 0) === ledgerId ? getInteger(packet, 8) : Number.NaN;
  if (!Number.isSafeInteger(lac))
    throw new LogError("damaged", `the last add confirmed of ledger ${ledgerId} does not match its digest`);
  return lac;
}

/** Eight bytes, two's complement. */
function putInteger(to: Uint8Array, at: number, value: number): void {
  putU32(to, at, Math.floor(value / 0x1_0000_0000));
  putU32(to, at + 4, value >>> 0);
}

/** @returns NaN beyond 2^53 - 1. */
export function getInteger(from: Uint8Array, at: number): number {
  const value = (getU32(from, at) | 0) * 0x1_0000_0000 + getU32(from, at + 4);
  return Number.isSafeInteger(value) ? value : Number.NaN;
}

export function putBigint(to: Uint8Array, at: number, value: bigint): void {
  putU32(to, at, highWordOf(value));
  putU32(to, at + 4, lowWordOf(value));
}

export function getBigint(from: Uint8Array, at: number): bigint {
  return bigintOfWords(getU32(from, at + 4), getU32(from, at), true);
}
