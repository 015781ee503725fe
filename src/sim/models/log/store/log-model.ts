import { type Entry, emptyLogEnd, encodeEntries, endOf, type LogEnd } from "../../../../core/base/entry.ts";

/** A log as its writer intends it. */
export class ModelLog {
  /** The end before the first entry. */
  readonly base: LogEnd;
  readonly entries: Entry[];
  /** The store has reported the entries up to here as synced. */
  durableIndex: number;

  constructor(base: LogEnd, entries: Entry[], durableIndex: number) {
    this.base = base;
    this.entries = entries;
    this.durableIndex = durableIndex;
  }

  get end(): LogEnd {
    return this.endAt(this.base.index + this.entries.length) ?? this.base;
  }

  at(index: number): Entry | undefined {
    return this.entries[index - this.base.index - 1];
  }

  endAt(index: number): LogEnd | undefined {
    const entry = this.at(index);
    return entry !== undefined ? endOf(entry) : index === this.base.index ? this.base : undefined;
  }

  has(end: LogEnd): boolean {
    const own = this.endAt(end.index);
    return own?.term === end.term && own.pos === end.pos && own.chainCrc === end.chainCrc;
  }

  /** The entries from `first` to `last`, both inclusive. */
  slice(first: number, last: number): Entry[] {
    return this.entries.slice(first - this.base.index - 1, last - this.base.index);
  }

  /** A copy that ends at `last`. */
  upTo(last: number): ModelLog {
    return new ModelLog(this.base, this.slice(this.base.index + 1, last), Math.min(this.durableIndex, last));
  }

  /** Appends an entry of each size. @returns the new entries. */
  extend(term: number, sizes: readonly number[]): Entry[] {
    const contents = sizes.map((size) => ({
      kind: "data" as const,
      body: new Uint8Array(size).fill(1 + (term % 255)),
      session: 0,
      sequence: 0,
    }));
    const entries = encodeEntries(this.end, term, contents);
    this.entries.push(...entries);
    return entries;
  }
}

/** The logs that a store may hold after a crash. It outlives the store's process. */
export class LogModel {
  log: ModelLog = new ModelLog(emptyLogEnd, [], -1);
  /** Logs whose truncation or replacement may not have reached the disk, latest first. */
  private former: ModelLog[] = [];
  /** The highest term in any log. */
  term = 1;
  /** The term of the last vote that the store has reported as saved. */
  savedTerm = 0;
  /** The store may have removed the entries up to here. */
  trimmedIndex = -1;
  /** The end of the last snapshot that the store has started to write. */
  snapshot: LogEnd = emptyLogEnd;
  /** The records that were corrupted on the disk and are not known to be repaired. */
  corrupted: { readonly first: number; readonly last: number } | undefined;

  /** Switches to a log that the store receives by a truncation at `from`, or by a replacement. */
  switchTo(log: ModelLog, from: number = Number.POSITIVE_INFINITY): void {
    this.former.unshift(this.log);
    for (const former of this.former) former.durableIndex = Math.min(former.durableIndex, from - 1);
    this.log = log;
  }

  /** Replaces the log with the snapshot, unless it has the snapshot's last entry. @returns whether it did. */
  installSnapshot(): boolean {
    const { snapshot } = this;
    if (this.log.has(snapshot)) return false;
    this.switchTo(new ModelLog(snapshot, [], snapshot.index));
    this.trimmedIndex = snapshot.index;
    return true;
  }

  /** Whether a disk whose log ends at `writtenEnd` has the current log's entry at `index`. */
  isWritten(index: number, writtenEnd: LogEnd): boolean {
    const end = this.log.endAt(index);
    if (end === undefined || index > writtenEnd.index) return false;
    return [this.log, ...this.former].some((one) => one.has(end) && one.has(writtenEnd));
  }

  synced(index: number): void {
    const end = this.log.endAt(index);
    this.log.durableIndex = index;
    this.former = this.former.filter((former) => end !== undefined && former.has(end));
    for (const former of this.former) former.durableIndex = index;
  }

  /** Continues with the log that recovery found. @returns false if the store cannot hold that log. */
  recovered(start: LogEnd, end: LogEnd): boolean {
    const log = [this.log, ...this.former].find(
      (one) => one.has(start) && one.has(end) && end.index >= one.durableIndex,
    );
    if (log === undefined || start.index > Math.max(log.base.index, this.trimmedIndex)) return false;
    this.log = new ModelLog(start, log.slice(start.index + 1, end.index), end.index);
    this.former = [];
    this.trimmedIndex = start.index;
    return true;
  }
}
