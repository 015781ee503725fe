import { sameBytes } from "../../../../core/base/bytes.ts";
import { bodyOf, type LogEnd } from "../../../../core/base/entry.ts";
import { type Task, wait } from "../../../../core/base/task.ts";
import { millisecond } from "../../../../core/base/units.ts";
import type { Disk } from "../../../../core/io/disk.ts";
import { Reads } from "../../../../core/node/reads.ts";
import type { ReadOutcomes } from "../../../../core/storage/direct-reader.ts";
import { formatVersion } from "../../../../core/storage/format/format.ts";
import type { Identity } from "../../../../core/storage/format/identity.ts";
import { emptyMeta } from "../../../../core/storage/format/meta.ts";
import type { LogStore, StoreEvents } from "../../../../core/storage/log-store.ts";
import type { StoreLimits } from "../../../../core/storage/options.ts";
import { type Opened, openStore } from "../../../../core/storage/recovery/open-store.ts";
import { isSnapshotName } from "../../../../core/storage/snapshot-files.ts";
import { type DirectoryTree, SimDirectory } from "../../../world/sim-directory.ts";
import type { ModelLog } from "./log-model.ts";
import { corruptBody, corruptClosedLog, corruptOffsetTable, extendCorruption } from "./store-corruption.ts";
import { repairFromPeers, repairWithRaft } from "./store-repair.ts";
import { bodySizes, type StoreRun, sleep, storeGroup } from "./store-run.ts";

export interface StoreMachine {
  readonly disk: Disk;
  readonly tree: DirectoryTree;
  readonly limits: StoreLimits;
  /** Whether to start another round. */
  continues(): boolean;
  /** Counts a completed round. */
  completed(): void;
  /** Kills the process within the next few disk operations. */
  killSoon(): void;
}

/** Above this many entries, the log is trimmed. */
const entriesMax = 80;

/** Uses one log store as a follower does, in rounds, and compares it with the model. One per process. */
export class StoreDriver {
  private readonly run: StoreRun;
  private readonly machine: StoreMachine;
  /** Entries up to here count as committed, and are not truncated. */
  private appliedIndex = -1;
  private pendingReads = 0;
  private savingTerm: number | undefined;

  constructor(run: StoreRun, machine: StoreMachine) {
    this.run = run;
    this.machine = machine;
  }

  *main(): Task<void> {
    const { run, machine } = this;
    do {
      const store = yield* this.open();
      if (store === undefined) return;
      for (let rounds = run.between(1, 8); rounds > 0 && machine.continues(); rounds--) {
        if (run.between(0, 5) === 0) this.vote(store);
        if (run.between(0, 11) === 0) yield* this.installSnapshot(store);
        else this.write(store);
        yield* this.drain(store);
        if (run.between(0, 7) === 0) yield* this.readCorrupt(store);
        this.trim(store);
        if (run.between(0, 15) === 0) yield* this.lendSpace(store);
        if (run.between(0, 3) === 0) yield* corruptOffsetTable(run, machine.disk);
        machine.completed();
      }
      yield* wait<void>((done) => store.close(() => done(undefined, undefined)));
      if (run.between(0, 3) !== 0) corruptClosedLog(run, machine.tree);
    } while (machine.continues());
  }

