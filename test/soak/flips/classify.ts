import { type Entry, emptyLogEnd } from "#core/base/entry";
import { LogError } from "#core/base/errors";
import { endOfAll, TestLog } from "../storage/log-script.ts";
import type { MemoryDisk } from "../storage/memory-disk.ts";
import { type FlipLog, flipOptions, segmentBytes } from "./flip-log.ts";

/**
 * How the store handled a modified disk.
 * - harmless: all entries are intact. The byte was unused or redundant.
 * - cleared: all entries are intact. Bytes after the last entry, normally zeros, were truncated as a torn
 *   tail.
 * - torn: entries at the end were truncated. None was known to be synced, unless the evidence was lost too.
 * - corrupt: entries are reported as corrupt, and reads of them fail until they are repaired.
 * - refused: opening the directory failed with a typed error.
 */
export const verdicts = ["harmless", "cleared", "torn", "corrupt", "refused"] as const;
export type Verdict = (typeof verdicts)[number];

export interface Classified {
  readonly verdict: Verdict;
  /** Number of entries truncated. */
  readonly lost: number;
  /** Whether a peer's copies repaired the log. */
  readonly mended: boolean;
}

function fail(message: string): never {
  throw new Error(message);
}

/**
 * Opens a modified disk, which cannot be reused afterwards, and reads all entries.
 * @throws Error if the store returns data that was not written, or if corruption cannot be repaired.
 */
export function classify(flipLog: FlipLog, disk: MemoryDisk, repair: boolean): Classified {
  const { entries } = flipLog;
  let log: TestLog;
  try {
    log = new TestLog(disk, flipOptions);
  } catch (error) {
    if (error instanceof LogError && error.code === "damaged")
      return { verdict: "refused", lost: 0, mended: false };
    throw error;
  }
  const { corruptIndexes, end, tornBytes } = log.recovered;
  if (corruptIndexes.length > 0) {
    readAround(log, entries);
    if (end.index !== entries.length - 1) fail("corrupt entries were truncated");
    if (repair) repairAll(log, entries);
    return { verdict: "corrupt", lost: 0, mended: repair };
  }
  const kept = log.readAll();
  const written = entries.slice(log.first);
  if (log.first + kept.length !== end.index + 1) fail("the log cannot be read to its end");
  expectSame(kept, written.slice(0, kept.length));
  if (kept.length === written.length)
    return { verdict: tornBytes > 0 ? "cleared" : "harmless", lost: 0, mended: false };
  return { verdict: "torn", lost: written.length - kept.length, mended: false };
}

/**
 * Entries outside the corrupt ranges must be intact. Those inside must be rejected, or intact if only zeros
 * were lost.
 */
function readAround(log: TestLog, entries: readonly Entry[]): void {
  let next = log.first;
  for (const { first, last } of log.recovered.corruptIndexes) {
    if (first < next || last < first || last >= entries.length)
      fail(`${first} to ${last} is not a valid corrupt range`);
    readRun(log, entries, { first: next, last: first - 1 });
    for (let index = first; index <= last; index++) readCorrupt(log, entries, index);
    next = last + 1;
  }
  readRun(log, entries, { first: next, last: entries.length - 1 });
}

function readRun(
  log: TestLog,
  entries: readonly Entry[],
  run: { readonly first: number; readonly last: number },
): void {
  for (let index = run.first; index <= run.last;) {
    const got = log.read(index, segmentBytes, run.last).entries;
    if (got.length === 0) fail(`the read at ${index} returned nothing`);
    expectSame(got, entries.slice(index, index + got.length));
    index += got.length;
  }
}

function readCorrupt(log: TestLog, entries: readonly Entry[], index: number): void {
  try {
    expectSame(log.read(index, 1, index).entries, entries.slice(index, index + 1));
  } catch (error) {
    if (!(error instanceof LogError) || error.code !== "damaged") throw error;
  }
}

function repairAll(log: TestLog, entries: readonly Entry[]): void {
  for (const { first, last } of log.recovered.corruptIndexes) {
    if (!log.repair(entries.slice(first, last + 1))) fail(`${first} to ${last} could not be repaired`);
  }
  if (log.store.corruptIndexes().length > 0) fail("corruption remains after the repair");
  expectIntact(log, entries);
  const again = new TestLog(
    log.disk.crashed(() => 0),
    flipOptions,
  );
  if (again.recovered.corruptIndexes.length > 0) fail("corruption reappeared after a crash");
  expectIntact(again, entries);
}

function expectIntact(log: TestLog, entries: readonly Entry[]): void {
  const got = log.readAll();
  const written = entries.slice(log.first);
  const end = endOfAll(got, emptyLogEnd);
  if (got.length !== written.length || end.chainCrc !== endOfAll(entries, emptyLogEnd).chainCrc)
    fail("the log is incomplete after the repair");
  expectSame(got, written);
}

/** Compares the records byte by byte. */
function expectSame(got: readonly Entry[], written: readonly Entry[]): void {
  for (const [n, entry] of got.entries()) {
    const other = written[n];
    if (other === undefined || entry.size !== other.size) fail(`entry ${entry.index} was never written`);
    const a = Buffer.from(entry.block.buffer, entry.block.byteOffset + entry.offset, entry.size);
    const b = Buffer.from(other.block.buffer, other.block.byteOffset + other.offset, other.size);
    if (!a.equals(b)) fail(`entry ${entry.index} differs from what was written`);
  }
}
