import { LogError } from "../../base/errors.ts";
import { type Done, runTask, type Task, wait } from "../../base/task.ts";
import { type Micros, millisecond, second } from "../../base/units.ts";
import type { Timer } from "../../io/clock.ts";
import type { Disk, DiskLock } from "../../io/disk.ts";
import type { Drainable } from "../../io/drain.ts";
import type { Events } from "../../io/events.ts";
import { rethrowBug } from "../../io/faults.ts";
import type { Metadata } from "../../io/metadata.ts";
import type { Address, Listener } from "../../io/network.ts";
import type { TaskPorts } from "../../io/periodic-task.ts";
import type { Random } from "../../io/random.ts";
import type { WireNetwork } from "../../io/wire.ts";
import type { StoreLimits } from "../../storage/options.ts";
import type { BookieService } from "../metadata/registration.ts";
import { bookieProtocol } from "../protocol/frames.ts";
import type { Status } from "../protocol/status.ts";
import { AutoRecovery, type AutoRecoveryEvents, type AutoRecoveryOptions } from "./auto-recovery.ts";
import { Bookie } from "./bookie.ts";
import { DecommissionWatch } from "./decommission-watch.ts";
import { GarbageCollector } from "./garbage-collector.ts";
import {
  type BookieDirectories,
  bindJournal,
  inspectDirectories,
  withRemedy,
} from "./identity/directories.ts";
import { ExtraDirectories } from "./identity/extra-directories.ts";
import { checkIdentity, finishRejoin } from "./identity/identity.ts";
import { Limbo } from "./identity/limbo.ts";
import { MetadataGuard } from "./identity/metadata-guard.ts";
import type { BookieLimits } from "./limits.ts";
import { type Availability, Registrar } from "./registrar.ts";
import { BookieConnection } from "./serve/bookie-connection.ts";
import { CollectedLedgers } from "./serve/collected-ledgers.ts";
import { RequestGate } from "./serve/request-gate.ts";
import type { MeasureVolume, UsageLimits } from "./store/disk-space.ts";
import { EntryStore } from "./store/entry-store.ts";
import type { CorruptData } from "./store/findings.ts";
import { EntryLogScrubber, type ScrubLimits } from "./store/scrubber.ts";

/** The start of `metadataProblem` if the metadata is foreign. */
export const foreignMetadataProblem = "Refusing writes and deleting nothing";

export interface BookieConfig extends AutoRecoveryOptions, BookieDirectories {
  readonly listen: Address;
  readonly service: BookieService;
  /** Read-only mode, forced by the operator. */
  readonly readOnly: boolean;
  readonly connectionsMax: number;
  readonly journal: StoreLimits;
  readonly limits: BookieLimits;
  /** Interval between garbage collection rounds. */
  readonly collectInterval: Micros;
  /** Interval between checks whether the memtable is large enough to flush to an entry log. */
  readonly checkpointInterval: Micros;
  readonly usage?: UsageLimits | undefined;
  /** Undefined disables the scrub. */
  readonly scrub?: ScrubLimits | undefined;
}

export interface BookiePorts extends TaskPorts {
  readonly disk: Disk;
  readonly wire: WireNetwork;
  readonly random: Random;
  readonly metadata: Metadata;
  readonly events?: Events | undefined;
  /** Receives why the server at another bookie's address is not accepted as that bookie. */
  readonly distrusted?: ((why: string) => void) | undefined;
  readonly measure?: MeasureVolume | undefined;
  /** Size and free space of the ledger disk, in bytes. */
  capacity(): { readonly total: number; readonly free: number };
  /** For `quorumlog status`. */
  readonly report?: (() => string) | undefined;
}

export interface BookieEvents extends AutoRecoveryEvents {
  /** The disk failed. The bookie no longer acknowledges anything. */
  failed(error: Error): void;
  /** The bookie became writable, or read-only. A read-only bookie still accepts recovery adds. */
  readOnly(readOnly: boolean, reason: string): void;
  refused?(operation: string, status: Status, why?: string): void;
  collected?(ledgers: number): void;
  /** A disk has passed the warning threshold, or is below it again. */
  shortOfSpace?(isShort: boolean): void;
  corruptionFound?(data: CorruptData): void;
  /** The startup has truncated an unreadable last write, which may have been acknowledged. */
  journalTruncated?(bytes: number): void;
  /** The bookie may have had another disk, so it has fenced this many stored ledgers, and looks up every new one. */
  fencesRestored?(ledgers: number): void;
  /** The metadata is foreign or was restored; undefined when it is verified again. */
  metadataProblem?(problem: string | undefined): void;
}