  /** Recovers, repairs and reads the whole log. @returns undefined after a violation. */
  private *open(): Task<LogStore | undefined> {
    const { run, machine } = this;
    const { model, node } = run;
    // A version without offset tables changes the segments and leaves their tables as they are.
    const offsetTables = run.between(0, 4) !== 0;
    const options = { ...machine.limits, directory: storeGroup, group: storeGroup, node, offsetTables };
    const identity: Identity = {
      ...{ formatVersion, cluster: "", group: storeGroup, node },
      ...{ directoryId: "0123456789abcdef", voters: [node], stage: "empty" },
    };
    const directory = machine.tree.lookUp(storeGroup);
    const hasSnapshot =
      directory instanceof SimDirectory && [...directory.entries.keys()].some(isSnapshotName);
    if (hasSnapshot) model.installSnapshot();
    const restorer = () => ({ add: () => undefined, install: () => undefined });
    const events = { ...this.events((): LogEnd => store.end), ...(hasSnapshot && { restorer }) };
    const { store, recovered } = yield* wait<Opened>((done) =>
      openStore(machine.disk, options, () => identity, events, done),
    );
    const { start, end, corruptIndexes } = recovered;
    run.note("recovers", { first: start.index + 1, last: end.index, corruptRanges: corruptIndexes.length });
    if (!model.recovered(start, end)) {
      const synced = `it had synced up to ${model.log.durableIndex}`;
      return void run.fail(`recovery found a wrong log from ${start.index + 1} to ${end.index}; ${synced}`);
    }
    if (hasSnapshot && !model.log.has(model.snapshot)) {
      const { index, term } = model.snapshot;
      const found = model.log.endAt(index);
      const actual = found
        ? `that entry has term ${found.term}`
        : `it is from ${start.index + 1} to ${end.index}`;
      return void run.fail(
        `expected a recovered log that leads to the snapshot at ${index} of term ${term}, but ${actual}`,
      );
    }
    if (hasSnapshot) yield* this.removeSnapshots(store);
    const { term, votedFor } = recovered.meta;
    if (term < model.savedTerm || (term > 0 && votedFor !== node))
      return void run.fail(
        `recovery found the vote "${votedFor}" of term ${term}; it had saved one of term ${model.savedTerm}`,
      );
    for (const { first, last } of corruptIndexes) this.checkCorrupt(first, last);
    this.appliedIndex = start.index;
    // The next segment is being prepared just now.
    if (corruptIndexes.length === 0 && run.between(0, 3) === 0) yield* this.lendSpace(store);
    if (run.between(0, 1) === 0) yield* repairWithRaft(run, store, recovered);
    else {
      this.truncateInCorruption(store);
      if (run.between(0, 1) === 0) yield* this.findEarlierCorruption(store);
      yield* this.drain(store);
      yield* repairFromPeers(run, store, () => undefined);
    }
    model.corrupted = undefined;
    this.read(store, start.index + 1);
    yield* this.drain(store);
    return store;
  }

  private events(writtenEnd: () => LogEnd): StoreEvents {
    const { run } = this;
    return {
      synced: (index) => {
        if (run.model.isWritten(index, writtenEnd())) run.model.synced(index);
        else run.fail(`entry ${index} is reported as synced, but the disk has it only from an earlier log`);
      },
      saved: () => {
        run.model.savedTerm = this.savingTerm ?? run.model.savedTerm;
        this.savingTerm = undefined;
      },
      failed: (error, operation) => run.fail(`the store failed to ${operation}: ${error.message}`),
      corruptionFound: ({ first, last }) => this.checkCorrupt(first, last),
    };
  }

  private checkCorrupt(first: number, last: number): void {
    const { corrupted } = this.run.model;
    if (corrupted === undefined || first < corrupted.first || last > corrupted.last)
      this.run.fail(
        `records ${first} to ${last} are reported as corrupt, but not all of them were corrupted`,
      );
  }

  private vote(store: LogStore): void {
    const { model, node } = this.run;
    this.savingTerm = model.term;
    this.run.note("saves a vote in", { term: model.term });
    store.saveMeta({ ...emptyMeta, term: model.term, votedFor: node });
  }

  /** Queues several appends and truncations at once, with reads before and after them. */
  private write(store: LogStore): void {
    const { run } = this;
    const { model } = run;
    this.tail(store);
    for (let steps = run.between(1, 4); steps > 0; steps--) {
      const last = model.log.end.index;
      if (last > this.appliedIndex && run.between(0, 2) === 0)
        this.truncate(store, model.log.upTo(run.between(Math.max(this.appliedIndex, last - 12), last - 1)));
      this.append(store);
    }
    const last = model.log.end.index;
    this.read(store, run.between(Math.max(model.trimmedIndex + 1, last - 24), last));
    this.readMany(store);
    // A follower applies committed entries before its own disk has them.
    if (run.between(0, 1) === 0) this.appliedIndex = run.between(this.appliedIndex, last);
  }

  private append(store: LogStore): void {
    const { run } = this;
    if (run.between(0, 3) === 0) run.model.term += 1;
    this.appendInTerm(store, run.model.term);
  }

