import { type Task, wait } from "../base/task.ts";
import type { LedgerReader } from "../ledger/client/ledger-reader.ts";
import { LedgerFault } from "../ledger/fault.ts";
import type { Entry } from "../ledger/protocol/entry.ts";
import { isUndecodable } from "./fault.ts";
import { otherOwnerOf } from "./next-ledger.ts";
import { decodeRecords, type StreamRecord } from "./record.ts";
import type { Segment } from "./segment.ts";
import { openLedger, type StreamPorts } from "./stream-ports.ts";

export interface LastRecord {
  readonly record: StreamRecord;
  readonly entryId: number;
  readonly slot: number;
}

/** The last record in these entries that a reader delivers. */
export function* lastUserRecord(
  reader: LedgerReader,
  { first = 0, last = reader.lastAddConfirmed }: { readonly first?: number; readonly last?: number } = {},
): Task<LastRecord | undefined> {
  for (let entryId = last; entryId >= first; entryId--) {
    const records = decodeRecords((yield* wait<Entry>((done) => reader.read(entryId, done))).payload);
    const slot = records.findLastIndex(({ control, endOfStream }) => !control && !endOfStream);
    const record = records[slot];
    if (record !== undefined) return { record, entryId, slot };
  }
  return undefined;
}

/**
 * The metadata of a completed segment may name a control record or the end-of-stream marker as its last record. A reader
 * that stopped before it would seem to have missed a record once the segment is deleted.
 * @returns the segment with the position of its last user record, or slot -1 of entry 0 if it has none; undefined if its
 * ledger does not show that.
 */
export function* withLastUserRecord(
  ports: StreamPorts,
  stream: string,
  segment: Segment,
): Task<Segment | undefined> {
  const { ledgerId, completed } = segment;
  if (completed === undefined || completed.lastEntryId < 0) return undefined;
  let reader: LedgerReader | undefined;
  try {
    reader = yield* openLedger(ports, ledgerId, false, true);
    const { entryId = 0, slot = -1 } = (yield* lastUserRecord(reader)) ?? {};
    if (!reader.isClosed || (entryId - completed.lastEntryId || slot - completed.lastSlot) >= 0)
      return segment;
    if ((yield* otherOwnerOf(ports, stream, ledgerId)) !== undefined) return undefined;
    return { ...segment, completed: { ...completed, lastEntryId: entryId, lastSlot: slot } };
  } catch (fault) {
    // A segment can be deleted even if its entries are lost.
    if (fault instanceof LedgerFault ? fault.code !== "metadata-unavailable" : isUndecodable(fault))
      return undefined;
    throw fault;
  } finally {
    reader?.close();
  }
}
