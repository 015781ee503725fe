import { bodyOf, type Entry } from "../../../base/entry.ts";
import { LogError } from "../../../base/errors.ts";
import type { Task } from "../../../base/task.ts";
import type { Disk } from "../../../io/disk.ts";
import { entryHeadOf } from "../../protocol/entry.ts";
import { type BookieDirectories, ledgerFiles, namesIn } from "../identity/directories.ts";
import { type DirectorySurvey, surveyDirectories } from "../identity/extra-directories.ts";
import { readWatermark } from "../identity/watermark.ts";
import { type Checkpoint, checkpointName, decodeCheckpoint } from "../store/checkpoint.ts";
import { EntryLog, entryLogName, readTable, unlessUnreadable } from "../store/entry-log.ts";
import { findEntryLogs } from "../store/entry-logs.ts";
import { PartJoiner } from "../store/entry-parts.ts";
import { decodeRecord } from "../store/journal.ts";
import { type LedgerState, lostKey, noteKey, noteLac } from "../store/ledger-state.ts";
import { Memtable } from "../store/memtable.ts";
import { readCorrupt, withFile } from "./read-corrupt.ts";
import { scanEntryLog } from "./scan-entry-log.ts";
import { scanJournal } from "./scan-journal.ts";

export interface Problem {
  /** A file or a directory. */
  readonly where: string;
  readonly what: string;
}

export interface FoundLog {
  readonly number: number;
  readonly directory: string;
  /** Its footer, table and indexes match their checksums. */
  readonly isIntact: boolean;
}

export type Progress = (logsChecked: number, logs: number) => void;

/** What can still be read in a bookie's directories, and what is wrong with them. Taking it changes nothing. */
export class Inventory {
  readonly problems: Problem[] = [];
  readonly ledgers: Map<bigint, LedgerState> = new Map();
  /** Oldest first. */
  readonly logs: FoundLog[] = [];
  /** The entries in the journal. */
  readonly memtable: Memtable = new Memtable();
  /** Readable entries. One that is in several logs counts more than once. */
  entries = 0;
  /** The ledgers whose last entry, according to the checkpoint, was not found. */
  readonly shortened: bigint[] = [];
  isJournalIntact = true;
  isCheckpointCorrupt = false;
  survey: DirectorySurvey = { ids: new Map(), missing: [] };
  /** Above the number of every log that exists or is listed. */
  nextNumber = 0;
  private readonly disk: Disk;
  private readonly config: BookieDirectories;

  constructor(disk: Disk, config: BookieDirectories) {
    this.disk = disk;
    this.config = config;
  }

  /** @throws LogError wrong-directory, wrong-version. */
  *take(progress: Progress): Task<void> {
    const { disk, config } = this;
    const names = yield* namesIn(disk, config.ledgerDirectory);
    if (names.includes(ledgerFiles.salvaging))
      this.note(config.ledgerName, "an earlier salvage was interrupted");
    this.survey = yield* surveyDirectories(disk, config);
    for (const name of this.survey.missing)
      this.note(name, "the directory is missing, with all of its entry logs");
    const checkpoint = names.includes(checkpointName) ? yield* this.readCheckpoint() : undefined;
    const lastEntryIds = new Map(checkpoint?.ledgers.map(({ id, lastEntryId }) => [id, lastEntryId]));
    for (const ledger of checkpoint?.ledgers ?? [])
      this.ledgers.set(ledger.id, { ...ledger, lastEntryId: -1 });
    yield* this.readJournal(checkpoint);
    yield* this.readLogs(checkpoint, progress);
    for (const [id, last] of lastEntryIds) if (this.ledgerOf(id).lastEntryId < last) this.shortened.push(id);
  }

  private note(where: string, what: string): void {
    this.problems.push({ where, what });
  }

  private ledgerOf(id: bigint): LedgerState {
    return noteKey(this.ledgers, id, lostKey);
  }

  private found(ledgerId: bigint, lastEntryId: number, count: number): void {
    const ledger = this.ledgerOf(ledgerId);
    ledger.lastEntryId = Math.max(ledger.lastEntryId, lastEntryId);
    this.entries += count;
  }

  private *readCheckpoint(): Task<Checkpoint | undefined> {
    const { ledgerDirectory, ledgerName } = this.config;
    try {
      return decodeCheckpoint(yield* readCorrupt(this.disk, `${ledgerDirectory}/${checkpointName}`));
    } catch (error) {
      if (!isCorruption(error)) throw error;
      this.isCheckpointCorrupt = true;
      this.note(
        `${ledgerName}/${checkpointName}`,
        "it is corrupt; the master keys and fences in it are lost",
      );
      return undefined;
    }
  }