const idleMarkDelay: Micros = 500 * millisecond;
const diskSpaceInterval: Micros = second;

/**
 * A complete bookie: storage, request handling and registration. Production and simulation run the same
 * class.
 */
export class BookieNode {
  scrubber: EntryLogScrubber | undefined;
  private readonly config: BookieConfig;
  private readonly ports: BookiePorts;
  private readonly events: BookieEvents;
  private readonly registrar: Registrar;
  readonly limbo: Limbo;
  private readonly extraDirectories: ExtraDirectories;
  private readonly connections = new Set<BookieConnection>();
  private readonly timers = new Map<string, Timer>();
  private lock: DiskLock | undefined;
  private store: EntryStore | undefined;
  private serving: Bookie | undefined;
  private listener: Listener | undefined;
  private collector: GarbageCollector | undefined;
  private autoRecovery: AutoRecovery | undefined;
  private guard: MetadataGuard | undefined;
  private decommission: DecommissionWatch | undefined;
  private reportedProblem: string | undefined;
  private failure: Error | undefined;
  private stopped = false;
  private full = false;
  private isShortOfSpace = false;

  constructor(config: BookieConfig, ports: BookiePorts, events: BookieEvents) {
    this.config = config;
    this.ports = ports;
    this.events = events;
    this.extraDirectories = new ExtraDirectories(ports, config);
    const { id, root, service } = config;
    this.limbo = new Limbo(ports.disk, config.ledgerDirectory);
    this.registrar = new Registrar(ports.metadata, ports, {
      id,
      root,
      service,
      checkMetadata: (done) => this.guard?.confirm(done),
    });
  }

  /** Undefined until the bookie starts serving. */
  get bookie(): Bookie | undefined {
    return this.serving;
  }

  get entries(): EntryStore | undefined {
    return this.store;
  }

  /** Under-replicated ledgers in the cluster; undefined while that is unknown. */
  get underReplicatedLedgers(): number | undefined {
    return this.autoRecovery?.underReplicatedCount;
  }

  /** Those of them that have an entry without a reachable copy; undefined while that is unknown. */
  get unreadableLedgers(): number | undefined {
    return this.autoRecovery?.unreadableCount;
  }

  /**
   * Reasons why the bookie is not ready. Empty when it is registered, has all of its entries and has disk
   * space.
   */
  get notReady(): readonly string[] {
    const problem = this.failure?.message ?? this.reportedProblem;
    if (problem !== undefined) return [problem];
    const reasons = this.autoRecovery?.notReady ?? ["the bookie is starting"];
    return this.full ? [...reasons, "the disk is full, so the bookie is read-only"] : reasons;
  }

  /** Whether it refuses new ledgers for another reason than being read-only. */
  get isRefusing(): boolean {
    return this.failure !== undefined || this.reportedProblem !== undefined;
  }

  /** False from each reconnection until the next check. */
  get isMetadataVerified(): boolean {
    return this.guard?.isVerified === true;
  }

  /** Why the bookie deletes nothing and restricts writes, and what to do about it. */
  get metadataProblem(): string | undefined {
    return this.reportedProblem;
  }

  private describeVerdict(): string | undefined {
    const verdict = this.guard?.verdict;
    if (verdict === undefined || verdict.state === "verified") return undefined;
    if (verdict.state === "foreign") return `${foreignMetadataProblem}: ${verdict.reason}`;
    const remedy = "Switch back to the current metadata, or run `dlog bkshell acceptrestore`";
    return `Refusing new ledgers and deleting nothing: ${verdict.reason}. ${remedy}`;
  }

  /** Ledgers without metadata that an operator chose to keep. */
  get keptLedgers(): number {
    return this.guard?.kept.size ?? 0;
  }

  get connectionCount(): number {
    return this.connections.size;
  }

  /** Recovers what is stored, then serves, then registers. */
  start(done: (error: Error | undefined) => void): void {
    runTask(this.open(), (error) => done(error instanceof LogError ? withRemedy(error, this.config) : error));
  }

