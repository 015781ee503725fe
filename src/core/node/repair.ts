import { assert } from "../base/assert.ts";
import type { GroupId, NodeId } from "../base/brand.ts";
import type { ByteReader } from "../base/bytes.ts";
import { ByteWriter, viewOf } from "../base/bytes.ts";
import type { Entry, LogEnd } from "../base/entry.ts";
import { decodeEntry, endOf } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import type { HoleEnds, LogStore } from "../storage/log-store.ts";
import { continues } from "../storage/scanner.ts";
import { beginFrame, encodeFetch, putLogEnd, readLogEnd } from "./peer-frame.ts";

/** A range of indexes whose records are unreadable. */
export interface DamagedRange {
  readonly first: number;
  readonly last: number;
}

/** Receives whether the copies were accepted. */
type Placed = (error: Error | undefined, placed: boolean) => void;

export interface RepairOptions {
  readonly group: GroupId;
  /** The other voters, sorted. */
  readonly others: readonly NodeId[];
  /** The limit on copies held in memory. A larger range is repaired in chunks. */
  readonly bytesMax: number;
  send(to: NodeId, frame: Uint8Array): void;
  /** The log ends before and after the first corrupt range. */
  hole(): HoleEnds | undefined;
  /** Writes copies of the whole range, or of the chunk that ends at `upTo`. */
  mend(entries: readonly Entry[], upTo: LogEnd | undefined, done: Placed): void;
}

export interface RepairEvents {
  /** Verified copies were written. Those of a chunk become readable once their extent is complete. */
  placed(copies: readonly Entry[]): void;
  /** Records were repaired: a whole range, or the prefix of a large one that is done so far. */
  mended(range: DamagedRange): void;
  failed(error: Error): void;
}

/**
 * The most chunk ends that are kept, enough for 256 GiB. The rest becomes a separate range once these are
 * repaired.
 */
const piecesMax = 65_536;

/** The repair of one corrupt range. */
interface Work {
  readonly hole: HoleEnds;
  /** The start of the current chunk. */
  from: LogEnd;
  /** The end of the copies received so far, each chained to its predecessor. */
  end: LogEnd;
  /** The copies of the current chunk. */
  copies: Entry[];
  /** The ends of the chunks not yet written, in order. Empty if the range fits into one chunk. */
  readonly pieces: LogEnd[];
  /**
   * The copies chained through the whole range, so they are the original records, and chunks may be written.
   */
  proven: boolean;
  /** The last index reported as repaired. */
  told: number;
}

/**
 * Repairs corrupt records with peers' copies. Any peer may respond: copies are accepted only if they chain
 * from the record before the range to the one after it, so they must be the originals. A chunk by itself
 * could come from a divergent log, so a large range takes two passes. The first verifies the whole chain and
 * keeps only the chunk ends. The second writes each chunk, which must match those ends.
 */
export class Repair {
  private readonly options: RepairOptions;
  private readonly events: RepairEvents;
  private work: Work | undefined;
  private asked = -1;
  /** Matching copies have arrived since the last timer tick. */
  private answered = false;
  private mending = false;

  constructor(options: RepairOptions, events: RepairEvents) {
    this.options = options;
    this.events = events;
  }

  /** Record bytes held in memory. */
  get heldBytes(): number {
    return this.work?.copies.reduce((bytes, entry) => bytes + entry.size, 0) ?? 0;
  }

  /**
   * Requests the rest of the first corrupt range, from the next peer unless the last one responded. Called
   * periodically.
   */
  ask(): void {
    if (!this.answered) this.asked += 1;
    this.answered = false;
    this.askOn();
  }

  /** Continues with the same peer, because another may have a different log there. */
  private askOn(): void {
    const work = this.current();
    if (work === undefined || this.mending || this.options.others.length === 0) return;
    const peer = this.options.others[this.asked % this.options.others.length];
    assert(peer !== undefined, "a peer to ask");
    this.options.send(peer, encodeFetch(this.options.group, work.end.index + 1, wanted(work).index));
  }

  /** The job for the first range. It restarts if the range was truncated or has grown. */
  private current(): Work | undefined {
    const hole = this.options.hole();
    if (hole === undefined) this.work = undefined;
    else if (this.work === undefined || !isSame(this.work, hole)) this.begin(hole);
    return this.work;
  }

  private begin(hole: HoleEnds): void {
    const { before } = hole;
    this.work = {
      hole,
      from: before,
      end: before,
      copies: [],
      pieces: [],
      proven: false,
      told: before.index,
    };
  }

