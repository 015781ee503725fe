import { concatBytes } from "../base/bytes.ts";
import { bodyLengthOf, type Entry, endOf, recordParts } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import { forEachConcurrently, type Task, wait } from "../base/task.ts";
import { type DiskFile, isFull, removeFile } from "../io/disk.ts";
import { asFault } from "../io/faults.ts";
import { replaceFile } from "../io/replace-file.ts";
import {
  type BackfillSource,
  type EntryRun,
  readBackfillHeader,
  readBackfillRuns,
} from "./backfill-reader.ts";
import type { ReadOutcomes } from "./direct-reader.ts";
import { type EntryRange, type IndexRange, rangeAt, union } from "./entry-range.ts";
import { encodeBackfillHeader, rangeFileName, rangeInName } from "./format/backfill.ts";
import type { ReadLimit, ReadResult } from "./log-reader.ts";

/** How many files stay decoded in memory. */
const cachedFilesMax = 4;
const openWidth = 16;
const unfinishedPattern = /^backfill-.*\.new$/;

interface BackfillFile {
  readonly name: string;
  readonly lastIndex: number;
  /** Undefined if the header is corrupt. */
  readonly range: EntryRange | undefined;
  /** The parts of `range` that the last read found intact; all of it before the first read. */
  intact: readonly EntryRange[];
}

/**
 * Committed entries that a log keeps beside its segments, which can only grow at their end: those before the first
 * segment, and those whose records are corrupt. Files may overlap. A file is removed only once its entries are obsolete.
 */
export class BackfillFiles {
  private readonly source: BackfillSource;
  private readonly directory: string;
  private readonly files = new Map<string, BackfillFile>();
  /** The union of the files' intact parts; undefined after a change. */
  private held: readonly EntryRange[] | undefined;
  /** The files that were read last, oldest first. */
  private readonly cache = new Map<BackfillFile, readonly EntryRun[]>();
  /** The ranges in the names of the `lost-` files. */
  private lostRanges: readonly IndexRange[] = [];

  constructor(source: BackfillSource, directory: string) {
    this.source = source;
    this.directory = directory;
  }

  /** The entries that the files hold, as far as is known. */
  get ranges(): readonly EntryRange[] {
    this.held ??= union([...this.files.values()].flatMap(({ intact }) => intact));
    return this.held;
  }

  /** The entries that no member had when all last reported. */
  get lost(): readonly IndexRange[] {
    return this.lostRanges;
  }

  get isEmpty(): boolean {
    return this.files.size === 0 && this.lostRanges.length === 0;
  }

  has(index: number): boolean {
    return rangeAt(this.ranges, index) !== undefined;
  }

  private path(name: string): string {
    return `${this.directory}/${name}`;
  }

  /** Lists the files, and removes partial ones left by a crash. */
  *open(names: readonly string[]): Task<void> {
    for (const name of names.filter((one) => unfinishedPattern.test(one))) yield* this.remove(name);
    this.lostRanges = names.toSorted().flatMap((name) => rangeInName("lost", name) ?? []);
    const found = names.filter((name) => rangeInName("backfill", name) !== undefined);
    yield* forEachConcurrently(found, openWidth, (name) => this.openFile(name));
  }

  private *openFile(name: string): Task<void> {
    const header = yield* readBackfillHeader(this.source, this.path(name));
    const isValid = header !== undefined && rangeFileName("backfill", header) === name;
    this.add(name, isValid ? header : undefined);
  }

  private add(name: string, range: EntryRange | undefined): void {
    const lastIndex = (rangeInName("backfill", name) as IndexRange).after.index;
    this.files.set(name, { name, lastIndex, range, intact: range === undefined ? [] : [range] });
    this.held = undefined;
  }

  /** Stores entries that are proven to be committed. They are durable on return. */
  *write({ before, after, entries }: EntryRun): Task<void> {
    const { disk, seed } = this.source;
    const name = rangeFileName("backfill", { before, after });
    const bytes = concatBytes([encodeBackfillHeader({ before, after }, seed), ...recordParts(entries)]);
    try {
      yield* replaceFile(disk, this.directory, name, bytes);
    } catch (error) {
      if (isFull(error)) yield* this.remove(`${name}.new`);
      throw error;
    }
    this.add(name, { before, after });
  }

