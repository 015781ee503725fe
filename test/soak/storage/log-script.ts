import { groupId, nodeId } from "#core/base/brand";
import { type Entry, type EntryContent, encodeEntries, endOf, type LogEnd } from "#core/base/entry";
import type { Restorer } from "#core/commitlog/application";
import type { Identity } from "#core/storage/format/identity";
import type { ReadResult } from "#core/storage/log-reader";
import type { LogStore, StoreOptions } from "#core/storage/log-store";
import { openStore, type Recovered } from "#core/storage/recovery/open-store";
import type { MemoryDisk } from "./memory-disk.ts";

export const smallOptions: StoreOptions = {
  directory: "g0",
  group: groupId("g0"),
  node: nodeId("n0"),
  segmentBytes: 8_192,
  reserveBytes: 1_024,
  batchBytesMax: 2_048,
  readBytesMax: 2_048,
  indexIntervalBytes: 512,
  aheadBytes: 8_192,
  openSegmentsMax: 2,
};

export const identity: Identity = {
  formatVersion: 1,
  cluster: "",
  group: groupId("g0"),
  node: nodeId("n0"),
  directoryId: "0123456789abcdef",
  voters: [nodeId("n0"), nodeId("n1"), nodeId("n2")],
  stage: "empty",
};

/** A store on an in-memory disk, with a record of the events that it reported. */
export class TestLog {
  readonly disk: MemoryDisk;
  readonly store: LogStore;
  readonly recovered: Recovered;
  readonly synced: number[] = [];
  readonly failures: string[] = [];
  readonly corruptRanges: { first: number; last: number }[] = [];
  saved = 0;

  /** @param restore receives the state of a snapshot or checkpoint. Without it, recovery ignores both. */
  constructor(
    disk: MemoryDisk,
    options: StoreOptions = smallOptions,
    who: Identity = identity,
    restore?: (chunks: readonly Uint8Array[]) => void,
  ) {
    this.disk = disk;
    let opened: { store: LogStore; recovered: Recovered } | undefined;
    let fault: Error | undefined;
    const events = {
      synced: (index: number): number => this.synced.push(index),
      saved: (): void => {
        this.saved += 1;
      },
      failed: (error: Error, operation: string): number =>
        this.failures.push(`${operation}: ${error.message}`),
      corruptionFound: (range: { first: number; last: number }): number => this.corruptRanges.push(range),
      ...(restore !== undefined && { restorer: () => collecting(restore) }),
    };
    openStore(
      disk,
      options,
      () => who,
      events,
      (error, value) => {
        fault = error;
        opened = value;
      },
    );
    while (opened === undefined && fault === undefined && disk.step());
    if (fault !== undefined) throw fault;
    if (opened === undefined) throw new Error("the store neither opened nor failed");
    this.store = opened.store;
    this.recovered = opened.recovered;
  }

  /** The first index that the files may hold: 0 unless the log was trimmed before it was opened. */
  get first(): number {
    return this.recovered.start.index + 1;
  }

  /** Reads the whole log, in pieces. */
  readAll(): Entry[] {
    const all: Entry[] = [];
    for (;;) {
      const { entries } = this.read(this.first + all.length, 700);
      if (entries.length === 0) return all;
      all.push(...entries);
    }
  }

  read(first: number, bytesMax: number, last: number = Number.MAX_SAFE_INTEGER): ReadResult {
    let result: ReadResult | undefined;
    let fault: Error | undefined;
    this.store.read(first, { last, bytesMax }, (error, value) => {
      fault = error;
      result = value;
    });
    this.disk.run();
    if (fault !== undefined) throw fault;
    if (result === undefined) throw new Error("a read did not complete");
    return result;
  }

  repair(entries: readonly Entry[]): boolean {
    let result: boolean | undefined;
    this.store.repair(entries, (error, repaired) => {
      if (error !== undefined) throw error;
      result = repaired;
    });
    this.disk.run();
    if (result === undefined) throw new Error("a repair did not complete");
    return result;
  }

  close(): void {
    let closed = false;
    this.store.close(() => {
      closed = true;
    });
    this.disk.run();
    if (!closed) throw new Error("the store did not close");
  }
}

/** Entries that follow `end`, with bodies of the given lengths. The salt makes two logs differ. */
export function makeEntries(end: LogEnd, term: number, lengths: readonly number[], salt = 0): Entry[] {
  const contents: EntryContent[] = lengths.map((length, n) => {
    const body = new Uint8Array(length);
    for (let at = 0; at < length; at++) body[at] = 1 + ((at * 7 + n * 31 + term * 13 + salt * 101) % 255);
    return { kind: "data", body, session: 0, sequence: 0 };
  });
  return encodeEntries(end, term, contents);
}

export function endOfAll(entries: readonly Entry[], fallback: LogEnd): LogEnd {
  const last = entries[entries.length - 1];
  return last === undefined ? fallback : endOf(last);
}

/** A record's bytes, for comparing. */
export function recordOf(entry: Entry): string {
  return Buffer.from(entry.block.subarray(entry.offset, entry.offset + entry.size)).toString("hex");
}

/** A restorer that hands over all chunks at once. */
function collecting(restore: (chunks: readonly Uint8Array[]) => void): Restorer {
  const chunks: Uint8Array[] = [];
  return { add: (chunk) => void chunks.push(chunk), install: () => restore(chunks) };
}
