import { assert } from "../../../base/assert.ts";
import { bodyOf, type Entry } from "../../../base/entry.ts";
import { type Done, runTask, type Task, wait } from "../../../base/task.ts";
import { isFull } from "../../../io/disk.ts";
import { rethrowBug } from "../../../io/faults.ts";
import type { TaskPorts } from "../../../io/periodic-task.ts";
import type { StoreLimits } from "../../../storage/options.ts";
import { checkMark } from "../../invariants.ts";
import { type EntryHead, entryHeadOf } from "../../protocol/entry.ts";
import type { ExtraDirectory } from "../identity/extra-directories.ts";
import type { BookieLimits } from "../limits.ts";
import { CheckpointFile, encodeCheckpoint, readCheckpoint } from "./checkpoint.ts";
import type { CorruptLedgers } from "./corrupt-ledgers.ts";
import { BookieDiskSpace, defaultUsageLimits, type MeasureVolume, type UsageLimits } from "./disk-space.ts";
import type { EntryLog } from "./entry-log.ts";
import { EntryLogs, type Flush, type LogsChange } from "./entry-logs.ts";
import { type CorruptData, Findings } from "./findings.ts";
import { Journal, type JournalPorts, type JournalRecord } from "./journal.ts";
import { type LedgerState, noteKey, noteLac } from "./ledger-state.ts";
import { Memtable } from "./memtable.ts";
import { Reclaimer } from "./reclaimer.ts";
import { WritePace } from "./write-pace.ts";

export interface EntryStoreOptions {
  readonly journalDirectory: string;
  readonly ledgerDirectory: string;
  readonly extraDirectories?: readonly ExtraDirectory[] | undefined;
  readonly usage?: UsageLimits | undefined;
  readonly journal: StoreLimits;
  readonly limits: BookieLimits;
}

export interface EntryStoreEvents {
  failed(error: Error): void;
  spaceChanged(): void;
  truncated?(bytes: number): void;
  ledgerAdded?(id: bigint): void;
  corruptionFound?(data: CorruptData): void;
}

interface Ports extends Omit<JournalPorts, "clock">, TaskPorts {
  readonly measure?: MeasureVolume | undefined;
}

/**
 * A bookie's storage. Ledger state is kept in memory. Entries go to the journal and the memtable first, and
 * to entry logs later. Callers must wait for the journal to sync before they acknowledge a write.
 */
export class EntryStore {
  /**
   * It includes changes that the journal has not synced yet, so that a fence rejects adds at once. A fence is removed
   * only with its ledger.
   */
  readonly ledgers: Map<bigint, LedgerState>;
  readonly corrupt: CorruptLedgers;
  private readonly findings: Findings;
  readonly space: BookieDiskSpace;
  private readonly reclaimer: Reclaimer;
  private readonly checkpointFile: CheckpointFile;
  private readonly options: EntryStoreOptions;
  private readonly events: EntryStoreEvents;
  private readonly logs: EntryLogs;
  private openedJournal: Journal | undefined;
  /**
   * The entries of the journal after `mark` are here or in `frozen`, unless their ledger was deleted. A read
   * looks here first, then in `frozen`, then in the entry logs, so it finds the newest copy.
   */
  private active = new Memtable();
  /**
   * The memtable that is being flushed to an entry log; set exactly while a checkpoint runs. If that fails,
   * its entries return to `active`.
   */
  private frozen: Memtable | undefined;
  /**
   * The last journal record that the checkpoint on disk covers. It never decreases, and never passes the
   * journal's durable index. The journal is trimmed only up to it, so the two together always have every
   * acknowledged write.
   */
  private mark: number;
  /** Journal position of the first record after the mark. */
  private markPosition: number | undefined;
  /** It is final. No checkpoint starts afterwards, so the journal keeps its records. */
  private failure: Error | undefined;
  /** The last checkpoint ran out of disk space. */
  isFull = false;
  private readonly onIdle: (() => void)[] = [];

  private constructor(
    ports: TaskPorts,
    options: EntryStoreOptions,
    events: EntryStoreEvents,
    { mark, ledgers, logs, findings, space, checkpointFile }: Recovered,
  ) {
    this.space = space;
    this.checkpointFile = checkpointFile;
    this.reclaimer = new Reclaimer(ports, this, logs, () => {
      space.update(this.memoryBytes);
      events.spaceChanged();
    });
    this.options = options;
    this.events = events;
    this.ledgers = ledgers;
    this.logs = logs;
    this.findings = findings;
    this.corrupt = findings.ledgers;
    this.mark = mark;
  }

  /** Opens or creates the directories, and recovers their content. */
  static open(
    ports: Ports,
    options: EntryStoreOptions,
    events: EntryStoreEvents,
    done: Done<EntryStore>,
  ): void {
    runTask(EntryStore.recover(ports, options, events), (error, store) => done(error, store as EntryStore));
  }