  private *open(): Task<void> {
    const { config, ports, events } = this;
    const { disk, clock, tasks } = ports;
    const { store, autoRecovery, guard, instanceId } = yield* this.recover();
    const bookie = new Bookie({
      clock,
      store,
      identity: { bookieId: config.id, instanceId },
      gate: new RequestGate(guard, store, this.limbo),
      collected: new CollectedLedgers({
        metadata: autoRecovery.ledgers,
        guard,
        stored: store.ledgers,
        highestIds: guard.highestStoredIds,
      }),
      limits: config.limits,
      events: ports.events,
      capacity: () => ports.capacity(),
      report: ports.report,
      refused: (operation, status, why) => events.refused?.(operation, status, why),
    });
    this.serving = bookie;
    tasks?.queues.set("adds", () => ({ ...bookie.admission.load, resource: "disk" }));
    bookie.readOnly = config.readOnly;
    yield* this.watchDecommission(guard);
    this.checkDiskSpace();
    yield* wait<Address>((done) => this.listen(bookie, done));
    yield* wait<void>((done) => this.registrar.begin(() => this.availability(), done));
    this.collector = new GarbageCollector({
      clock,
      tasks,
      guard,
      ledgers: autoRecovery.ledgers,
      interval: config.collectInterval,
      held: () => [...store.ledgers.keys()],
      forget: (ledgerId) => bookie.forget(ledgerId),
      done: (ledgers) => {
        store.checkpoint();
        events.collected?.(ledgers);
      },
    });
    const scrubbed = { clock, tasks, disk, directory: config.ledgerDirectory, logs: () => store.entryLogs };
    this.scrubber = config.scrub && new EntryLogScrubber({ ...config.scrub, ...scrubbed });
    if (guard.verdict.state === "verified") this.beginRepair();
    this.repeat("checkpoint", config.checkpointInterval, () => store.checkpointIfDue());
    this.repeat("mark", idleMarkDelay, () => void store.journal.markIdle());
    this.repeat("room", diskSpaceInterval, () => {
      if (this.full) store.journal.checkDiskSpace();
      store.checkSpace();
      if (store.isShortOfSpace !== this.isShortOfSpace) events.shortOfSpace?.(store.isShortOfSpace);
      this.isShortOfSpace = store.isShortOfSpace;
      if (this.isShortOfSpace) this.collector?.force();
    });
  }

  /** Checks the directories and the metadata, and recovers what is stored. */
  private *recover(): Task<{
    readonly store: EntryStore;
    readonly autoRecovery: AutoRecovery;
    readonly guard: MetadataGuard;
    readonly instanceId: string;
  }> {
    const { config, ports, events } = this;
    const { disk } = ports;
    const { id, root, ledgerDirectory: directory } = config;
    disk.watch((fault) => this.filesLost(fault));
    yield* wait<void>((done) => disk.makeDirectory(directory, done));
    this.lock = yield* wait<DiskLock>((done) => disk.lock(directory, done));
    const hasJournal = yield* inspectDirectories(disk, config);
    const survey = yield* this.extraDirectories.check();
    const identity = { id, root, journalDirectory: config.journalName, ledgerDirectory: config.ledgerName };
    let enrolment = yield* checkIdentity(ports, directory, identity, { hasJournal, limbo: this.limbo });
    const autoRecovery = yield* AutoRecovery.open({ ...ports, network: ports.wire }, config, events);
    this.autoRecovery = autoRecovery;
    yield* this.extraDirectories.open(survey);
    const storeEvents = {
      failed: (error: Error): void => this.failed(error),
      spaceChanged: (): void => this.checkDiskSpace(),
      truncated: (bytes: number): void => events.journalTruncated?.(bytes),
      ledgerAdded: (ledgerId: bigint): void => this.guard?.ledgerAdded(ledgerId),
      corruptionFound: (data: CorruptData): void => events.corruptionFound?.(data),
    };
    const store = yield* wait<EntryStore>((done) => EntryStore.open(ports, config, storeEvents, done));
    this.store = store;
    if (this.failure !== undefined) store.fail(this.failure);
    yield* bindJournal(disk, config);
    if (enrolment === undefined) {
      const losses = yield* autoRecovery.findLosses(store);
      enrolment = yield* finishRejoin(ports, directory, identity);
      yield* this.limbo.enter(losses);
    }
    autoRecovery.expectCluster(enrolment.instanceId);
    const guard = new MetadataGuard({
      ...{ ...ports, ...enrolment, id, root, directory, store, ledgers: autoRecovery.ledgers },
      cookie: yield* this.extraDirectories.updateCookie(),
      checked: () => this.metadataChecked(),
      fencesRestored: (ledgers) => events.fencesRestored?.(ledgers),
      failed: (error) => store.fail(error),
    });
    this.guard = guard;
    if (this.stopped) guard.stop();
    yield* guard.start();
    return { store, autoRecovery, guard, instanceId: enrolment.instanceId };
  }

