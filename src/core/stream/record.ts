import { ByteReader, ByteWriter } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import { decompressLz4 } from "../base/lz4.ts";
import { bigintOfWords, highWordOf, lowWordOf } from "../ledger/protocol/words.ts";

/**
 * The records of a stream, and the ledger entries that carry them:
 *
 * ```
 * entry    1 | flags 4 | length 4 | stored length 4 | records
 * record   flags 2, position 4 and flags 2 as one number of 8 | transaction id 8 | length 4 | payload
 * set      flags 4 | records 4 | length 4 | stored length 4 | (length 4 | payload) for each record
 * ```
 *
 * A record set is the payload of one record, and represents many that share its transaction id. Entries and
 * sets may be compressed with LZ4. Source: DistributedLog's enveloped entries and record sets.
 */
export interface StreamRecord {
  /** The transaction id: a non-decreasing 64-bit number that the writer chooses. */
  readonly txid: bigint;
  readonly payload: Uint8Array;
  /**
   * The position among the segment's user records, from 1. A control record repeats that of the preceding
   * user record.
   */
  readonly position: number;
  /** Written by the log itself; readers do not see it. */
  readonly control: boolean;
  /** No record follows this one. */
  readonly endOfStream: boolean;
}

const envelopeVersion = 1;
const envelopeBytes = 13;
const recordHeadBytes = 20;
const codecMask = 3;
const codecs = { none: 0, lz4: 1 } as const;
const flags = { control: 1, endOfStream: 2, recordSet: 4 } as const;

/**
 * Limits on the total decompressed size of an entry's sets, and on its number of records. LZ4 expands at most
 * 255-fold, so this allows a 1 MiB entry that is compressed once; sets within a compressed entry could
 * otherwise reach gigabytes.
 */
const setBytesMax = 256 * 1_048_576;
const entryRecordsMax = 2 * 1_048_576;

/** Maximum payload size of one record. */
export const recordBytesMax: number = 1_040_384 - recordHeadBytes;

export function recordSize(record: Pick<StreamRecord, "payload">): number {
  return recordHeadBytes + record.payload.length;
}

export function encodeRecords(records: readonly StreamRecord[]): Uint8Array {
  let bytes = 0;
  for (const record of records) bytes += recordSize(record);
  const w = new ByteWriter(envelopeBytes + bytes);
  w.u8(envelopeVersion).u32(0).u32(bytes).u32(bytes);
  for (const { txid, payload, position, control, endOfStream } of records) {
    const flag = (control ? flags.control : 0) | (endOfStream ? flags.endOfStream : 0);
    // The position occupies bits 16 to 47.
    w.u32(position >>> 16).u32(((position & 0xffff) << 16) | flag);
    w.u32(highWordOf(txid)).u32(lowWordOf(txid));
    w.bytes(payload);
  }
  return w.finish();
}

/** A record's slot is its index in the result. @throws LogError malformed-frame, wrong-version. */
export function decodeRecords(entry: Uint8Array): StreamRecord[] {
  const isEnvelope = entry.length >= envelopeBytes && entry[0] === envelopeVersion;
  if (!isEnvelope) throw new LogError("malformed-frame", "a stream entry has no envelope");
  const r = new ByteReader(entry, 1);
  const inside = new ByteReader(decompressed(r, r.u32()));
  const records: StreamRecord[] = [];
  let setBytes = 0;
  while (inside.remaining > 0) {
    setBytes += readRecord(inside, records);
    if (setBytes > setBytesMax)
      throw new LogError(
        "malformed-frame",
        `the record sets of an entry decompress to more than ${setBytesMax} bytes`,
      );
  }
  return records;
}

/** Reads the rest of an entry or a set: its two lengths, and its bytes, which may be compressed. */
function decompressed(r: ByteReader, flagsHere: number): Uint8Array {
  const length = r.u32();
  const bytes = r.u32();
  if (bytes !== r.remaining)
    throw new LogError(
      "malformed-frame",
      `found ${r.remaining} bytes of records, but the header declares ${bytes}`,
    );
  const at = r.skip(bytes);
  const records = r.buffer.subarray(at, at + bytes);
  const codec = flagsHere & codecMask;
  if (codec === codecs.none) return records;
  if (codec === codecs.lz4) return decompressLz4(records, length);
  throw new LogError("wrong-version", `the records are compressed with unsupported codec ${codec}`);
}

/** @returns the decompressed size of a record set; 0 for a single record. */
function readRecord(r: ByteReader, records: StreamRecord[]): number {
  const high = r.u32();
  const low = r.u32();
  const txidHigh = r.u32();
  const txid = bigintOfWords(r.u32(), txidHigh, true);
  const payload = readPayload(r);
  const position = (high & 0xffff) * 0x1_0000 + (low >>> 16);
  const control = (low & flags.control) !== 0;
  const endOfStream = (low & flags.endOfStream) !== 0;
  if ((low & flags.recordSet) === 0) {
    records.push({ txid, payload, position, control, endOfStream });
    return 0;
  }
  const set = new ByteReader(payload);
  const setFlags = set.u32();
  const count = set.u32();
  if (records.length + count > entryRecordsMax)
    throw new LogError("malformed-frame", `an entry has more than ${entryRecordsMax} records`);
  const inside = new ByteReader(decompressed(set, setFlags));
  for (let at = 0; at < count; at++)
    records.push({ txid, payload: readPayload(inside), position: position + at, control, endOfStream });
  return inside.buffer.length;
}

function readPayload(r: ByteReader): Uint8Array {
  const length = r.u32();
  if (length > r.remaining)
    throw new LogError(
      "malformed-frame",
      `a record declares ${length} bytes, but only ${r.remaining} remain`,
    );
  const at = r.skip(length);
  return r.buffer.subarray(at, at + length);
}
