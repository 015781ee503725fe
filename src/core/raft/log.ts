import { assert } from "../base/assert.ts";
import { type Entry, emptyLogEnd, endOf, type LogEnd, type TermRun } from "../base/entry.ts";
import {
  assertDurableWithinLog,
  assertEntryContinues,
  assertKeepsCommitted,
  assertTermsCoverLog,
  assertTermsFit,
} from "./invariants.ts";

/** Evicted slots at the front of the window that are tolerated before the array is compacted. */
const vacantSlotsMax = 1_024;

/** The last term and index of a log, for comparing two logs. */
interface LogTip {
  readonly lastTerm: number;
  readonly lastIndex: number;
}

/**
 * Raft §5.4.1: the higher last term wins, then the longer log. @returns whether `one` is at least as up to
 * date.
 */
export function isUpToDate(one: LogTip, other: LogTip): boolean {
  if (one.lastTerm !== other.lastTerm) return one.lastTerm > other.lastTerm;
  return one.lastIndex >= other.lastIndex;
}

/**
 * Raft's in-memory view of the log: its end, the terms of all entries as runs, the durable index, and a
 * bounded window of recent entries. Entries before the window are only on disk.
 */
export class RaftLog {
  /** It is at least `start.index`. Indexes have no gaps, and terms never decrease along the log. */
  lastIndex: number;
  lastTerm: number;
  chainCrc: number;
  /** The position of the next record: the total size of all records. */
  endPos: number;
  /**
   * Everything up to here was reported as synced. It never exceeds lastIndex, and decreases only when the log
   * is truncated or replaced.
   */
  durableIndex: number;
  /** Runs of equal terms, ascending: run r covers runFirst[r] .. runFirst[r + 1] - 1. */
  private readonly runFirst: number[] = [];
  private readonly runTerm: number[] = [];
  /** Equal to runTerm, except for corrupt entries, whose terms lie in [runTerm, runTermMax]. */
  private readonly runTermMax: number[] = [];
  /**
   * From `head` on, exactly the entries after `before`, up to lastIndex. Only durable entries are evicted, so
   * every entry is here or on disk.
   */
  private window: (Entry | undefined)[] = [];
  /** Where the window begins in its array; the slots before are vacant. */
  private head = 0;
  /** The log's end just before the window. */
  private before: LogEnd;
  /** The end of the removed prefix. Only committed entries are removed. */
  start: LogEnd;

  constructor(end: LogEnd, terms: readonly TermRun[], start: LogEnd = emptyLogEnd) {
    this.start = start;
    this.lastIndex = end.index;
    this.lastTerm = end.term;
    this.chainCrc = end.chainCrc;
    this.endPos = end.pos;
    this.durableIndex = end.index;
    this.before = end;
    for (const run of terms) {
      this.runFirst.push(run.firstIndex);
      this.runTerm.push(run.term);
      this.runTermMax.push(run.termMax ?? run.term);
    }
    assertTermsCoverLog(start, end, terms);
  }

  /** @returns 0 for index -1, and undefined if the entry does not exist or was removed. */
  termAt(index: number): number | undefined {
    if (index === this.lastIndex) return this.lastTerm;
    if (index === this.start.index) return this.start.term;
    return index > this.lastIndex || index < this.start.index ? undefined : this.runTerm[this.runOf(index)];
  }

  /**
   * Whether the entry at `index` may have `term`. For a corrupt entry only bounds may be known, and a term
   * within them does not prove a conflict. A later truncation shows whether there was one.
   */
  matchesTerm(index: number, term: number): boolean {
    // Removed entries were committed, so they match every leader's log.
    if (index < this.start.index) return true;
    if (index === this.start.index || index >= this.lastIndex) return this.termAt(index) === term;
    const run = this.runOf(index);
    return (this.runTerm[run] as number) <= term && term <= (this.runTermMax[run] as number);
  }

  mayContain({ index, term }: LogEnd): boolean {
    return index <= this.lastIndex && this.matchesTerm(index, term);
  }