  private static *recover(
    ports: Ports,
    options: EntryStoreOptions,
    events: EntryStoreEvents,
  ): Task<EntryStore> {
    const { disk } = ports;
    const { ledgerDirectory, journalDirectory } = options;
    yield* wait<void>((done) => disk.makeDirectory(ledgerDirectory, done));
    // A killed process may have renamed its checkpoint without a sync, and the logs that it omits are deleted below.
    yield* wait<void>((done) => disk.syncDirectory(ledgerDirectory, done));
    const checkpoint = yield* readCheckpoint(disk, ledgerDirectory);
    const ledgers = new Map(checkpoint?.ledgers.map((ledger) => [ledger.id, ledger]));
    const { memtableBytesMax, readCacheBytesMax } = options.limits;
    const { extraDirectories = [], usage = defaultUsageLimits } = options;
    const directories = [ledgerDirectory, ...extraDirectories.map(({ directory }) => directory)];
    const space = new BookieDiskSpace({
      directories,
      journalDirectory,
      memtableBytesMax,
      usage,
      measure: ports.measure,
    });
    const findings = new Findings((data) => events.corruptionFound?.(data));
    const createPace = (): WritePace => new WritePace(ports.clock, () => store.journal.position);
    const logsOptions = { space, readCacheBytesMax, ledgers, findings, createPace };
    const logs = yield* EntryLogs.open(disk, logsOptions, checkpoint?.entryLogs ?? []);
    const checkpointFile = new CheckpointFile(disk, ledgerDirectory, checkpoint?.bytes);
    const store = new EntryStore(ports, options, events, {
      mark: checkpoint?.mark ?? -1,
      ledgers,
      logs,
      findings,
      space,
      checkpointFile,
    });
    const journalEvents = {
      failed: (error: Error): void => store.fail(error),
      spaceChanged: (): void => events.spaceChanged(),
      truncated: (bytes: number): void => events.truncated?.(bytes),
    };
    const journal = { directory: journalDirectory, mark: store.mark, ...options.journal };
    const replay = (record: JournalRecord, written: Entry): void => store.replay(record, written);
    store.openedJournal = yield* wait<Journal>((done) =>
      Journal.open(ports, journal, journalEvents, replay, done),
    );
    store.markPosition ??= store.journal.position;
    yield* logs.removeOrphans();
    yield* space.measure();
    space.update(store.memoryBytes);
    return store;
  }

  get journal(): Journal {
    assert(this.openedJournal !== undefined, "a store is used only after its journal is open");
    return this.openedJournal;
  }

  private replay(record: JournalRecord, written: Entry): void {
    this.markPosition ??= written.pos;
    if (record.kind === "entry") {
      const head = headOf(record.entry);
      const ledger = this.ledgers.get(head.ledgerId);
      // Skip the entry if its ledger was deleted and a later checkpoint has dropped it.
      if (ledger !== undefined) this.cacheEntry(ledger, head, written);
      return;
    }
    const { ledgerId } = record;
    if (record.kind === "ledger") noteKey(this.ledgers, ledgerId, record.masterKey);
    const ledger = this.ledgers.get(ledgerId);
    if (ledger === undefined) return;
    if (record.kind === "fence") ledger.fenced = true;
    if (record.kind === "lac") noteLac(ledger, record.lac, record.packet);
  }

  // ---- Writes: each returns the journal index that must be synced before the write is acknowledged

  /** Also restores a master key that was lost. */
  create(id: bigint, masterKey: Uint8Array): LedgerState {
    const ledger = noteKey(this.ledgers, id, masterKey);
    this.journal.append({ kind: "ledger", ledgerId: id, masterKey: ledger.masterKey });
    this.events.ledgerAdded?.(id);
    return ledger;
  }

  add(ledger: LedgerState, entry: Uint8Array): number {
    const record = this.journal.append({ kind: "entry", entry });
    // The memtable shares the journal's buffers, which hold little else, instead of copying the entry.
    this.cacheEntry(ledger, headOf(entry), record);
    if (this.space.update(this.memoryBytes)) this.events.spaceChanged();
    this.checkpointIfFull();
    return record.index;
  }

  fence(ledger: LedgerState): number {
    ledger.fenced = true;
    ledger.fenceIndex = this.journal.append({ kind: "fence", ledgerId: ledger.id }).index;
    return ledger.fenceIndex;
  }

  writeLac(ledger: LedgerState, lac: number, packet: Uint8Array): number {
    const copy = packet.slice();
    noteLac(ledger, lac, copy);
    return this.journal.append({ kind: "lac", ledgerId: ledger.id, lac, packet: copy }).index;
  }