  private appendInTerm(store: LogStore, term: number): void {
    const { run } = this;
    const entries = run.model.log.extend(term, bodySizes(run, run.between(1, 6)));
    run.note("appends to", { count: entries.length, last: run.model.log.end.index, term });
    store.append(entries);
  }

  /** Truncates the store at the end of `log`, which becomes the model's log. */
  private truncate(store: LogStore, log: ModelLog): void {
    const { model } = this.run;
    const from = log.end.index + 1;
    this.run.note("truncates", { from });
    model.switchTo(log, from);
    model.term += 1;
    store.truncate(from, log.end);
  }

  /** The leader's log diverges inside a corrupt range, so records of other sizes belong in the rest of it. */
  private truncateInCorruption(store: LogStore): void {
    const { run } = this;
    const range = store.corruptIndexes().at(-1);
    if (range === undefined) return;
    const from = run.between(range.first, range.last);
    const log = run.model.log.upTo(run.between(range.first, from) - 1);
    log.extend(++run.model.term, bodySizes(run, from - 1 - log.end.index));
    this.truncate(store, log);
    this.append(store);
  }

  /** A scrub finds that the only corrupt range has grown, while the append after its truncation is in flight. */
  private *findEarlierCorruption(store: LogStore): Task<void> {
    const { run } = this;
    const [range, other] = store.corruptIndexes();
    const index = (range?.first ?? 0) - 1;
    if (other !== undefined || index <= run.model.trimmedIndex) return;
    const scrub = (): Task<void> =>
      wait((done) =>
        store.read(index, { last: index, bytesMax: 1, scrub: true }, () => done(undefined, undefined)),
      );
    // The first one waits for the truncation.
    yield* scrub();
    extendCorruption(run, this.machine.tree, index);
    yield* scrub();
  }

  /** Stores a snapshot, and replaces the log unless that leads to it. Recovery must complete this after a crash. */
  private *installSnapshot(store: LogStore): Task<void> {
    const { run, machine } = this;
    const { model } = run;
    const oldTerm = model.term;
    const other = model.log.upTo(run.between(this.appliedIndex, model.log.end.index));
    if (other.end.index === this.appliedIndex || run.between(0, 4) !== 0)
      other.extend(++model.term, bodySizes(run, run.between(1, 10)));
    const { end } = other;
    run.note("installs a snapshot in", { index: end.index });
    model.snapshot = end;
    this.appliedIndex = end.index;
    const kill = ([undefined, "before", "after"] as const)[run.between(0, 2)];
    if (kill === "before") machine.killSoon();
    yield* store.snapshots.write({ end, at: 0 }, [].values(), (done) => done(undefined, undefined));
    // The old log may still be written when its replacement is queued.
    if (run.between(0, 1) === 0) this.appendInTerm(store, oldTerm);
    if (model.installSnapshot()) store.replace(end);
    this.append(store);
    if (kill === "after") machine.killSoon();
    yield* this.drain(store);
    yield* this.removeSnapshots(store);
  }

  /** The driver trims and truncates without regard to snapshots, so none may outlast its installation. */
  private *removeSnapshots({ snapshots }: LogStore): Task<void> {
    for (const snapshot of snapshots.all) yield* snapshots.remove(snapshot);
    yield* wait<void>((done) => this.machine.disk.syncDirectory(storeGroup, done));
  }

  /** Gives up preallocated space, as for a snapshot on a full disk. */
  private *lendSpace(store: LogStore): Task<void> {
    const steps = this.run.between(1, 3);
    this.run.note("releases space of", { steps });
    for (let step = 0; step < steps; step++) yield* wait<boolean>((done) => store.releaseReservedSpace(done));
    store.preallocator.reclaimSpace();
  }

  private trim(store: LogStore): void {
    const { model } = this.run;
    const last = model.log.end.index;
    if (last - model.trimmedIndex < entriesMax) return;
    model.trimmedIndex = last - this.run.between(0, entriesMax / 2);
    this.appliedIndex = Math.max(this.appliedIndex, model.trimmedIndex);
    this.run.note("trims", { index: model.trimmedIndex });
    store.trim(model.trimmedIndex);
  }

