import { type Task, wait } from "../../../base/task.ts";
import { type Disk, type DiskFile, type DiskLock, removeFile } from "../../../io/disk.ts";
import type { Random } from "../../../io/random.ts";
import { replaceFile } from "../../../io/replace-file.ts";
import { identityName } from "../../../storage/format/identity.ts";
import { unfinishedNumber } from "../../../storage/format/segment.ts";
import type { StoreLimits } from "../../../storage/options.ts";
import {
  type BookieDirectories,
  bindJournal,
  isJournalData,
  ledgerFiles,
  namesIn,
  refusal,
  replaceDiskRemedy,
} from "../identity/directories.ts";
import { ExtraDirectories } from "../identity/extra-directories.ts";
import { readWatermark, WatermarkFile } from "../identity/watermark.ts";
import { defaultBookieLimits } from "../limits.ts";
import { checkpointName, encodeCheckpoint, readCheckpoint } from "../store/checkpoint.ts";
import { BookieDiskSpace, defaultUsageLimits, type MeasureVolume } from "../store/disk-space.ts";
import { entryLogName } from "../store/entry-log.ts";
import { addMemtable, type EntryLogWriter, writeFile } from "../store/entry-log-writer.ts";
import { Journal } from "../store/journal.ts";
import { hasLostKey } from "../store/ledger-state.ts";
import { Inventory, isCorruption, type Problem, type Progress } from "./inventory.ts";
import { readCorrupt } from "./read-corrupt.ts";
import { scanEntryLog } from "./scan-entry-log.ts";

export interface SalvagePorts {
  readonly disk: Disk;
  readonly random: Random;
  readonly measure?: MeasureVolume | undefined;
}

export interface SalvageOptions extends BookieDirectories {
  readonly journal: StoreLimits;
  /** Without it, nothing is changed. */
  readonly force: boolean;
  readonly progress?: Progress;
}

export interface SalvageReport {
  /** If there are none, nothing was changed. */
  readonly problems: readonly Problem[];
  readonly ledgers: number;
  /** Readable entries. */
  readonly entries: number;
  readonly ledgersWithoutKey: number;
  /** Ledgers that are known to have lost their last entries. */
  readonly shortenedLedgers: readonly bigint[];
  /** The paths on the disk under which corrupt files were kept. */
  readonly setAside: readonly string[];
}

const asidePattern = /^salvaged-(\d+)-/;
const empty = new Uint8Array(0);

/**
 * Rebuilds a stopped bookie's directories from what is readable. The bookie may have lost entries and fences, so
 * its next start rejoins the cluster as after a disk replacement.
 * @throws LogError wrong-directory, wrong-version; DiskFault, with the code `locked` while the bookie runs.
 */
export function* salvage(ports: SalvagePorts, options: SalvageOptions): Task<SalvageReport> {
  const { disk } = ports;
  const { ledgerDirectory, ledgerName, force, progress = () => undefined } = options;
  if (!(yield* namesIn(disk, ledgerDirectory)).includes(ledgerFiles.cookie))
    throw refusal(
      `${ledgerName} has no file "${ledgerFiles.cookie}", so it is not known to be this bookie's`,
      `Mount its volume, or restore that file from the bookie's znode under "cookies". ${replaceDiskRemedy}`,
    );
  const lock = yield* wait<DiskLock>((done) => disk.lock(ledgerDirectory, done));
  const extras = new ExtraDirectories(ports, options);
  try {
    const inventory = new Inventory(disk, options);
    yield* inventory.take(progress);
    const { problems, ledgers, entries, shortened } = inventory;
    if (force && problems.length === 0) yield* tryJournal(ports, options, inventory);
    const rebuild = new Rebuild(ports, options, inventory);
    if (force && problems.length > 0) yield* rebuild.run(extras);
    return {
      problems,
      ledgers: ledgers.size,
      entries,
      ledgersWithoutKey: [...ledgers.values()].filter(hasLostKey).length,
      shortenedLedgers: shortened,
      setAside: rebuild.setAside,
    };
  } finally {
    yield* extras.close();
    yield* wait<void>((done) => lock.release(done));
  }
}

/** Recovers the journal as a start does, which is the only complete check of it, and may truncate a torn tail. */
function* tryJournal(ports: SalvagePorts, options: SalvageOptions, inventory: Inventory): Task<void> {
  try {
    yield* openAndClose(
      ports,
      options,
      (yield* readCheckpoint(ports.disk, options.ledgerDirectory))?.mark ?? -1,
    );
  } catch (error) {
    if (!isCorruption(error)) throw error;
    inventory.problems.push({ where: options.journalName, what: error.message });
    inventory.isJournalIntact = false;
  }
}

function* openAndClose(ports: SalvagePorts, options: SalvageOptions, mark: number): Task<void> {
  const ignore = (): void => undefined;
  const config = { ...options.journal, directory: options.journalDirectory, mark };
  const events = { failed: ignore, spaceChanged: ignore };
  const journal = yield* wait<Journal>((done) => Journal.open(ports, config, events, ignore, done));
  yield* wait<void>((done) => journal.close(() => done(undefined, undefined)));
}

/**
 * The changes of a salvage. Nothing is removed before a checkpoint lists its replacement, and the bookie does not
 * start until the last step. So after a crash, another salvage finds everything that this one did.
 */
class Rebuild {
  readonly setAside: string[] = [];
  private readonly ports: SalvagePorts;
  private readonly disk: Disk;
  private readonly options: SalvageOptions;
  private readonly inventory: Inventory;
  private readonly space: BookieDiskSpace;

