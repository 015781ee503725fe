import { ByteWriter, concatBytes } from "../../../core/base/bytes.ts";

/** DistributedLog's formats, implemented independently of `src/core/stream`. */

/** One slot of an entry. */
export interface Slot {
  readonly kind: "record" | "control" | "end";
  readonly text: string;
  readonly txid: bigint;
  /** The number of the segment's records up to and including this slot. */
  readonly position: number;
}

/** The fields of a segment's znode. */
export interface SegmentNode {
  readonly ledgerId: bigint;
  readonly sequence: number;
  readonly firstTxid: bigint;
  /** 0 for active, 1 for partially truncated, 2 for truncated. */
  readonly truncation: number;
  readonly minEntryId: number;
  readonly minSlot: number;
  /** For a completed segment: its records, last transaction id, last entry, last slot and earlier records. */
  readonly summary: string | undefined;
  readonly completedAtMs: number;
}

export const envelopeBytes = 13;
export const slotHeadBytes = 20;
const flags = { record: 0, control: 1, end: 2, set: 4 } as const;

export const bytesOf = (text: string): Uint8Array => encoder.encode(text);
export const decodeText = (bytes: Uint8Array): string => decoder.decode(bytes);
const encoder = new TextEncoder();
const decoder = new TextDecoder();

export function parseSegmentNode(text: string): SegmentNode {
  const [word = 0n, ledgerId = 0n, firstTxid = 0n, ...rest] = text.split(";").map(BigInt);
  const isCompleted = rest.length === 8;
  const [lastTxid, at = 0, sequence, lastEntryId, lastSlot] = isCompleted ? rest : [0, 0, rest[0]];
  const [minEntryId, minSlot, before] = rest.slice(-3);
  return {
    ledgerId,
    sequence: Number(sequence),
    firstTxid,
    truncation: Number((word >> 8n) & 15n),
    minEntryId: Number(minEntryId),
    minSlot: Number(minSlot),
    summary: isCompleted ? [word >> 32n, lastTxid, lastEntryId, lastSlot, before].join("/") : undefined,
    completedAtMs: Number(at),
  };
}

/** Parses an uncompressed entry without record sets, as our writers produce it. */
export function parseEntry(entry: Uint8Array): Slot[] {
  const view = new DataView(entry.buffer, entry.byteOffset, entry.length);
  const slots: Slot[] = [];
  for (let at = envelopeBytes; at < entry.length;) {
    const flag = view.getUint16(at + 6);
    const end = at + slotHeadBytes + view.getUint32(at + 16);
    slots.push({
      kind: flag === flags.record ? "record" : flag === flags.control ? "control" : "end",
      text: decodeText(entry.subarray(at + slotHeadBytes, end)),
      txid: view.getBigInt64(at + 8),
      position: view.getUint32(at + 2),
    });
    at = end;
  }
  return slots;
}

/** Drops the control record that ends an entry of our writers. It counts for no limit and no position. */
export function withoutTrailer(entry: Uint8Array): Uint8Array {
  const view = new DataView(entry.buffer, entry.byteOffset, entry.length);
  let last = envelopeBytes;
  for (let at = last; at < entry.length; at += slotHeadBytes + view.getUint32(at + 16)) last = at;
  return view.getUint16(last + 6) === flags.control ? entry.subarray(0, last) : entry;
}

/** Encodes an entry as Apache's writer does. A group of several slots becomes a record set. */
export function foreignEntry(groups: readonly (readonly Slot[])[], isCompressed: boolean): Uint8Array {
  const block = (plain: Uint8Array): Uint8Array =>
    new ByteWriter(64)
      .u32(plain.length)
      .bytes(isCompressed ? compressLz4(plain) : plain)
      .finish();
  const stored = groups.map((group) => {
    const { kind, text, txid, position } = group[0] as Slot;
    const head = new Uint8Array(16);
    const view = new DataView(head.buffer);
    view.setUint32(2, position);
    view.setUint16(6, group.length > 1 ? flags.set : flags[kind]);
    view.setBigInt64(8, txid);
    if (group.length === 1) return concatBytes([head, sized(bytesOf(text))]);
    const setHead = new ByteWriter(8).u32(Number(isCompressed)).u32(group.length).finish();
    const members = concatBytes(group.map((one) => sized(bytesOf(one.text))));
    return concatBytes([head, sized(concatBytes([setHead, block(members)]))]);
  });
  return concatBytes([Uint8Array.of(1, 0, 0, 0, Number(isCompressed)), block(concatBytes(stored))]);
}

function sized(bytes: Uint8Array): Uint8Array {
  return new ByteWriter(4 + bytes.length).bytes(bytes).finish();
}

/** A greedy LZ4 block compressor. Matches may overlap their own output. */
export function compressLz4(plain: Uint8Array): Uint8Array {
  const out: number[] = [];
  const continued = (length: number): void => {
    for (let rest = length - 15; rest >= 0; rest -= 255) out.push(Math.min(rest, 255));
  };
  let from = 0;
  const literals = (to: number, matchBits: number): void => {
    out.push((Math.min(to - from, 15) << 4) | matchBits);
    continued(to - from);
    out.push(...plain.subarray(from, to));
  };
  const view = new DataView(plain.buffer, plain.byteOffset, plain.length);
  const seen = new Map<number, number>();
  for (let at = 0; at + 12 < plain.length; at++) {
    const earlier = seen.get(view.getUint32(at));
    seen.set(view.getUint32(at), at);
    if (earlier === undefined || at < from) continue;
    let length = 4;
    while (at + length + 5 < plain.length && plain[earlier + length] === plain[at + length]) length++;
    literals(at, Math.min(length - 4, 15));
    out.push((at - earlier) & 255, (at - earlier) >>> 8);
    continued(length - 4);
    from = at + length;
  }
  literals(plain.length, 0);
  return Uint8Array.from(out);
}

export function segmentNodeName(prefix: "inprogress" | "logrecs", sequence: number): string {
  return `${prefix}_${String(sequence).padStart(18, "0")}`;
}