  /** Reads from `first` to the end of the log, including entries that are still queued. */
  private read(store: LogStore, first: number): void {
    const { run } = this;
    const last = run.model.log.end.index;
    if (first > last) return;
    this.pendingReads += 1;
    store.read(first, { last, bytesMax: run.between(1, 32_768) }, (error, value) => {
      this.pendingReads -= 1;
      if (error !== undefined || value.entries[0]?.index !== first)
        return run.fail(`entry ${first} cannot be read: ${error?.message ?? "the read skipped it"}`);
      for (const entry of value.entries) this.checkEntry(entry.index, entry.term, bodyOf(entry));
      this.read(store, first + value.entries.length);
    });
  }

  /** Reads scattered entries, including some that are still queued. */
  private readMany(store: LogStore): void {
    const { run } = this;
    const last = run.model.log.end.index;
    const indexes: number[] = [];
    const stepMax = run.between(1, 16);
    for (
      let index = run.between(run.model.trimmedIndex + 1, last);
      index <= last;
      index += run.between(1, stepMax)
    )
      indexes.push(index);
    this.pendingReads += 1;
    store.readMany(indexes, run.between(1, 16_384), (error, outcomes) => {
      this.pendingReads -= 1;
      if (error !== undefined) return run.fail(`entries cannot be read: ${error.message}`);
      for (const [at, entry] of outcomes.entries()) {
        if (entry instanceof Error) return run.fail(`entry ${indexes[at]} cannot be read: ${entry.message}`);
        this.checkEntry(indexes[at] as number, entry.term, bodyOf(entry));
      }
    });
  }

  /** A record that is corrupted while the log is open comes from the cache, or is reported. It is then repaired. */
  private *readCorrupt(store: LogStore): Task<void> {
    const { run } = this;
    const index = corruptBody(run, this.machine.tree);
    if (index === undefined) return;
    const [entry] = yield* wait<ReadOutcomes>((done) => store.readMany([index], 1, done));
    if (entry !== undefined && !(entry instanceof Error)) {
      this.checkEntry(index, entry.term, bodyOf(entry));
      yield* wait<void>((done) =>
        store.read(index, { last: index, bytesMax: 1, scrub: true }, () => done(undefined, undefined)),
      );
    }
    if (store.corruptIndexes().length === 0) run.fail(`the corruption of entry ${index} was not found`);
    yield* repairFromPeers(run, store, () => undefined);
    run.model.corrupted = undefined;
  }

  /** Starts a client's read, which must return only committed entries, whatever happens in the meantime. */
  private tail(store: LogStore): void {
    const { run } = this;
    const from = Math.max(run.model.trimmedIndex + 1, this.appliedIndex - run.between(0, 3));
    const applied = (): number => this.appliedIndex;
    const reads = new Reads({
      ...{ clock: run.clock, tailsMax: 1, readsMax: 1, firstIndex: from, lastDeletedDataIndex: from - 1 },
      get appliedIndex() {
        return applied();
      },
      staleness: () => undefined,
      onPeakTails: () => undefined,
      confirm: () => undefined,
      fromWindow: () => undefined,
      fromDisk: (first, limit, done) => store.read(first, limit, done),
      manyFromDisk: (indexes, bytesMax, done) => store.readMany(indexes, bytesMax, done),
    });
    this.pendingReads += 1;
    reads.tail(
      { from, entriesMax: 64, bytesMax: 65_536, wait: 0, linearizable: false },
      (error, response) => {
        this.pendingReads -= 1;
        if (error !== undefined) return run.fail(`a tail from ${from} failed: ${error.message}`);
        for (const { index, term, body } of response.entries) this.checkEntry(index, term, body);
      },
    );
  }

  private checkEntry(index: number, term: number, body: Uint8Array): void {
    const expected = this.run.model.log.at(index);
    if (expected?.term !== term || !sameBytes(bodyOf(expected), body))
      this.run.fail(`a read returned entry ${index} of term ${term}, which is not in the log`);
  }

  /** Waits until all entries and votes are synced and all reads have completed. */
  private *drain(store: LogStore): Task<void> {
    while (
      this.pendingReads > 0 ||
      this.savingTerm !== undefined ||
      store.durableIndex < this.run.model.log.end.index
    )
      yield* sleep(this.run, 4 * millisecond);
  }
}