  private cacheEntry(ledger: LedgerState, head: EntryHead, record: Entry): void {
    this.active.add(ledger.id, head.entryId, record);
    ledger.lastEntryId = Math.max(ledger.lastEntryId, head.entryId);
    ledger.lac = Math.max(ledger.lac, head.lastAddConfirmed);
  }

  /** Drops a ledger whose metadata was deleted. */
  forget(id: bigint): void {
    this.ledgers.delete(id);
    this.active.forget(id);
    this.logs.forget(id);
    this.findings.forget(id);
  }

  /** Bytes of entries in memory. */
  get memoryBytes(): number {
    return this.active.bytes + (this.frozen?.bytes ?? 0);
  }

  get flush(): Flush | undefined {
    return this.logs.flush;
  }

  /** Bytes in entry logs. */
  get logBytes(): { readonly bytes: number; readonly liveBytes: number } {
    return this.logs.size;
  }

  get entryLogs(): readonly EntryLog[] {
    return this.logs.all;
  }

  // ---- Reads

  /** Passes undefined to `done` if there is no such entry. An entry is returned only once it is durable. */
  read(ledgerId: bigint, entryId: number, done: Done<Uint8Array | undefined>): void {
    const stored = this.active.get(ledgerId, entryId) ?? this.frozen?.get(ledgerId, entryId);
    if (stored !== undefined)
      return this.journal.whenDurable(stored.index, (error) =>
        done(error, error ? undefined : bodyOf(stored)),
      );
    const { resolutions } = this.findings;
    runTask(this.logs.read(ledgerId, entryId), (error, entry) => {
      // A repair may have added the entry to the memtable, and dropped its corrupt copy, during this read.
      const isOutdated =
        error === undefined && entry === undefined && resolutions !== this.findings.resolutions;
      if (isOutdated) this.read(ledgerId, entryId, done);
      else done(error, entry);
    });
  }

  /** Ids of a ledger's durable entries, in order, except those that are known to be corrupt. */
  entryIds(ledgerId: bigint, done: Done<readonly number[]>): void {
    // Read the memtables now, because a checkpoint may flush them while we wait.
    const ids = new Set(
      [this.active, this.frozen].flatMap((table) => [...(table?.entryIds(ledgerId) ?? [])]),
    );
    this.journal.whenDurable(this.journal.lastIndex, (failure) => {
      if (failure !== undefined) return done(failure, []);
      runTask(this.logs.entryIds(ledgerId), (error, logged = new Set()) => {
        for (const id of logged) ids.add(id);
        done(
          error,
          [...ids].sort((a, b) => a - b),
        );
      });
    });
  }

  // ---- Checkpoints

  private checkpointIfFull(): void {
    // On a full disk, leave the retry to the timer instead of retrying for every entry.
    if (!this.isFull && this.active.bytes > this.space.logBytesMax) this.checkpoint();
  }

  /** Call periodically. A small memtable is not flushed, because every flush creates a file. */
  checkpointIfDue(): void {
    const grown = this.journal.position - (this.markPosition ?? 0);
    const isLarge = grown >= this.space.logBytesMax / 4;
    if (isLarge || this.isFull || this.logs.hasChange) this.checkpoint();
    this.reclaimer.compact();
  }

  /** Whether the bookie should take no more entries, apart from recovery adds. */
  get isOutOfSpace(): boolean {
    const isJournalFull = this.journal.availableBytes < 2 * this.options.limits.entryBytesMax;
    return this.isFull || this.space.isExhausted || isJournalFull;
  }

  /** Whether deleted ledgers should be collected and compacted without delay. */
  get isShortOfSpace(): boolean {
    return (
      this.isOutOfSpace ||
      this.space.directories.some((directory) => this.space.pressureOf(directory) !== "none")
    );
  }

  /** Call periodically. Measures the disks, and frees space if they are short of it. */
  checkSpace(): void {
    this.reclaimer.check();
  }

  /** A flush uses space and compaction frees it, so compaction goes first when there is not enough for both. */
  private get mayFlush(): boolean {
    if (this.logs.hasChange && this.isOutOfSpace) return false;
    const spareBytes = this.space.freeBytesMax - this.active.bytes;
    return (
      this.active.isEmpty ||
      spareBytes >= this.space.logBytesMax ||
      (spareBytes >= 0 && !this.logs.hasGarbage)
    );
  }

