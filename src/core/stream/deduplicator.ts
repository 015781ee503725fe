import { kibibyte, mebibyte, second } from "../base/units.ts";
import type { Clock } from "../io/clock.ts";
import { compareDlsn, type Dlsn, dlsnOfText } from "./dlsn.ts";
import { encodeTrailer, type Stamp } from "./entry-trailer.ts";
import { StreamFault } from "./fault.ts";
import type { ProxyOutcome, RecordOrigin } from "./proxy-protocol.ts";
import { recordSize } from "./record.ts";
import type { WriterTable } from "./writer-table.ts";

/** A new owner reads everything since the last checkpoint. A larger table is written less often. */
const checkpointEvery = { entries: 16, entriesPerRun: 0.25, bytes: mebibyte, bytesPerRun: kibibyte };
/** Bounds the size of a trailer. */
export const entryStampsMax = 1_024;

interface SentRecord {
  readonly payload: Uint8Array;
  readonly origin: RecordOrigin | undefined;
}

/** Whether a record shares the stamp of the one before it. */
export function continuesRun(
  previous: RecordOrigin | undefined,
  { writer, sequence }: RecordOrigin,
): boolean {
  return previous?.writer === writer && previous.sequence + 1 === sequence;
}

/**
 * Keeps the sequence numbers of each client strictly increasing within a stream, so that neither a resent record
 * nor a delayed request is stored twice or out of order.
 *
 * A client that is not in the table is either new or forgotten. Its *session* decides which: it names the stream's
 * creation and a position that precedes all records sent with it. If the table is complete from that position on,
 * the client is new. Issuing a session therefore stores nothing.
 */
export class Deduplicator {
  private readonly clock: Clock;
  /**
   * It has the records of every entry that was sent, and equals what a successor would rebuild from their
   * trailers, apart from the writers that it has evicted since.
   */
  private readonly table: WriterTable;
  private readonly sessionPrefix: string;
  /**
   * The last accepted sequence number of each writer with records that are not in an entry yet. It is higher
   * than that writer's last one in the table.
   */
  private readonly queued = new Map<string, number>();
  /**
   * The entries before this position are durable. The table also has those in flight, which a recovery may
   * discard, so a duplicate is acknowledged only if it is before this position.
   */
  private durableEnd: Dlsn;
  private checkpointEntryId = 0;
  private bytesSinceCheckpoint = 0;

  /** @param createdIn the zxid that created the stream. */
  constructor(clock: Clock, table: WriterTable, createdIn: bigint, nextSegment: number) {
    this.clock = clock;
    this.table = table;
    this.sessionPrefix = `${createdIn}/`;
    this.durableEnd = { segment: nextSegment, entryId: 0, slot: 0 };
  }

  /** @returns the response to a record that must not be appended; undefined for a new one. */
  check({ writer, sequence, session }: RecordOrigin): ProxyOutcome | undefined {
    const { table, sessionPrefix, durableEnd } = this;
    const last = this.queued.get(writer) ?? table.lastSequence(writer);
    if (!session.startsWith(sessionPrefix) || (last === undefined && !this.isCovered(session)))
      return { session: `${sessionPrefix}${durableEnd.segment}:${durableEnd.entryId}:0` };
    if (last === undefined || sequence > last) return undefined;
    const dlsn = table.find(writer, sequence);
    if (dlsn !== undefined && compareDlsn(dlsn, durableEnd) < 0) return { dlsn };
    if (dlsn !== undefined || sequence > (table.lastSequence(writer) ?? 0))
      return {
        fault: new StreamFault("pending-full", "an earlier copy of the record is waiting for bookies"),
      };
    const why = "the stream has later records of this client, but no position for this one";
    return { fault: new StreamFault("outcome-unknown", why) };
  }

  private isCovered(session: string): boolean {
    const start = dlsnOfText(session.slice(session.indexOf("/") + 1));
    return start !== undefined && compareDlsn(start, this.table.horizon) >= 0;
  }

  accept({ writer, sequence }: RecordOrigin): void {
    this.queued.set(writer, sequence);
  }

  /** Registers the next entry. @returns its trailer. */
  seal(segment: number, entryId: number, records: readonly SentRecord[]): Uint8Array {
    const { table, queued } = this;
    const now = this.clock.monotonic();
    const stamps = stampRecords(records);
    if (entryId === 0 || this.isCheckpointDue(entryId)) {
      this.checkpointEntryId = entryId;
      this.bytesSinceCheckpoint = 0;
    }
    const distance = entryId - this.checkpointEntryId;
    const checkpoint = distance > 0 ? distance : table.checkpoint(now);
    const trailer = encodeTrailer({ stamps, checkpoint });
    for (const record of records) this.bytesSinceCheckpoint += recordSize(record);
    table.add(segment, entryId, stamps, Math.floor(this.clock.wall() / second), now);
    for (const { writer, sequence, count } of stamps)
      if (queued.get(writer) === sequence + count - 1) queued.delete(writer);
    return trailer;
  }

  private isCheckpointDue(entryId: number): boolean {
    const { entries, entriesPerRun, bytes, bytesPerRun } = checkpointEvery;
    const { runCount } = this.table;
    return (
      entryId - this.checkpointEntryId >= entries + entriesPerRun * runCount ||
      this.bytesSinceCheckpoint >= bytes + bytesPerRun * runCount
    );
  }

  markDurable(segment: number, entryId: number): void {
    this.durableEnd = { segment, entryId: entryId + 1, slot: 0 };
  }
}

function stampRecords(records: readonly SentRecord[]): readonly Stamp[] {
  const stamps: (Stamp & { count: number })[] = [];
  let previous: RecordOrigin | undefined;
  for (let slot = 0; slot < records.length; slot++) {
    const { origin } = records[slot] as SentRecord;
    if (origin !== undefined) {
      const { writer, sequence, firstPending } = origin;
      const last = stamps.at(-1);
      if (last !== undefined && continuesRun(previous, origin)) last.count += 1;
      else stamps.push({ writer, sequence, count: 1, slot, firstPending });
    }
    previous = origin;
  }
  return stamps;
}