  private *watchDecommission(guard: MetadataGuard): Task<void> {
    const changed = (isLeaving: boolean): void =>
      this.setReadOnly(
        this.full,
        isLeaving ? "it is being decommissioned" : "its decommissioning was cancelled",
      );
    this.decommission = new DecommissionWatch({ ...this.ports, ...this.config, guard, changed });
    yield* this.decommission.start();
    if (this.stopped) throw new LogError("stopping", "the bookie is stopping");
  }

  /** Whether an operator is decommissioning this bookie, or has done so. */
  get isLeaving(): boolean {
    return this.decommission?.isLeaving === true;
  }

  private beginRepair(): void {
    const { store, guard, limbo } = this;
    if (store !== undefined && guard !== undefined)
      this.autoRecovery?.begin({ disk: this.ports.disk, store, limbo, guard });
  }

  private filesLost(fault: Error): void {
    if (this.store === undefined) this.failed(fault);
    else this.store.fail(fault);
  }

  private failed(error: Error): void {
    if (this.failure !== undefined) return;
    this.failure = error;
    this.collector?.stop();
    this.guard?.stop();
    this.registrar.update();
    this.events.failed(error);
  }

  /** Undefined until the metadata has been checked on this connection. */
  private availability(): Availability | undefined {
    const { guard, serving } = this;
    if (this.failure !== undefined) return "none";
    if (guard?.isCurrent !== true || serving === undefined) return undefined;
    if (guard.verdict.state === "foreign") return "none";
    return serving.readOnly || guard.verdict.state === "restored" ? "readonly" : "writable";
  }

  private metadataChecked(): void {
    this.registrar.update();
    const problem = this.describeVerdict();
    if (problem === this.reportedProblem) return;
    this.reportedProblem = problem;
    // Auto-recovery acts on the metadata, so it runs only while the metadata is verified.
    if (problem !== undefined) this.autoRecovery?.pause();
    else if (this.collector !== undefined) this.beginRepair();
    if (this.serving !== undefined || this.guard?.verdict.state !== "foreign")
      this.events.metadataProblem?.(problem);
  }

  private listen(bookie: Bookie, done: Done<Address>): void {
    const { listen, connectionsMax, limits } = this.config;
    const options = { address: listen, protocol: bookieProtocol, connectionsMax };
    this.listener = this.ports.wire.listen(
      options,
      (wire) => {
        const connection = new BookieConnection(wire, bookie, limits, () =>
          this.connections.delete(connection),
        );
        this.connections.add(connection);
        return connection;
      },
      done,
    );
  }

  private repeat(name: string, interval: Micros, run: () => void): void {
    const { clock } = this.ports;
    const next = (): void => {
      const timer = clock.at(clock.monotonic() + interval, () => {
        run();
        if (!this.stopped) next();
      });
      this.timers.set(name, timer);
    };
    next();
  }

  /**
   * A full disk makes the bookie read-only until space is freed. Writers move to other bookies; reads are
   * still served.
   */
  private checkDiskSpace(): void {
    const { store, serving } = this;
    if (store === undefined || serving === undefined || this.stopped) return;
    const full = store.isOutOfSpace;
    if (full === this.full) return;
    this.full = full;
    this.setReadOnly(full, full ? "the disk is full" : "disk space is available again");
  }

  private setReadOnly(readOnly: boolean, reason: string): void {
    const { serving } = this;
    const wanted = readOnly || this.config.readOnly || this.isLeaving;
    if (serving === undefined || serving.readOnly === wanted) return;
    serving.readOnly = wanted;
    this.registrar.update();
    this.events.readOnly(wanted, reason);
  }

  /** The steps before `stop`. A bookie owns nothing, and readers repeat their requests at another one. */
  drainSteps(): Drainable {
    const clients = [...this.connections];
    return {
      stopAccepting: () => {
        for (const client of clients) client.stopReading();
      },
      isBusy: () => clients.some(({ addsInFlight }) => addsInFlight > 0),
    };
  }

  /** Leaves the metadata client open. The caller owns it, and closing it ends the registration. */
  stop(done: () => void): void {
    this.stopped = true;
    this.registrar.stop();
    this.scrubber?.stop();
    this.collector?.stop();
    this.guard?.stop();
    this.decommission?.stop();
    this.autoRecovery?.stop();
    for (const timer of this.timers.values()) timer.cancel();
    this.serving?.stop();
    this.listener?.close();
    const close = (): void =>
      runTask(this.extraDirectories.close(), (error) => {
        rethrowBug(error);
        if (this.lock === undefined) this.ports.clock.soon(done);
        else this.lock.release(() => done());
      });
    if (this.store === undefined) close();
    else this.store.close(close);
  }
}
