import type { Task } from "../../../base/task.ts";
import { kibibyte, type Micros, millisecond, second } from "../../../base/units.ts";
import type { Disk } from "../../../io/disk.ts";
import { PeriodicTask, type TaskPorts } from "../../../io/periodic-task.ts";
import { replaceFile } from "../../../io/replace-file.ts";
import { readWholeFile } from "../../../io/small-file.ts";
import { ledgerFiles } from "../identity/directories.ts";
import { type EntryLog, indexRowBytes } from "./entry-log.ts";
import { holding } from "./entry-logs.ts";
import { RecordReader } from "./record-reader.ts";

export interface ScrubLimits {
  /** From the start of one pass to the start of the next. */
  readonly interval: Micros;
  readonly bytesPerSecond: number;
  /** The delay before the first pass, and the interval at which progress is saved. */
  readonly tick: Micros;
}

export interface ScrubberOptions extends ScrubLimits, TaskPorts {
  readonly disk: Disk;
  /** Holds the file with the scrub's progress. */
  readonly directory: string;
  logs(): readonly EntryLog[];
}

/** A small read costs a seek, so it counts as this much. */
const readBytesMin = 16 * kibibyte;
const pauseMin: Micros = 10 * millisecond;

/**
 * Reads all entry logs in the background, so that corruption is found while other bookies still have intact
 * copies. The logs report what it finds.
 *
 * Its file holds the number of the next log, and those of the logs with known corruption, which a restarted
 * bookie checks first. The file is only a hint: without it, the pass starts from the beginning.
 */
export class EntryLogScrubber {
  bytesRead = 0;
  /** Completed since the bookie started. */
  passes = 0;
  private readonly options: ScrubberOptions;
  /** The pass has covered the logs with lower numbers. */
  private next = 0;
  /** Logs that had corruption before the restart, and have not been checked since. */
  private suspects: readonly number[] = [];
  /** When the next pass starts; undefined until the file has been read. */
  private passAt: Micros | undefined;
  private saved = "0";
  private savedAt: Micros = 0;
  /** The time at which the reads so far are within the rate. */
  private paidAt: Micros = 0;
  private readonly task: PeriodicTask;

  constructor(options: ScrubberOptions) {
    this.options = options;
    this.task = new PeriodicTask(options, {
      name: "scrub",
      round: () => this.round(),
      next: () => Math.min(options.tick, options.interval),
    });
    this.task.runWithin(options.tick);
  }

  private *round(): Task<void> {
    const { clock, interval, logs } = this.options;
    if (this.passAt === undefined) {
      yield* this.task.attempt(this.load());
      for (const log of logs().filter(({ number }) => this.suspects.includes(number))) yield* this.scrub(log);
      this.suspects = [];
    }
    if (this.passAt === undefined || clock.monotonic() >= this.passAt) {
      this.passAt = clock.monotonic() + interval;
      yield* this.pass();
    }
    yield* this.save();
  }

  /** Leaves logs that are written meanwhile to the next pass, or a busy bookie would never finish one. */
  private *pass(): Task<void> {
    const remaining = this.options.logs().filter(({ number }) => number >= this.next);
    for (const log of remaining.sort((a, b) => a.number - b.number)) {
      yield* this.scrub(log);
      this.next = log.number + 1;
    }
    this.next = 0;
    this.passes += 1;
  }

  /** Holds the log only while it reads, because a checkpoint waits for the readers of a log that it deletes. */
  private *scrub(log: EntryLog): Task<void> {
    const records = new RecordReader();
    const { task } = this;
    function* step<T>(read: () => Task<T>): Task<T | undefined> {
      return log.isClosed ? undefined : yield* task.attempt(holding([log], read));
    }
    yield* step(() => log.checkFooter());
    yield* this.pay(0);
    for (const ledgerId of [...log.ledgers]) {
      const locations = (yield* step(() => log.locations(ledgerId))) ?? [];
      yield* this.pay(locations.length * indexRowBytes);
      for (const location of locations) {
        if (log.isClosed) return;
        const before = records.bytesRead;
        yield* step(() => records.read(log, ledgerId, location));
        if (records.bytesRead > before) yield* this.pay(records.bytesRead - before);
      }
      if (log.isClosed) return;
    }
  }

  /** Accounts for a read, and pauses as the rate requires. */
  private *pay(bytes: number): Task<void> {
    const { clock, bytesPerSecond, tick } = this.options;
    const now = clock.monotonic();
    const cost = Math.ceil((Math.max(bytes, readBytesMin) * second) / bytesPerSecond);
    this.bytesRead += bytes;
    this.paidAt = Math.max(this.paidAt, now - pauseMin) + cost;
    if (now >= this.savedAt + tick) yield* this.task.attempt(this.save());
    if (this.paidAt > now + pauseMin || this.task.isStopped)
      yield* this.task.sleep(Math.max(0, this.paidAt - clock.monotonic()));
  }

  private *load(): Task<void> {
    const { disk, directory } = this.options;
    const bytes = yield* readWholeFile(disk, `${directory}/${ledgerFiles.scrub}`);
    const text = bytes === undefined ? "" : new TextDecoder().decode(bytes);
    const [next = 0, ...suspects] = text.split(" ").map(Number);
    if (text === "" || ![next, ...suspects].every(Number.isSafeInteger)) return;
    this.saved = text;
    this.next = next;
    this.suspects = suspects;
  }

  private *save(): Task<void> {
    const { clock, disk, directory, logs } = this.options;
    const corrupt = logs().filter((log) => log.hasCorruption || this.suspects.includes(log.number));
    const text = [this.next, ...corrupt.map(({ number }) => number)].join(" ");
    this.savedAt = clock.monotonic();
    if (text === this.saved || this.task.isStopped) return;
    yield* replaceFile(disk, directory, ledgerFiles.scrub, new TextEncoder().encode(text));
    this.saved = text;
  }

  stop(): void {
    this.task.stop();
  }
}
