import { assert } from "../../base/assert.ts";
import type { Entry } from "../../base/entry.ts";
import { bodyOf } from "../../base/entry.ts";
import type { Done, Task } from "../../base/task.ts";
import { runTask, wait } from "../../base/task.ts";
import type { Disk } from "../../io/disk.ts";
import { isFull } from "../../io/disk.ts";
import type { Random } from "../../io/random.ts";
import type { StoreLimits } from "../../storage/options.ts";
import type { EntryHead } from "../protocol/entry.ts";
import { entryHeadOf } from "../protocol/entry.ts";
import { encodeCheckpoint, readCheckpoint, writeCheckpoint } from "./checkpoint.ts";
import type { LogsChange } from "./entry-logs.ts";
import { EntryLogs } from "./entry-logs.ts";
import type { JournalRecord } from "./journal.ts";
import { Journal } from "./journal.ts";
import type { LedgerState } from "./ledger-state.ts";
import { newLedger } from "./ledger-state.ts";
import type { BookieLimits } from "./limits.ts";
import { Memtable } from "./memtable.ts";

export interface EntryStoreOptions {
  readonly journalDirectory: string;
  readonly ledgerDirectory: string;
  readonly journal: StoreLimits;
  readonly limits: BookieLimits;
}

export interface EntryStoreEvents {
  failed(error: Error): void;
  spaceChanged(): void;
  ledgerAdded?(id: bigint): void;
}

interface Ports {
  readonly disk: Disk;
  readonly random: Random;
}

/**
 * Everything that a bookie keeps: ledgers in memory, entries in the journal and in memory at first, in entry logs later.
 * Whoever acknowledges something waits for the journal.
 */
export class EntryStore {
  readonly ledgers: Map<bigint, LedgerState>;
  private readonly disk: Disk;
  private readonly options: EntryStoreOptions;
  private readonly events: EntryStoreEvents;
  private readonly logs: EntryLogs;
  private openedJournal: Journal | undefined;
  private active = new Memtable();
  /** On its way into an entry log. */
  private frozen: Memtable | undefined;
  private mark: number;
  /** Where the journal goes on behind the mark. */
  private markPosition: number | undefined;
  private failure: Error | undefined;
  /** The last entry log found no room. */
  isFull = false;
  private readonly idle: (() => void)[] = [];

  private constructor(
    ports: Ports,
    options: EntryStoreOptions,
    events: EntryStoreEvents,
    { mark, ledgers, logs }: Recovered,
  ) {
    this.disk = ports.disk;
    this.options = options;
    this.events = events;
    this.ledgers = ledgers;
    this.logs = logs;
    this.mark = mark;
  }