  /**
   * Given a term match at `index`, returns the index up to which the logs are proven equal. A match within
   * bounds proves nothing, but a match at a later entry with a known term does, by Log Matching (Raft §5.3).
   */
  verifiableIndex(index: number): number {
    if (index <= this.start.index || index >= this.lastIndex) return index;
    const run = this.runOf(index);
    return this.runTermMax[run] === this.runTerm[run] ? index : (this.runFirst[run] as number) - 1;
  }

  /** Records the exact terms of these consecutive entries, replacing the bounds kept for corrupt ones. */
  learn(entries: readonly Entry[]): void {
    const first = entries[0];
    const last = entries[entries.length - 1];
    if (first === undefined || last === undefined) return;
    assertTermsFit(this, entries);
    const laterRuns = this.runsFrom(last.index + 1, last.term);
    this.dropRunsFrom(first.index);
    let term = -1;
    for (const entry of entries) {
      if (entry.term !== term) this.beginRun(entry.index, entry.term);
      term = entry.term;
    }
    for (const run of laterRuns) this.beginRun(run.firstIndex, run.term, run.termMax);
  }

  /**
   * The runs from `index` on, with the first clipped to start there. Terms never decrease, so `term` is a
   * lower bound.
   */
  private runsFrom(index: number, term: number): Required<TermRun>[] {
    const runs: Required<TermRun>[] = [];
    if (index > this.lastIndex) return runs;
    for (let run = this.runOf(index); run < this.runFirst.length; run++) {
      runs.push({
        firstIndex: Math.max(index, this.runFirst[run] as number),
        term: Math.max(term, this.runTerm[run] as number),
        termMax: this.runTermMax[run] as number,
      });
    }
    return runs;
  }

  /** The term runs of all entries, in order. */
  get terms(): TermRun[] {
    return this.runsFrom(this.start.index + 1, 0);
  }

  /** The run that covers `index`; -1 when it is before the first. */
  private runOf(index: number): number {
    let low = 0;
    let high = this.runFirst.length - 1;
    while (low <= high) {
      const middle = (low + high) >>> 1;
      if ((this.runFirst[middle] as number) <= index) low = middle + 1;
      else high = middle - 1;
    }
    return high;
  }

  /**
   * The highest index up to `index` (and the log's end) whose term is at most `term`, or -1. If that entry
   * was removed, returns one less than the start index.
   */
  lastIndexWithTermAtMost(index: number, term: number): number {
    let found = Math.min(index, this.lastIndex);
    let run = this.runOf(found);
    while (run >= 0 && (this.runTerm[run] as number) > term) {
      found = (this.runFirst[run] as number) - 1;
      run -= 1;
    }
    return found === this.start.index && this.start.term > term ? found - 1 : found;
  }

  /** The first index that is in memory; lastIndex + 1 when none is. */
  get windowFirst(): number {
    return this.before.index + 1;
  }

  /** Record bytes in memory. */
  get windowBytes(): number {
    return this.endPos - this.before.pos;
  }

  /** Records that are not durable yet, in bytes; those before the window always are. */
  get unsyncedBytes(): number {
    return this.endPos - this.posAfter(this.durableIndex);
  }

  entryAt(index: number): Entry | undefined {
    return this.window[index - this.before.index - 1 + this.head];
  }

  /** Whether the chainCrc and end position of `index` are in memory. */
  hasEndInMemory(index: number): boolean {
    return index >= this.before.index && index <= this.lastIndex;
  }

  /** The chainCrc at `index`. Requires `hasEndInMemory(index)`. */
  chainAt(index: number): number {
    if (index === this.lastIndex) return this.chainCrc;
    return this.entryAt(index)?.chainCrc ?? this.before.chainCrc;
  }

  /** The total size of the records up to and including `index`. Requires `hasEndInMemory(index)`. */
  posAfter(index: number): number {
    if (index === this.lastIndex) return this.endPos;
    const entry = this.entryAt(index);
    return entry === undefined ? this.before.pos : entry.pos + entry.size;
  }

