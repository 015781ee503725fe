import { ByteReader, ByteWriter } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";

/**
 * A DistributedLog sequence number, the position of a record in a stream: the log segment, the entry in its
 * ledger, and the slot in that entry. The DLSNs of one stream sort in record order.
 */
export interface Dlsn {
  readonly segment: number;
  readonly entryId: number;
  readonly slot: number;
}

/** The first position of every stream. */
export const firstDlsn: Dlsn = { segment: 1, entryId: 0, slot: 0 };

export function compareDlsn(a: Dlsn, b: Dlsn): number {
  return a.segment - b.segment || a.entryId - b.entryId || a.slot - b.slot;
}

/** As quorumlog prints it, such as `3:17:0`. */
export function shortDlsnText({ segment, entryId, slot }: Dlsn): string {
  return `${segment}:${entryId}:${slot}`;
}

/** As DistributedLog prints it. */
export function dlsnText({ segment, entryId, slot }: Dlsn): string {
  return `DLSN{logSegmentSequenceNo=${segment}, entryId=${entryId}, slotId=${slot}}`;
}

const version = 1;
const bytes = 25;
const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/** Encodes a DLSN as 36 base64 characters, for names and messages. */
export function encodeDlsn({ segment, entryId, slot }: Dlsn): string {
  const w = new ByteWriter(bytes);
  const packet = w.u8(version).u64(segment).u64(entryId).u64(slot).finish();
  let text = "";
  for (let at = 0; at < bytes; at += 3) {
    const [a = 0, b = 0, c = 0] = packet.subarray(at, at + 3);
    const word = (a << 16) | (b << 8) | c;
    for (const shift of [18, 12, 6, 0]) text += letters[(word >>> shift) & 63];
  }
  // 25 bytes leave one byte in the last group, which needs padding.
  return `${text.slice(0, -2)}==`;
}

/** @throws LogError malformed-frame */
export function decodeDlsn(text: string): Dlsn {
  const packet = new Uint8Array(27);
  if (/^[A-Za-z0-9+/]{34}==$/.test(text))
    for (let at = 0; at < 36; at += 4) {
      let word = 0;
      for (const letter of text.slice(at, at + 4)) word = (word << 6) | Math.max(0, letters.indexOf(letter));
      packet.set([(word >>> 16) & 255, (word >>> 8) & 255, word & 255], (at / 4) * 3);
    }
  if (packet[0] !== version) throw new LogError("malformed-frame", `not a valid DLSN: ${text.slice(0, 50)}`);
  const r = new ByteReader(packet, 1, bytes);
  return { segment: r.u64(), entryId: r.u64(), slot: r.u64() };
}

const numericForms = [
  /^(\d{1,16}):(\d{1,16}):(\d{1,16})$/,
  /^(?:DLSN\{logSegmentSequenceNo=)?(\d{1,16}), *(?:entryId=)?(\d{1,16}), *(?:slotId=)?(\d{1,16})\}?$/,
];

/**
 * Parses `1:0:0`, `1,0,0`, and the results of `dlsnText` and `encodeDlsn`. Surrounding white space, such as
 * the last newline of a file, is ignored.
 * @returns undefined for any other text.
 */
export function dlsnOfText(given: string): Dlsn | undefined {
  const text = given.trim();
  for (const form of numericForms) {
    const parts = form.exec(text)?.slice(1).map(Number);
    if (parts === undefined) continue;
    const [segment = 0, entryId = 0, slot = 0] = parts;
    return parts.every(Number.isSafeInteger) ? { segment, entryId, slot } : undefined;
  }
  try {
    return decodeDlsn(text);
  } catch (error) {
    if (error instanceof LogError) return undefined;
    throw error;
  }
}