  /** Opens the directories, or makes them, and recovers what is in them. */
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
    const checkpoint = yield* readCheckpoint(disk, ledgerDirectory);
    const ledgers = new Map(checkpoint?.ledgers.map((ledger) => [ledger.id, ledger]));
    const { memtableBytesMax: bytesMax, readCacheBytesMax } = options.limits;
    const logsOptions = { directory: ledgerDirectory, bytesMax, readCacheBytesMax, ledgers };
    const logs = yield* EntryLogs.open(disk, logsOptions, checkpoint?.entryLogs ?? []);
    const store = new EntryStore(ports, options, events, { mark: checkpoint?.mark ?? -1, ledgers, logs });
    const journalEvents = {
      failed: (error: Error): void => store.fail(error),
      spaceChanged: (): void => events.spaceChanged(),
    };
    const journal = { directory: journalDirectory, mark: store.mark, ...options.journal };
    const replay = (record: JournalRecord, written: Entry): void => store.replay(record, written);
    store.openedJournal = yield* wait<Journal>((done) =>
      Journal.open(ports, journal, journalEvents, replay, done),
    );
    store.markPosition ??= store.journal.position;
    yield* logs.removeUnnamed();
    return store;
  }

  get journal(): Journal {
    assert(this.openedJournal !== undefined, "a store is used once its journal is open");
    return this.openedJournal;
  }

  private replay(record: JournalRecord, written: Entry): void {
    this.markPosition ??= written.pos;
    if (record.kind === "entry") {
      const head = headOf(written);
      const ledger = this.ledgers.get(head.ledgerId);
      // Its ledger was deleted, and the checkpoint behind that has forgotten it.
      if (ledger !== undefined) this.keep(ledger, head, written);
      return;
    }
    const { ledgerId } = record;
    if (record.kind === "ledger" && !this.ledgers.has(ledgerId))
      this.ledgers.set(ledgerId, newLedger(ledgerId, record.masterKey));
    const ledger = this.ledgers.get(ledgerId);
    if (ledger === undefined) return;
    if (record.kind === "fence") ledger.fenced = true;
    if (record.kind === "lac") noteLac(ledger, record.lac, record.packet);
  }

  // ---- Writes: each gives the index that the journal must have synced before anybody is told

  create(id: bigint, masterKey: Uint8Array): LedgerState {
    const ledger = newLedger(id, masterKey);
    this.ledgers.set(id, ledger);
    this.journal.append({ kind: "ledger", ledgerId: id, masterKey: ledger.masterKey });
    this.events.ledgerAdded?.(id);
    return ledger;
  }

  add(ledger: LedgerState, entry: Uint8Array): number {
    const record = this.journal.append({ kind: "entry", entry });
    // The journal's blocks hold little else, so that one copy serves both.
    this.keep(ledger, headOf(record), record);
    this.checkpointIfFull();
    return record.index;
  }

  fence(ledger: LedgerState): number {
    ledger.fenced = true;
    return this.journal.append({ kind: "fence", ledgerId: ledger.id }).index;
  }

  writeLac(ledger: LedgerState, lac: number, packet: Uint8Array): number {
    const own = packet.slice();
    noteLac(ledger, lac, own);
    return this.journal.append({ kind: "lac", ledgerId: ledger.id, lac, packet: own }).index;
  }

  private keep(ledger: LedgerState, head: EntryHead, record: Entry): void {
    this.active.add(ledger.id, head.entryId, record);
    ledger.lastEntryId = Math.max(ledger.lastEntryId, head.entryId);
    ledger.lac = Math.max(ledger.lac, head.lastAddConfirmed);
  }

  /** The ledger's metadata is gone: nobody asks for its entries any more. */
  forget(id: bigint): void {
    this.ledgers.delete(id);
    this.active.forget(id);
    this.logs.forget(id);
  }

  /** Bytes of entries in memory. */
  get memoryBytes(): number {
    return this.active.bytes + (this.frozen?.bytes ?? 0);
  }

  /** Bytes in entry logs. */
  get logBytes(): { readonly bytes: number; readonly liveBytes: number } {
    return this.logs.size;
  }

  // ---- Reads

  /** By `done` undefined when there is no such entry. An entry is given only once it is durable. */
  read(ledgerId: bigint, entryId: number, done: Done<Uint8Array | undefined>): void {
    const stored = this.active.get(ledgerId, entryId) ?? this.frozen?.get(ledgerId, entryId);
    if (stored !== undefined)
      return this.journal.whenDurable(stored.index, () => done(undefined, bodyOf(stored)));
    runTask(this.logs.read(ledgerId, entryId), (error, entry) => done(error, entry));
  }

  /** Ids of the entries of a ledger that are durable, in order. */
  entryIds(ledgerId: bigint, done: Done<readonly number[]>): void {
    // What is in memory now: a checkpoint moves entries from there into a log meanwhile.
    const ids = new Set(
      [this.active, this.frozen].flatMap((table) => [...(table?.entryIds(ledgerId) ?? [])]),
    );
    this.journal.whenDurable(this.journal.lastIndex, () =>
      runTask(this.logs.entryIds(ledgerId), (error, logged = new Set()) => {
        for (const id of logged) ids.add(id);
        done(
          error,
          [...ids].sort((a, b) => a - b),
        );
      }),
    );
  }

  // ---- Checkpoints

  private checkpointIfFull(): void {
    // A full disk is tried again by the timer, not with every entry.
    if (!this.isFull && this.active.bytes > this.options.limits.memtableBytesMax) this.checkpoint();
  }

  /** To be called from time to time. A little stays in memory: each entry log is a file. */
  checkpointIfDue(): void {
    const grown = this.journal.position - (this.markPosition ?? 0);
    const isLarge = grown >= this.options.limits.memtableBytesMax / 4;
    if (isLarge || this.isFull || this.logs.hasChange) this.checkpoint();
    this.logs.mergeIfWorth((error) => {
      if (error === undefined) this.checkpoint();
      else this.fail(error);
    });
  }

  /** Moves what is in memory into an entry log, so that the journal can let it go. One at a time. */
  checkpoint(): void {
    if (this.frozen !== undefined || this.failure !== undefined) return;
    const { lastIndex: mark, position } = this.journal;
    if (this.active.isEmpty && mark === this.mark && !this.logs.hasChange) return;
    const frozen = this.active;
    this.frozen = frozen;
    this.active = new Memtable();
    const number = frozen.isEmpty ? undefined : this.logs.newNumber();
    const change = this.logs.change();
    const kept = change.logs.map((log) => log.number);
    const logs = number === undefined ? kept : [...kept, number];
    // The ledgers as of the mark: what changes later is in the journal behind it.
    const bytes = encodeCheckpoint(mark, logs, this.ledgers.values(), this.ledgers.size);
    runTask(this.save({ frozen, number, mark, position, bytes, change }), (error) => {
      this.frozen = undefined;
      // Nothing is lost, and it is tried again when there is room.
      this.isFull = isFull(error);
      if (this.isFull) this.takeBack(frozen);
      else if (error !== undefined) this.fail(error);
      for (const done of this.idle.splice(0)) done();
      if (error === undefined) this.checkpointIfFull();
    });
  }

  private *save({ frozen, number, mark, position, bytes, change }: Saving): Task<void> {
    // The checkpoint must not know of more than what survives a crash.
    yield* wait<void>((done) => this.journal.whenDurable(mark, () => done(undefined, undefined)));
    const added = number === undefined ? undefined : yield* this.logs.add(number, frozen);
    try {
      yield* writeCheckpoint(this.disk, this.options.ledgerDirectory, bytes);
    } catch (error) {
      if (isFull(error) && added !== undefined) yield* this.logs.takeBack(added);
      throw error;
    }
    this.mark = mark;
    this.markPosition = position;
    this.journal.trim(mark);
    yield* this.logs.carryOut(change, added);
  }

  private takeBack(frozen: Memtable): void {
    for (const { ledgerId, entries } of frozen.sorted())
      for (const [entryId, stored] of entries)
        if (this.active.get(ledgerId, entryId) === undefined) this.active.add(ledgerId, entryId, stored);
  }

  get hasFailed(): boolean {
    return this.failure !== undefined;
  }

  /** Nothing more is written. */
  fail(error: Error): void {
    if (this.failure !== undefined) return;
    this.failure = error;
    this.events.failed(error);
  }

  /** Whatever was acknowledged is in the journal: there is nothing to save. */
  close(done: () => void): void {
    const close = (): void =>
      runTask(this.logs.close(), () => {
        this.journal.close(done);
      });
    if (this.frozen === undefined || this.failure !== undefined) close();
    else this.idle.push(close);
  }
}

/** What a store begins with. */
interface Recovered {
  readonly mark: number;
  readonly ledgers: Map<bigint, LedgerState>;
  readonly logs: EntryLogs;
}

interface Saving {
  readonly frozen: Memtable;
  /** Of its entry log. Undefined when nothing is in memory. */
  readonly number: number | undefined;
  readonly mark: number;
  /** Where the journal goes on behind it. */
  readonly position: number;
  /** The checkpoint. */
  readonly bytes: Uint8Array;
  readonly change: LogsChange;
}

function headOf(record: Entry): EntryHead {
  const head = entryHeadOf(bodyOf(record));
  assert(head !== undefined, "only entries with a head are journaled");
  return head;
}

function noteLac(ledger: LedgerState, lac: number, packet: Uint8Array): void {
  ledger.explicitLac = packet;
  ledger.lac = Math.max(ledger.lac, lac);
}