  /**
   * Handles a peer's copies. Drops those that do not match the request: late, duplicated, or from another
   * log.
   */
  received(before: LogEnd, entries: readonly Entry[]): void {
    const work = this.current();
    if (work === undefined || this.mending || entries[0]?.index !== work.end.index + 1) return;
    const { index } = wanted(work);
    const copies = entries.filter((entry) => entry.index <= index);
    const last = copies[copies.length - 1];
    if (last === undefined) return;
    if (before.chainCrc !== work.end.chainCrc) return this.startAgain(work);
    work.end = endOf(last);
    this.answered = true;
    if (work.pieces.length === 0 || work.proven) for (const copy of copies) work.copies.push(copy);
    if (work.end.index === index) this.complete(work);
    else {
      if (!work.proven && work.end.pos - work.from.pos >= this.options.bytesMax / 2) endPiece(work);
      this.askOn();
    }
  }

  /**
   * The copies came from two different logs. Asks the next peer for everything that is neither verified nor
   * written.
   */
  private startAgain(work: Work): void {
    this.answered = false;
    if (!work.proven) return this.begin(work.hole);
    work.end = work.from;
    work.copies = [];
  }

  /** All requested copies have arrived: the whole range, or one chunk. */
  private complete(work: Work): void {
    const end = wanted(work);
    // For a whole range, the store itself checks that the copies chain with their neighbours.
    if (work.pieces.length === 0) return this.place(work, undefined);
    if (!continues(work.end, end)) return this.startAgain(work);
    if (work.proven) {
      work.pieces.shift();
      return this.place(work, end);
    }
    endPiece(work);
    work.proven = true;
    work.from = work.hole.before;
    work.end = work.from;
    this.askOn();
  }

  private place(work: Work, upTo: LogEnd | undefined): void {
    const { copies } = work;
    work.copies = [];
    work.from = work.end;
    this.mending = true;
    this.options.mend(copies, upTo, (error, placed) => {
      this.mending = false;
      if (error !== undefined) return this.events.failed(error);
      if (!placed) this.answered = false;
      if (!placed || work.pieces.length === 0) this.work = undefined;
      if (placed) this.placed(work, copies);
    });
  }

  /**
   * Reports the records that are readable again. A chunk that does not complete its extent is reported with a
   * later one.
   */
  private placed(work: Work, copies: readonly Entry[]): void {
    const { hole, told } = work;
    this.events.placed(copies);
    const left = this.options.hole();
    const same = left !== undefined && continues(left.after, hole.after);
    const last = same ? left.before.index : hole.after.index;
    if (last === told) return this.ask();
    work.told = last;
    this.events.mended({ first: hole.before.index + 1, last });
  }
}

/** The end up to which copies are being collected. */
function wanted(work: Work): LogEnd {
  return (work.proven ? work.pieces[0] : undefined) ?? work.hole.after;
}

/** Whether `found` is still the job's range, allowing for a prefix that the job has repaired. */
function isSame({ hole, from, proven }: Work, found: HoleEnds): boolean {
  if (!continues(hole.after, found.after)) return false;
  if (!proven) return continues(hole.before, found.before);
  return found.before.index >= hole.before.index && found.before.index <= from.index;
}

/** Records the end of a chunk and drops its copies: in the first pass, nothing is written. */
function endPiece(work: Work): void {
  if (work.pieces.length < piecesMax) work.pieces.push(work.end);
  work.from = work.end;
  work.copies = [];
}

/** What a node needs in order to serve copies of its records. */
export interface RecordSource {
  readonly group: GroupId;
  readonly store: Pick<LogStore, "read">;
  readonly bytesMax: number;
}

/** Serves copies of a peer's corrupt records. Any node that can read them may respond. */
export function answerFetch(
  source: RecordSource,
  range: DamagedRange,
  send: (frame: Uint8Array) => void,
): void {
  source.store.read(range.first, { last: range.last, bytesMax: source.bytesMax }, (error, value) => {
    if (error !== undefined || value.entries.length === 0) return;
    send(encodeRecords(new ByteWriter(), source.group, value.before, value.entries));
  });
}

/** Encodes records for a peer that lost them: the log's end before them, then the records. */
export function encodeRecords(
  writer: ByteWriter,
  group: GroupId,
  before: LogEnd,
  entries: readonly Entry[],
): Uint8Array {
  putLogEnd(beginFrame(writer, "records", group), before);
  for (const entry of entries) writer.raw(entry.block, entry.offset, entry.offset + entry.size);
  return writer.finish();
}

/** @throws LogError malformed-frame unless every record chains from the one before. */
export function decodeRecords(reader: ByteReader): { before: LogEnd; entries: Entry[] } {
  const before = readLogEnd(reader);
  const entries: Entry[] = [];
  const view = viewOf(reader.buffer);
  let end = before;
  while (reader.remaining > 0) {
    const limit = reader.position + reader.remaining;
    const entry = decodeEntry(reader.buffer, reader.position, limit, end, view);
    if (typeof entry === "string")
      throw new LogError("malformed-frame", `a record does not chain from its predecessor: ${entry}`);
    reader.skip(entry.size);
    entries.push(entry);
    end = endOf(entry);
  }
  return { before, entries };
}
