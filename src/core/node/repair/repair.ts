import { assert } from "../../base/assert.ts";
import type { GroupId, NodeId } from "../../base/brand.ts";
import { type ByteReader, ByteWriter, viewOf } from "../../base/bytes.ts";
import { decodeEntry, type Entry, endOf, type LogEnd } from "../../base/entry.ts";
import { LogError } from "../../base/errors.ts";
import type { HoleEnds, LogStore } from "../../storage/log-store.ts";
import { continues } from "../../storage/scanner.ts";
import { beginFrame, encodeFetch, putLogEnd, readLogEnd } from "../peers/peer-frame.ts";
import { encodeOfferRequest } from "../snapshot/snapshot-frame.ts";

/** A range of indexes whose records are unreadable. */
export interface CorruptIndexRange {
  readonly first: number;
  readonly last: number;
}

/** Receives whether the copies were accepted. */
type RepairCallback = (error: Error | undefined, written: boolean) => void;

export interface RepairOptions {
  readonly group: GroupId;
  /** The other voters, sorted. */
  readonly others: readonly NodeId[];
  /** The limit on copies held in memory. A larger range is repaired in chunks. */
  readonly bytesMax: number;
  send(to: NodeId, frame: Uint8Array): void;
  /** The log ends before and after the first corrupt range. */
  range(): HoleEnds | undefined;
  /** Writes copies of the whole range, or of the chunk that ends at `upTo`. */
  repair(entries: readonly Entry[], upTo: LogEnd | undefined, done: RepairCallback): void;
}

export interface RepairEvents {
  /** Verified copies were written. Those of a chunk become readable once their extent is complete. */
  written(copies: readonly Entry[]): void;
  /** Records were repaired: a whole range, or the prefix of a large one that is done so far. */
  repaired(range: CorruptIndexRange): void;
  failed(error: Error): void;
}

/**
 * The most chunk ends that are kept, enough for 256 GiB. The rest becomes a separate range once these are
 * repaired.
 */
const chunksMax = 65_536;

const patienceTicksMax = 16;

/** The repair of one corrupt range. */
interface RepairJob {
  readonly range: HoleEnds;
  /** The start of the current chunk. */
  from: LogEnd;
  /** The end of the copies received so far, each chained to its predecessor. */
  end: LogEnd;
  /** The copies of the current chunk. */
  copies: Entry[];
  /** The ends of the chunks not yet written, in order. Empty if the range fits into one chunk. */
  readonly chunkEnds: LogEnd[];
  /**
   * The copies chained through the whole range, so they are the original records, and chunks may be written.
   */
  verified: boolean;
  /** The last index reported as repaired. */
  reportedIndex: number;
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
  private job: RepairJob | undefined;
  /** Valid before the first request too: a peer may still respond to one of the previous process. */
  private peerCursor = 0;
  /** The next timer tick asks the same peer: it is the first, or matching copies have arrived since the last. */
  private keepsPeer = true;
  private writing = false;
  /** Timer ticks that a request may take, and how many of them are left. It grows when copies arrive twice. */
  private patienceTicks = 0;
  private ticksLeft = 0;

  constructor(options: RepairOptions, events: RepairEvents) {
    this.options = options;
    this.events = events;
  }

  /** Record bytes held in memory. */
  get heldBytes(): number {
    return this.job?.copies.reduce((bytes, entry) => bytes + entry.size, 0) ?? 0;
  }

  /**
   * Requests the rest of the first corrupt range, from the next peer unless the last one responded. Called
   * periodically.
   */
  requestCopies(): void {
    if (this.ticksLeft-- > 0) return;
    if (!this.keepsPeer) this.peerCursor += 1;
    this.keepsPeer = false;
    this.requestMore();
  }

  /** Continues with the same peer, because another may have a different log there. */
  private requestMore(): void {
    const job = this.current();
    if (job === undefined || this.writing || this.options.others.length === 0) return;
    const peer = this.options.others[this.peerCursor % this.options.others.length];
    assert(peer !== undefined, "a peer to ask");
    this.ticksLeft = this.patienceTicks;
    if (job.range.stateLost === true)
      this.options.send(peer, encodeOfferRequest(this.options.group, job.range.after.index));
    this.options.send(peer, encodeFetch(this.options.group, job.end.index + 1, targetEnd(job).index));
  }

  /** The job for the first range. It restarts if the range was truncated or has grown. */
  private current(): RepairJob | undefined {
    const range = this.options.range();
    if (range === undefined) [this.job, this.patienceTicks, this.ticksLeft] = [undefined, 0, 0];
    else if (this.job === undefined || !isSame(this.job, range)) this.begin(range);
    return this.job;
  }