  constructor(ports: SalvagePorts, options: SalvageOptions, inventory: Inventory) {
    this.ports = ports;
    this.disk = ports.disk;
    this.options = options;
    this.inventory = inventory;
    const { ledgerDirectory, journalDirectory, extraDirectories = [] } = options;
    this.space = new BookieDiskSpace({
      directories: [ledgerDirectory, ...extraDirectories.map(({ directory }) => directory)],
      journalDirectory,
      memtableBytesMax: defaultBookieLimits.memtableBytesMax,
      usage: defaultUsageLimits,
      measure: ports.measure,
    });
  }

  *run(extras: ExtraDirectories): Task<void> {
    const { disk, options, inventory } = this;
    const { ledgerDirectory: directory } = options;
    yield* replaceFile(disk, directory, ledgerFiles.salvaging, empty);
    yield* replaceFile(disk, directory, ledgerFiles.returning, empty);
    yield* extras.open(inventory.survey);
    const numbers = yield* this.writeLogs();
    if (inventory.isCheckpointCorrupt) yield* this.moveAside(directory, [checkpointName]);
    const { ledgers } = inventory;
    yield* replaceFile(
      disk,
      directory,
      checkpointName,
      encodeCheckpoint(-1, numbers, ledgers.values(), ledgers.size),
    );
    for (const log of inventory.logs)
      if (!log.isIntact) yield* this.moveAside(log.directory, [entryLogName(log.number)]);
    yield* this.resetWatermark();
    yield* this.replaceJournal();
    yield* this.remove(directory, [ledgerFiles.salvaging]);
  }

  /** @returns the numbers of all logs, oldest first. */
  private *writeLogs(): Task<readonly number[]> {
    const { logs, memtable } = this.inventory;
    const numbers: number[] = [];
    for (const { number, directory, isIntact } of logs) {
      if (isIntact) {
        yield* this.syncLog(directory, number);
        numbers.push(number);
        continue;
      }
      const bytes = yield* readCorrupt(this.disk, `${directory}/${entryLogName(number)}`);
      const entries = scanEntryLog(bytes);
      // A misdirected write can leave an intact record out of order.
      const sorted = entries.toSorted((a, b) => Number(a.ledgerId - b.ledgerId) || a.entryId - b.entryId);
      function* fill(writer: EntryLogWriter): Task<void> {
        for (const { ledgerId, entryId, entry, checksum } of sorted)
          yield* writer.add(ledgerId, entryId, entry, checksum);
      }
      if (sorted.length > 0) numbers.push(yield* this.writeLog(bytes.length, fill));
    }
    if (!memtable.isEmpty)
      numbers.push(yield* this.writeLog(memtable.bytes, (writer) => addMemtable(writer, memtable)));
    return numbers;
  }

  /** A killed process may have written a complete log without syncing it. */
  private *syncLog(directory: string, number: number): Task<void> {
    const path = `${directory}/${entryLogName(number)}`;
    const file = yield* wait<DiskFile>((done) => this.disk.open(path, "existing", done));
    try {
      yield* wait<void>((done) => file.sync(done));
    } finally {
      yield* wait<void>((done) => file.close(() => done(undefined, undefined)));
    }
    yield* wait<void>((done) => this.disk.syncDirectory(directory, done));
  }

  private *writeLog(bytes: number, fill: (writer: EntryLogWriter) => Task<void>): Task<number> {
    yield* this.space.measure();
    const number = this.inventory.nextNumber++;
    const path = `${this.space.placesFor(bytes)[0]}/${entryLogName(number)}`;
    try {
      const { file } = yield* writeFile(this.disk, path, fill);
      yield* wait<void>((done) => file.close(done));
    } catch (error) {
      yield* removeFile(this.disk, path);
      throw error;
    }
    return number;
  }

  /** The rejoin creates a new cookie, and the journal is new. The orphans that an operator chose to keep stay. */
  private *resetWatermark(): Task<void> {
    const { ledgerDirectory } = this.options;
    const saved = yield* readWatermark(this.disk, ledgerDirectory);
    if (saved === undefined) return;
    const file = new WatermarkFile(this.disk, ledgerDirectory);
    yield* file.replace({ ...saved.mark, version: 0, journalIndex: -1 }, saved.kept);
    yield* file.close();
  }

  private *replaceJournal(): Task<void> {
    const { disk, options } = this;
    const { journalDirectory, ledgerDirectory } = options;
    yield* wait<void>((done) => disk.makeDirectory(journalDirectory, done));
    yield* this.remove(ledgerDirectory, [ledgerFiles.journalId]);
    const names = yield* namesIn(disk, journalDirectory);
    const used = names.filter((name) => name === identityName || isJournalData(name));
    yield* this.remove(
      journalDirectory,
      names.filter((name) => unfinishedNumber(name) !== undefined),
    );
    if (this.inventory.isJournalIntact) yield* this.remove(journalDirectory, used);
    else yield* this.moveAside(journalDirectory, used);
    yield* openAndClose(this.ports, options, -1);
    yield* bindJournal(disk, options);
  }

  private *remove(directory: string, names: readonly string[]): Task<void> {
    for (const name of names) yield* removeFile(this.disk, `${directory}/${name}`);
    yield* wait<void>((done) => this.disk.syncDirectory(directory, done));
  }

  private *moveAside(directory: string, names: readonly string[]): Task<void> {
    const { disk } = this;
    const earlier = (yield* namesIn(disk, directory)).map((name) =>
      Number(asidePattern.exec(name)?.[1] ?? 0),
    );
    const number = 1 + earlier.reduce((highest, one) => Math.max(highest, one), 0);
    for (const name of names) {
      const path = `${directory}/salvaged-${number}-${name}`;
      yield* wait<void>((done) => disk.rename(`${directory}/${name}`, path, done));
      this.setAside.push(path);
    }
    yield* wait<void>((done) => disk.syncDirectory(directory, done));
  }
}