  /**
   * Entries from `first`, which is in the window or just after it, up to both limits. Returns at least one if
   * any exists.
   */
  slice(first: number, bytesMax: number, entriesMax: number): Entry[] {
    const from = first - this.before.index - 1 + this.head;
    let to = from;
    let bytes = 0;
    const limit = Math.min(this.window.length, from + entriesMax);
    while (to < limit) {
      bytes += this.window[to]?.size ?? 0;
      if (bytes > bytesMax && to > from) break;
      to += 1;
    }
    return this.window.slice(from, to) as Entry[];
  }

  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      assertEntryContinues(this, entry);
      if (entry.term !== this.lastTerm || this.runFirst.length === 0) this.beginRun(entry.index, entry.term);
      this.window.push(entry);
      this.lastIndex = entry.index;
      this.lastTerm = entry.term;
      this.chainCrc = entry.chainCrc;
      this.endPos = entry.pos + entry.size;
    }
    assert(
      this.window.length - this.head === this.lastIndex - this.before.index,
      "the window has every entry from its first to the end of the log",
    );
  }

  private beginRun(firstIndex: number, term: number, termMax: number = term): void {
    this.runFirst.push(firstIndex);
    this.runTerm.push(term);
    this.runTermMax.push(termMax);
  }

  private dropRunsFrom(index: number): void {
    while (this.runFirst.length > 0 && (this.runFirst[this.runFirst.length - 1] as number) >= index) {
      this.runFirst.pop();
      this.runTerm.pop();
      this.runTermMax.pop();
    }
  }

  /** Removes all entries after `end`. The caller has verified that `end` matches this log. */
  truncate(end: LogEnd, commitIndex: number): void {
    assertKeepsCommitted(end.index, commitIndex);
    const from = end.index + 1;
    this.dropRunsFrom(from);
    const run = this.runFirst.length - 1;
    if (run >= 0 && this.runTermMax[run] !== this.runTerm[run]) {
      // The truncation point is in a corrupt range. The term of the new last entry is now known exactly.
      this.dropRunsFrom(end.index);
      this.beginRun(end.index, end.term);
    }
    if (from <= this.windowFirst) {
      this.window = [];
      this.head = 0;
      this.before = end;
    } else {
      this.window.length = from - this.windowFirst + this.head;
    }
    this.lastIndex = end.index;
    this.lastTerm = end.term;
    this.chainCrc = end.chainCrc;
    this.endPos = end.pos;
    this.durableIndex = Math.min(this.durableIndex, end.index);
  }

  /** Records that the entries up to and including `start` were removed from disk. */
  trimmed(start: LogEnd): void {
    if (start.index <= this.start.index) return;
    const runs = this.runsFrom(start.index + 1, 0);
    this.dropRunsFrom(0);
    for (const run of runs) this.beginRun(run.firstIndex, run.term, run.termMax);
    this.start = start;
  }

  /** Resets the log to an empty one that continues after `end`, which is not durable yet. */
  replace(end: LogEnd): void {
    this.dropRunsFrom(0);
    this.window = [];
    this.head = 0;
    this.before = end;
    this.start = end;
    this.lastIndex = end.index;
    this.lastTerm = end.term;
    this.chainCrc = end.chainCrc;
    this.endPos = end.pos;
    this.durableIndex = -1;
  }

  /** @returns whether the durable index advanced. */
  synced(index: number): boolean {
    assertDurableWithinLog(index, this.lastIndex);
    const durable = Math.min(index, this.lastIndex);
    if (durable <= this.durableIndex) return false;
    this.durableIndex = durable;
    return true;
  }

  /** Evicts entries up to `upTo` while the window exceeds either limit. */
  evict(upTo: number, bytesMax: number, entriesMax: number): void {
    let head = this.head;
    let last: Entry | undefined;
    let bytes = this.windowBytes;
    let count = this.window.length - head;
    while (bytes > bytesMax || count > entriesMax) {
      const entry = this.window[head];
      if (entry === undefined || entry.index > upTo) break;
      this.window[head] = undefined;
      last = entry;
      head += 1;
      count -= 1;
      bytes -= entry.size;
    }
    if (last === undefined) return;
    this.before = endOf(last);
    this.head = head;
    if (head > vacantSlotsMax && head * 2 > this.window.length) {
      this.window = this.window.slice(head);
      this.head = 0;
    }
  }
}