  /** Like `LogStore.read`, within one file. @throws LogError unavailable if no file has `first` intact. */
  *read(first: number, { last, bytesMax }: ReadLimit): Task<ReadResult> {
    const run = yield* this.runAt(first);
    const from = first - run.before.index - 1;
    let [to, bytes] = [from + 1, (run.entries[from] as Entry).size];
    for (let next = run.entries[to]; next !== undefined && next.index <= last; next = run.entries[++to]) {
      bytes += next.size;
      if (bytes > bytesMax) break;
    }
    const previous = run.entries[from - 1];
    return {
      before: previous === undefined ? run.before : endOf(previous),
      entries: run.entries.slice(from, to),
    };
  }

  /** Like `LogStore.readMany`, for the leading indexes that lie in one file. */
  *readMany(indexes: readonly number[], bytesMax: number): Task<ReadOutcomes> {
    const run = yield* this.runAt(indexes[0] as number);
    const found: Entry[] = [];
    let bytes = 0;
    for (const index of indexes) {
      const entry = run.entries[index - run.before.index - 1];
      if (entry === undefined || (found.length > 0 && bytes >= bytesMax)) break;
      found.push(entry);
      bytes += bodyLengthOf(entry);
    }
    return found;
  }

  private *runAt(index: number): Task<EntryRun> {
    for (const runs of this.cache.values()) {
      const cached = rangeAt(runs, index);
      if (cached !== undefined) return cached;
    }
    for (const file of [...this.files.values()].filter(({ intact }) => rangeAt(intact, index))) {
      const runs = yield* this.load(file);
      this.cache.set(file, runs);
      for (const oldest of [...this.cache.keys()].slice(0, -cachedFilesMax)) this.cache.delete(oldest);
      const run = rangeAt(runs, index);
      if (run !== undefined) return run;
    }
    throw new LogError("unavailable", `entry ${index} is not on this node`);
  }

  /** Reads a file, and records which of its entries are intact. Those of an unreadable one are fetched again. */
  private *load(file: BackfillFile): Task<readonly EntryRun[]> {
    let runs: readonly EntryRun[] = [];
    try {
      if (file.range !== undefined)
        runs = yield* readBackfillRuns(this.source, this.path(file.name), file.range);
    } catch (error) {
      asFault(error);
    }
    this.cache.delete(file);
    file.intact = runs.map(({ before, after }) => ({ before, after }));
    this.held = undefined;
    return runs;
  }

  /** One task for each file, which reads it from disk and updates `ranges`. It returns the size of the records. */
  verifications(): readonly Task<number>[] {
    return [...this.files.values()].map((file) => this.verify(file));
  }

  private *verify(file: BackfillFile): Task<number> {
    yield* this.load(file);
    return (file.range?.after.pos ?? 0) - (file.range?.before.pos ?? 0);
  }

  /** Removes the files that contain no entry after `index`. */
  *trim(index: number): Task<void> {
    for (const file of [...this.files.values()].filter(({ lastIndex }) => lastIndex <= index)) {
      this.files.delete(file.name);
      this.cache.delete(file);
      this.held = undefined;
      yield* this.remove(file.name);
    }
  }

  /** Records the lost entries for later processes: the next start of this node, or a backup. */
  *saveLost(ranges: readonly IndexRange[]): Task<void> {
    const namesOf = (list: readonly IndexRange[]): string[] =>
      list.map((range) => rangeFileName("lost", range));
    const [saved, wanted] = [namesOf(this.lostRanges), namesOf(ranges)];
    for (const name of saved.filter((one) => !wanted.includes(one))) yield* this.remove(name);
    this.lostRanges = ranges.filter((range) => saved.includes(rangeFileName("lost", range)));
    for (const range of ranges.filter((one) => !this.lostRanges.includes(one))) {
      const path = this.path(rangeFileName("lost", range));
      const file = yield* wait<DiskFile>((done) => this.source.disk.open(path, "new", done));
      this.lostRanges = [...this.lostRanges, range];
      yield* wait<void>((done) => file.close(done));
      yield* wait<void>((done) => this.source.disk.syncDirectory(this.directory, done));
    }
  }

  private remove(name: string): Task<void> {
    return removeFile(this.source.disk, this.path(name));
  }
}
