import { type Done, type Task, wait } from "../../../base/task.ts";
import { mebibyte } from "../../../base/units.ts";
import { DiskFault } from "../../../io/disk.ts";

/** A file system, in bytes. */
export interface Volume {
  /** Equal for directories on the same file system. */
  readonly device: string;
  readonly total: number;
  readonly free: number;
}

/** Measures the file system of a directory. */
export type MeasureVolume = (directory: string, done: Done<Volume>) => void;

/** Used fractions of a file system. */
export interface UsageLimits {
  /** From here on, garbage collection and compaction are forced. */
  readonly warn: number;
  /** A bookie whose directories are all beyond this is read-only... */
  readonly full: number;
  /** ...until one of them is below this. */
  readonly lowWater: number;
}

export const defaultUsageLimits: UsageLimits = { warn: 0.9, full: 0.95, lowWater: 0.95 };

export interface DiskSpaceOptions {
  readonly directories: readonly string[];
  readonly journalDirectory: string;
  readonly memtableBytesMax: number;
  readonly usage: UsageLimits;
  /** Without it, only failed writes reveal a full disk. */
  readonly measure: MeasureVolume | undefined;
}

export type Pressure = "none" | "warn" | "full";

/** Compaction needs as much free space as a log has live entries, so a small disk gets small logs. */
const logsPerVolumeMin = 64;
const logBytesMin = mebibyte;
/** One for compaction, and two for recovery adds and for a journal that grows on the same disk. */
const reservedLogs = 3;
const unmeasured: Volume = { device: "", total: 0, free: Number.MAX_SAFE_INTEGER };

/** The free space of the ledger directories. Decides where a log goes, and when the bookie takes no more entries. */
export class BookieDiskSpace {
  /** No directory can take more entries without using its reserve. */
  isExhausted = false;
  /** The size at which the memtable is flushed, and the limit for a log that compaction merges. */
  logBytesMax: number;
  private readonly options: DiskSpaceOptions;
  private readonly volumes = new Map<string, Volume>();
  /** The bytes that may still be flushed before `isExhausted` changes. */
  private headroom = Number.MAX_SAFE_INTEGER;

  constructor(options: DiskSpaceOptions) {
    this.options = options;
    this.logBytesMax = options.memtableBytesMax;
  }

  get directories(): readonly string[] {
    return this.options.directories;
  }

  /** @returns the fault of a directory that could not be measured, and keeps its last figures. */
  *measure(): Task<DiskFault | undefined> {
    const { measure, directories, journalDirectory, memtableBytesMax } = this.options;
    if (measure === undefined) return undefined;
    let fault: DiskFault | undefined;
    for (const directory of [journalDirectory, ...directories])
      yield* wait<void>((done) =>
        measure(directory, (error, volume) => {
          if (error !== undefined)
            fault ??= new DiskFault("io", `cannot measure ${directory}: ${error.message}`, error);
          // Some network and FUSE file systems report a size of 0.
          if (error === undefined && volume.total > 0) this.volumes.set(directory, volume);
          done(undefined, undefined);
        }),
      );
    const totals = directories.map(
      (directory) => this.volumes.get(directory)?.total ?? Number.MAX_SAFE_INTEGER,
    );
    const share = Math.floor(Math.min(...totals) / logsPerVolumeMin);
    this.logBytesMax = Math.min(memtableBytesMax, Math.max(logBytesMin, share));
    this.updateHeadroom();
    return fault;
  }

  volumeOf(directory: string): Volume {
    return this.volumes.get(directory) ?? unmeasured;
  }

  /** The sum over the ledger directories, counting each file system once. */
  get capacity(): { readonly total: number; readonly free: number } {
    const measured = this.directories.flatMap((directory) => this.volumes.get(directory) ?? []);
    const sum = { total: 0, free: 0 };
    for (const { total, free } of new Map(measured.map((volume) => [volume.device, volume])).values()) {
      sum.total += total;
      sum.free += free;
    }
    return sum;
  }

  get freeBytesMax(): number {
    return Math.max(...this.directories.map((directory) => this.volumeOf(directory).free));
  }

  get sharesJournalDisk(): boolean {
    const { device } = this.volumes.get(this.options.journalDirectory) ?? {};
    return this.directories.some((directory) => this.volumeOf(directory).device === device);
  }

  /** The directories for a new log, best first: those in which it fits, by their space beyond the reserve. */
  placesFor(bytes: number): readonly string[] {
    const misses = (directory: string): number => Number(this.volumeOf(directory).free < bytes);
    return this.directories.toSorted(
      (a, b) => misses(a) - misses(b) || this.headroomOf(b) - this.headroomOf(a),
    );
  }

  /** Accounts for a new log until the next measurement. */
  wrote(directory: string, bytes: number): void {
    const volume = this.volumes.get(directory);
    if (volume !== undefined)
      this.volumes.set(directory, { ...volume, free: Math.max(0, volume.free - bytes) });
    this.updateHeadroom();
  }

  pressureOf(directory: string): Pressure {
    if (this.isExhausted || this.headroomOf(directory) < 0) return "full";
    const { total, free } = this.volumeOf(directory);
    return free < total * (1 - this.options.usage.warn) ? "warn" : "none";
  }

  /** @param pendingBytes entries that have yet to be flushed. @returns whether `isExhausted` has changed. */
  update(pendingBytes: number): boolean {
    if (this.isExhausted === pendingBytes > this.headroom) return false;
    this.isExhausted = !this.isExhausted;
    this.updateHeadroom();
    return true;
  }

  private updateHeadroom(): void {
    this.headroom = Math.max(...this.directories.map((directory) => this.headroomOf(directory)));
  }

  private headroomOf(directory: string): number {
    const { total, free } = this.volumeOf(directory);
    const { full, lowWater } = this.options.usage;
    const reserve = Math.max(total * (1 - full), reservedLogs * this.logBytesMax);
    // Resume only with a margin, or the bookie would change its mode with every entry.
    return (
      free - (this.isExhausted ? Math.max(total * (1 - lowWater), reserve + this.logBytesMax / 2) : reserve)
    );
  }
}