  private *readJournal(checkpoint: Checkpoint | undefined): Task<void> {
    const { disk, config } = this;
    const mark = checkpoint?.mark ?? -1;
    const { records, synced, trimmed, problems } = yield* scanJournal(disk, config, mark);
    if (trimmed > mark && !this.isCheckpointCorrupt) {
      const state = checkpoint === undefined ? "missing" : "older than the journal";
      this.note(`${config.ledgerName}/${checkpointName}`, `it is ${state}; master keys and fences are lost`);
    }
    const { journalIndex = -1 } = (yield* readWatermark(disk, config.ledgerDirectory))?.mark ?? {};
    const [after, last] = [Math.max(mark, trimmed), Math.max(synced, journalIndex)];
    const lost = last - after - records.filter(({ index }) => index > after && index <= last).length;
    const all = lost > 0 ? [...problems, `${lost} of its ${last - after} records cannot be read`] : problems;
    for (const what of all) this.note(config.journalName, what);
    this.isJournalIntact = all.length === 0;
    let joiner = new PartJoiner();
    for (const [at, written] of records.entries()) {
      // Parts on both sides of a gap may belong to different entries.
      if (records[at - 1]?.index !== written.index - 1) joiner = new PartJoiner();
      this.replay(written, joiner);
    }
  }

  private replay(written: Entry, joiner: PartJoiner): void {
    const record = decodeRecord(written);
    if (record.kind === "ledger") noteKey(this.ledgers, record.ledgerId, record.masterKey);
    else if (record.kind === "fence") this.ledgerOf(record.ledgerId).fenced = true;
    else if (record.kind === "lac") noteLac(this.ledgerOf(record.ledgerId), record.lac, record.packet);
    else if (record.kind === "entry") this.addEntry(written);
    else
      try {
        const joined = joiner.add(record, written);
        if (joined !== undefined) this.addEntry(joined);
      } catch (error) {
        if (!isCorruption(error)) throw error;
      }
  }

  private addEntry(record: Entry): void {
    const head = entryHeadOf(bodyOf(record));
    if (head === undefined) return;
    this.memtable.add(head.ledgerId, head.entryId, record);
    this.found(head.ledgerId, head.entryId, 1);
    const ledger = this.ledgerOf(head.ledgerId);
    ledger.lac = Math.max(ledger.lac, head.lastAddConfirmed);
  }

  /** Keeps the logs that the checkpoint does not list, because they may have the only copy of an entry. */
  private *readLogs(checkpoint: Checkpoint | undefined, progress: Progress): Task<void> {
    const { ledgerDirectory, ledgerName } = this.config;
    const extras = [...this.survey.ids.keys()];
    const present = yield* findEntryLogs(this.disk, [ledgerDirectory, ...extras.map((one) => one.directory)]);
    const listed = new Set(checkpoint?.entryLogs);
    const numbers = [
      ...[...present.keys()].filter((one) => !listed.has(one)).sort((a, b) => a - b),
      ...listed,
    ];
    for (const [at, number] of numbers.entries()) {
      progress(at, numbers.length);
      this.nextNumber = Math.max(this.nextNumber, number + 1);
      const directory = present.get(number);
      if (directory === undefined) {
        this.note(entryLogName(number), "the entry log is missing, with all of its entries");
        continue;
      }
      const path = `${directory}/${entryLogName(number)}`;
      const isIntact = yield* this.readIndexes(number, directory);
      this.logs.push({ number, directory, isIntact });
      if (isIntact) continue;
      const entries = scanEntryLog(yield* readCorrupt(this.disk, path));
      for (const { ledgerId, entryId } of entries)
        this.found(ledgerId, entryId, this.memtable.get(ledgerId, entryId) === undefined ? 1 : 0);
      // A crash leaves a partial log that no checkpoint lists. That alone is no reason for a salvage.
      if (!listed.has(number) && this.problems.length === 0) continue;
      const name = extras.find((one) => one.directory === directory)?.name ?? ledgerName;
      this.note(
        `${name}/${entryLogName(number)}`,
        `its footer or an index is corrupt; ${entries.length} entries are readable`,
      );
    }
  }

  /** @returns false, and counts nothing, if the log must be rebuilt. Corrupt records are left to the scrub. */
  private *readIndexes(number: number, directory: string): Task<boolean> {
    const home = { directory, report: () => ({ isResolved: false }) };
    const { memtable } = this;
    const parts = yield* withFile(this.disk, `${directory}/${entryLogName(number)}`, function* (file) {
      try {
        const table = yield* unlessUnreadable(readTable(number, file));
        if (table === undefined) return undefined;
        const log = new EntryLog(number, table, home);
        const counted: { ledgerId: bigint; last: number; count: number }[] = [];
        for (const [ledgerId, { last }] of table.parts) {
          const locations = yield* log.locations(ledgerId);
          if (locations === undefined) return undefined;
          // Without a checkpoint, the journal repeats entries that were flushed.
          const { length: count } = locations.filter(
            ({ entryId }) => memtable.get(ledgerId, entryId) === undefined,
          );
          counted.push({ ledgerId, last, count });
        }
        return counted;
      } catch (error) {
        if (isCorruption(error)) return undefined;
        throw error;
      }
    });
    for (const { ledgerId, last, count } of parts ?? []) this.found(ledgerId, last, count);
    return parts !== undefined;
  }
}

export function isCorruption(error: unknown): error is LogError {
  return error instanceof LogError && error.code === "damaged";
}
