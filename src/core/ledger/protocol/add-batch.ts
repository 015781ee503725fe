import { LogError } from "../../base/errors.ts";
import { bytes, int64, integer, type MessageType, message, optional, required } from "./protobuf.ts";
import {
  bytesOfBigint,
  bytesOfDelimited,
  bytesOfInteger,
  lengthDelimited,
  ProtoReader,
  ProtoWriter,
} from "./protobuf-bytes.ts";
import type { AddRequest } from "./request.ts";

/**
 * Our extension: several adds to one ledger in one frame. It means the same as those adds in frames of their own, with
 * consecutive transaction ids. A client may send it only on a connection whose bookie has stated `batchAddsMax`.
 */
export interface AddBatch extends AddBatchFields {
  readonly type: "add-batch";
  /** That of the first add. */
  readonly txnId: bigint;
  readonly priority?: number | undefined;
  readonly version?: number | undefined;
}

interface AddBatchFields {
  readonly ledgerId: bigint;
  readonly masterKey: Uint8Array;
  readonly writeFlags?: number | undefined;
  /** Two varints for each add: its entry id, and the size of its entry. The ids of a striped ledger have gaps. */
  readonly table: Uint8Array;
  /** The encoded entries, in the order of the table. */
  readonly entries: Uint8Array;
}

export type OutgoingAdd = Omit<AddRequest, "txnId">;

export const addBatchFields: MessageType<AddBatchFields> = message<AddBatchFields>({
  ledgerId: required(1, int64),
  masterKey: required(2, bytes),
  writeFlags: optional(3, integer),
  table: required(4, bytes),
  entries: required(5, bytes),
});

const tags = {
  ledgerId: 1 * 8,
  masterKey: 2 * 8 + lengthDelimited,
  writeFlags: 3 * 8,
  table: 4 * 8 + lengthDelimited,
  entries: 5 * 8 + lengthDelimited,
} as const;

const txnIdMax: bigint = 2n ** 64n - 1n;

/** Whether a batch that starts with `first` can also describe `add`. It has no fields for recovery adds. */
export function fitsBatch(first: OutgoingAdd, add: OutgoingAdd): boolean {
  const isOrdinary = add.flag === undefined && add.priority === undefined && add.version === undefined;
  const isSameWriter = add.ledgerId === first.ledgerId && add.masterKey === first.masterKey;
  return isOrdinary && isSameWriter && add.writeFlags === first.writeFlags;
}

/** The body of a batch, in pieces. It refers to the entries without a copy. @param adds must satisfy `fitsBatch`. */
export function encodeBatchBody(adds: readonly OutgoingAdd[]): Uint8Array[] {
  const { ledgerId, masterKey, writeFlags } = adds[0] as OutgoingAdd;
  let [tableBytes, entriesBytes] = [0, 0];
  for (const { entryId, body } of adds) {
    tableBytes += bytesOfInteger(entryId) + bytesOfInteger(body.length);
    entriesBytes += body.length;
  }
  let size = 4 + bytesOfBigint(ledgerId) + bytesOfDelimited(masterKey.length);
  size += bytesOfDelimited(tableBytes) + bytesOfInteger(entriesBytes);
  if (writeFlags !== undefined) size += 1 + bytesOfInteger(writeFlags);
  const to = new ProtoWriter(new Uint8Array(size));
  to.uint32(tags.ledgerId).bigint(ledgerId);
  to.uint32(tags.masterKey).delimited(masterKey);
  if (writeFlags !== undefined) to.uint32(tags.writeFlags).integer(writeFlags);
  to.uint32(tags.table).uint32(tableBytes);
  for (const { entryId, body } of adds) to.integer(entryId).uint32(body.length);
  to.uint32(tags.entries).uint32(entriesBytes);
  return [to.finish(), ...entryRanges(adds)];
}

/** Joins the entries that are adjacent in the writer's buffer, because a socket copies small pieces. */
function entryRanges(adds: readonly OutgoingAdd[]): Uint8Array[] {
  const ranges: Uint8Array[] = [];
  for (let n = 0; n < adds.length;) {
    const { buffer, byteOffset: start } = (adds[n] as OutgoingAdd).body;
    let end = start;
    for (let body = adds[n]?.body; body?.byteOffset === end && body.buffer === buffer; body = adds[++n]?.body)
      end += body.length;
    ranges.push(new Uint8Array(buffer, start, end - start));
  }
  return ranges;
}

/**
 * @returns the adds, whose entries are views into the frame. Each still needs the checks of any add.
 * @throws LogError malformed-frame unless the table describes all of the entries, and 1 to `addsMax` of them.
 */
export function splitBatch(batch: AddBatch, addsMax: number): AddRequest[] {
  const { priority, version, ledgerId, masterKey, writeFlags, entries } = batch;
  const table = new ProtoReader(batch.table);
  const adds: AddRequest[] = [];
  let at = 0;
  for (let txnId = batch.txnId; table.hasMore; txnId += 1n) {
    if (adds.length === addsMax) throw malformed(`has more than ${addsMax} entries`);
    if (txnId > txnIdMax) throw malformed("needs a transaction id above 2^64 - 1");
    const entryId = table.integer();
    const size = table.integer();
    if (size < 0 || size > entries.length - at)
      throw malformed(`lists ${size} bytes for entry ${entryId}, but ${entries.length - at} remain`);
    const body = entries.subarray(at, at + size);
    at += size;
    const flag = undefined;
    adds.push({
      type: "add",
      txnId,
      priority,
      version,
      ledgerId,
      entryId,
      masterKey,
      body,
      writeFlags,
      flag,
    });
  }
  if (at < entries.length) throw malformed(`lists ${at} bytes of entries, but carries ${entries.length}`);
  if (adds.length === 0) throw malformed("is empty");
  return adds;
}

function malformed(why: string): LogError {
  return new LogError("malformed-frame", `a batch of adds ${why}`);
}