  private begin(range: HoleEnds): void {
    const { before } = range;
    this.job = {
      range,
      from: before,
      end: before,
      copies: [],
      chunkEnds: [],
      verified: false,
      reportedIndex: before.index,
    };
  }

  /**
   * Handles a peer's copies. Drops those that do not match the request: late, duplicated, or from another
   * log.
   */
  received(before: LogEnd, entries: readonly Entry[]): void {
    const job = this.current();
    // The first request was not lost, so the link is slow, and repeating requests would make it slower.
    if (job !== undefined && before.index < job.end.index)
      this.patienceTicks = Math.min(this.patienceTicks + 1, patienceTicksMax);
    if (job === undefined || this.writing || entries[0]?.index !== job.end.index + 1) return;
    if (job.range.stateLost === true) return;
    const { index } = targetEnd(job);
    const copies = entries.filter((entry) => entry.index <= index);
    const last = copies[copies.length - 1];
    if (last === undefined) return;
    if (before.chainCrc !== job.end.chainCrc) return this.restart(job);
    job.end = endOf(last);
    this.keepsPeer = true;
    if (job.chunkEnds.length === 0 || job.verified) for (const copy of copies) job.copies.push(copy);
    if (job.end.index === index) this.complete(job);
    else {
      if (!job.verified && job.end.pos - job.from.pos >= this.options.bytesMax / 2) endChunk(job);
      this.requestMore();
    }
  }

  /**
   * The copies came from two different logs. Asks the next peer for everything that is neither verified nor
   * written.
   */
  private restart(job: RepairJob): void {
    this.keepsPeer = false;
    if (!job.verified) return this.begin(job.range);
    job.end = job.from;
    job.copies = [];
  }

  /** All requested copies have arrived: the whole range, or one chunk. */
  private complete(job: RepairJob): void {
    const end = targetEnd(job);
    // For a whole range, the store itself checks that the copies chain with their neighbours.
    if (job.chunkEnds.length === 0) return this.write(job, undefined);
    if (!continues(job.end, end)) return this.restart(job);
    if (job.verified) {
      job.chunkEnds.shift();
      return this.write(job, end);
    }
    endChunk(job);
    job.verified = true;
    job.from = job.range.before;
    job.end = job.from;
    this.requestMore();
  }

  private write(job: RepairJob, upTo: LogEnd | undefined): void {
    const { copies } = job;
    job.copies = [];
    job.from = job.end;
    this.writing = true;
    this.options.repair(copies, upTo, (error, written) => {
      this.writing = false;
      if (error !== undefined) return this.events.failed(error);
      if (!written) this.keepsPeer = false;
      if (!written || job.chunkEnds.length === 0) this.job = undefined;
      if (written) this.written(job, copies);
    });
  }

  /**
   * Reports the records that are readable again. A chunk that does not complete its extent is reported with a
   * later one.
   */
  private written(job: RepairJob, copies: readonly Entry[]): void {
    const { range, reportedIndex } = job;
    this.events.written(copies);
    const remaining = this.options.range();
    const same = remaining !== undefined && continues(remaining.after, range.after);
    const last = same ? remaining.before.index : range.after.index;
    if (last === reportedIndex) return this.requestCopies();
    job.reportedIndex = last;
    this.events.repaired({ first: range.before.index + 1, last });
  }
}

/** The end up to which copies are being collected. */
function targetEnd(job: RepairJob): LogEnd {
  return (job.verified ? job.chunkEnds[0] : undefined) ?? job.range.after;
}

/** Whether `found` is still the job's range, allowing for a prefix that the job has repaired. */
function isSame({ range, from, verified }: RepairJob, found: HoleEnds): boolean {
  if (!continues(range.after, found.after)) return false;
  if (!verified) return continues(range.before, found.before);
  return found.before.index >= range.before.index && found.before.index <= from.index;
}

/** Records the end of a chunk and drops its copies: in the first pass, nothing is written. */
function endChunk(job: RepairJob): void {
  if (job.chunkEnds.length < chunksMax) job.chunkEnds.push(job.end);
  job.from = job.end;
  job.copies = [];
}

/** What a node needs in order to serve copies of its records. */
export interface RecordSource {
  readonly group: GroupId;
  readonly store: Pick<LogStore, "read">;
  readonly bytesMax: number;
}

/** Serves copies of a peer's corrupt records. Any node that can read them may respond. */
export function serveFetch(
  source: RecordSource,
  range: CorruptIndexRange,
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
  writer.expect(entries.reduce((bytes, { size }) => bytes + size, 0));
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