  /** Freezes the memtable. */
  private prepareFlush(change: LogsChange): PendingCheckpoint {
    const { lastIndex: mark, position } = this.journal;
    const frozen = this.active;
    this.active = new Memtable();
    const number = frozen.isEmpty ? undefined : this.logs.newNumber();
    const kept = change.logs.map((log) => log.number);
    const logs = number === undefined ? kept : [...kept, number];
    // Encode the ledgers as of the mark. Later changes are in the journal after it.
    const bytes = encodeCheckpoint(mark, logs, this.ledgers.values(), this.ledgers.size);
    return { frozen, number, mark, position, bytes, change };
  }

  /** A checkpoint that only frees entry logs. The memtable and the mark stay as they are. */
  private prepareRelease(change: LogsChange): PendingCheckpoint {
    const bytes = this.checkpointFile.withEntryLogs(change.logs.map((log) => log.number));
    const { mark, markPosition: position = 0 } = this;
    return { frozen: new Memtable(), number: undefined, mark, position, bytes, change };
  }

  /**
   * Flushes the memtable to an entry log, so that the journal can be trimmed, and deletes obsolete entry logs.
   * Only one checkpoint runs at a time.
   */
  checkpoint(): void {
    if (this.frozen !== undefined || this.failure !== undefined || this.reclaimer.isStopped) return;
    const isDirty = !this.active.isEmpty || this.journal.lastIndex !== this.mark;
    const flushes = (isDirty || this.isFull) && this.mayFlush;
    if (!flushes && !this.logs.hasChange) return;
    const change = this.logs.change();
    const pending = flushes ? this.prepareFlush(change) : this.prepareRelease(change);
    const { frozen } = pending;
    this.frozen = frozen;
    runTask(this.save(pending), (error) => {
      this.frozen = undefined;
      // A full disk loses nothing. The checkpoint is retried when space is available.
      this.isFull = isFull(error) || (this.isFull && !flushes);
      // A bookie that has failed still serves reads, so it keeps the entries after any error.
      if (error !== undefined) this.unfreeze(frozen);
      if (error !== undefined && !isFull(error)) this.fail(error);
      for (const done of this.onIdle.splice(0)) done();
      if (error !== undefined) return;
      this.checkpointIfFull();
      this.reclaimer.check();
    });
  }

  private *save({ frozen, number, mark, position, bytes, change }: PendingCheckpoint): Task<void> {
    // The checkpoint must not cover journal records that a crash could still lose.
    yield* wait<void>((done) =>
      this.journal.whenDurable(mark, (error) => done(error ?? this.failure, undefined)),
    );
    const added = number === undefined ? undefined : yield* this.logs.add(number, frozen);
    try {
      yield* this.checkpointFile.write(bytes);
    } catch (error) {
      if (isFull(error) && added !== undefined) yield* this.logs.discard(added);
      throw error;
    }
    checkMark(mark, this.mark, this.journal.durable);
    this.mark = mark;
    this.markPosition = position;
    this.journal.trim(mark);
    yield* this.logs.applyChange(change, added);
    if (!this.isFull && this.space.pressureOf(this.options.ledgerDirectory) !== "full")
      yield* this.checkpointFile.reserve(Math.floor(this.space.logBytesMax / 64));
  }

  private unfreeze(frozen: Memtable): void {
    for (const { ledgerId, entries } of frozen.sorted())
      for (const [entryId, stored] of entries)
        if (this.active.get(ledgerId, entryId) === undefined) this.active.add(ledgerId, entryId, stored);
  }

  get hasFailed(): boolean {
    return this.failure !== undefined;
  }

  /** Stops all further writes. */
  fail(error: Error): void {
    rethrowBug(error);
    if (this.failure !== undefined) return;
    this.failure = error;
    this.events.failed(error);
  }

  /** Needs no flush: every acknowledged write is in the journal. */
  close(done: () => void): void {
    this.reclaimer.stop();
    const close = (): void =>
      runTask(this.logs.close(), (error) => {
        rethrowBug(error);
        this.journal.close(done);
      });
    if (this.frozen === undefined || this.failure !== undefined) close();
    else this.onIdle.push(close);
  }
}

/** The state recovered from the checkpoint. */
interface Recovered {
  readonly mark: number;
  readonly ledgers: Map<bigint, LedgerState>;
  readonly logs: EntryLogs;
  readonly findings: Findings;
  readonly space: BookieDiskSpace;
  readonly checkpointFile: CheckpointFile;
}

interface PendingCheckpoint {
  readonly frozen: Memtable;
  /** Number of the new entry log. Undefined if the memtable is empty. */
  readonly number: number | undefined;
  readonly mark: number;
  /** Journal position of the first record after the mark. */
  readonly position: number;
  /** The encoded checkpoint. */
  readonly bytes: Uint8Array;
  readonly change: LogsChange;
}

function headOf(entry: Uint8Array): EntryHead {
  const head = entryHeadOf(entry);
  assert(head !== undefined, "only entries with a header are journaled");
  return head;
}
