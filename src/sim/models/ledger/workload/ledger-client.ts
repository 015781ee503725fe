import { type Call, type Done, runTask, type Task, wait } from "../../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import type { EventValue } from "../../../../core/io/events.ts";
import { isMetadataFault, type Metadata, MetadataFault } from "../../../../core/io/metadata.ts";
import { Ledgers } from "../../../../core/ledger/client/ledgers.ts";
import type { LedgerClientLimits } from "../../../../core/ledger/client/limits.ts";
import { ledgerEvent, ledgerName } from "../../../../core/ledger/events.ts";
import { LedgerFault, type LedgerFaultCode } from "../../../../core/ledger/fault.ts";
import { observe } from "../../../engine/hook.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import type { ClientFaults } from "../faults/client-faults.ts";
import type { JournalCrashes } from "../faults/journal-crashes.ts";
import type { ClusterPorts, LedgerCluster } from "../ledger-cluster.ts";
import type { LedgerModel } from "../model/ledger-model.ts";
import type { LedgerRegistry } from "../model/ledger-registry.ts";
import { AcknowledgementMonitor } from "../monitor/acknowledgement-monitor.ts";
import { BusyMonitor } from "../monitor/busy-monitor.ts";
import { observeRequests } from "../monitor/client-requests.ts";
import { watchBookieDiscovery } from "../monitor/discovery-monitor.ts";
import { WakeMonitor } from "../monitor/wake-monitor.ts";
import { WatchMonitor } from "../monitor/watch-monitor.ts";
import { EndQueryRules } from "../rules/end-query-rules.ts";
import { ForceRules } from "../rules/force-rules.ts";
import { ReadRules } from "../rules/read-rules.ts";
import { WriteBackRules } from "../rules/write-back-rules.ts";

const watchdogInterval: Micros = 500 * millisecond;
/** A connection may be dead without the client knowing, so the first attempts may fail even when all is calm. */
const attemptsMax = 3;

/** What the clients of a run share. */
export interface Workload {
  readonly cluster: LedgerCluster;
  readonly registry: LedgerRegistry;
  readonly clientFaults: ClientFaults;
  readonly limits: LedgerClientLimits;
  /** The largest entry that the bookies accept. */
  readonly entryBytesMax: number;
  /** Whether bookies may lose their disks. */
  readonly losesDisks: boolean;
  readonly recoveriesDuringForces: ServiceFault;
  /** How many bookies every ensemble leaves unused. */
  readonly spareBookies: number;
  /** In the order of their creation. */
  readonly models: LedgerModel[];
  /** The ledgers of which a bookie has returned a corrupt entry. */
  readonly corrupted: ReadonlySet<bigint>;
  readonly crashes: JournalCrashes;
  /** By the name of a reader: tells it about a new ledger. */
  readonly onCreated: Map<string, (model: LedgerModel) => void>;
  /** By the name of a reader: makes it recover a ledger at once. */
  readonly recoverers: Map<string, (model: LedgerModel) => void>;
}

/** A call that has not completed. */
interface Pending {
  readonly what: string;
  readonly model: LedgerModel | undefined;
  readonly startedAt: Micros;
  /** Since when the call has had all that it needs. */
  readonly calmSince: () => Micros;
}

export function isLedgerFault(error: unknown, ...codes: readonly LedgerFaultCode[]): error is LedgerFault {
  return error instanceof LedgerFault && codes.includes(error.code);
}

/**
 * One process with a ledger client. It checks what holds for every call: it completes once, in bounded time
 * while a quorum of its bookies is calm, and it fails only with an error that has a cause.
 */
export class SimLedgerClient {
  readonly workload: Workload;
  readonly ports: ClusterPorts;
  readonly name: string;
  readonly metadata: Metadata;
  readonly ledgers: Ledgers;
  readonly wakes: WakeMonitor;
  readonly acknowledgements: AcknowledgementMonitor;
  readonly forces: ForceRules;
  readonly endQueries: EndQueryRules;
  readonly reads: ReadRules;
  private readonly busy: BusyMonitor;
  private readonly life: number;
  private readonly pending = new Set<Pending>();
  /** When a metadata server last answered a read of each ledger's znode. */
  private readonly metadataReadAt = new Map<bigint, Micros>();
  private isClosed = false;

  constructor(workload: Workload, ports: ClusterPorts) {
    const { cluster, limits, clientFaults } = workload;
    const { clock, random, wire, events, process } = ports;
    this.workload = workload;
    this.ports = ports;
    this.name = process.id;
    this.life = process.life;
    const metadata = cluster.metadata(ports);
    this.metadata = metadata;
    this.ledgers = new Ledgers(
      { clock, random, network: wire, metadata, events },
      { root: cluster.root, limits },
    );
    this.wakes = new WakeMonitor(this);
    this.acknowledgements = new AcknowledgementMonitor(this);
    this.busy = new BusyMonitor(this);
    this.forces = new ForceRules(this);
    this.endQueries = new EndQueryRules(this);
    this.reads = new ReadRules(this);
    observeRequests(this.ledgers, [
      this.wakes,
      this.acknowledgements,
      this.busy,
      new WatchMonitor(this),
      this.forces,
      this.endQueries,
      this.reads,
      new WriteBackRules(this),
    ]);
    clientFaults.follow(this.name, metadata);
    watchBookieDiscovery(this);
    observe(metadata, "get", (call, path, done) =>
      call.before(done, (error) => {
        if (error === undefined || isMetadataFault(error, "no-node"))
          this.metadataReadAt.set(cluster.ledgerAt(path), this.now);
      }),
    );
    this.watchProgress();
  }

  get isRunning(): boolean {
    return this.ports.process.life === this.life && !this.isClosed;
  }

  /** Whether the client may start another operation. */
  get isActive(): boolean {
    return this.isRunning && !this.workload.cluster.areFaultsOver;
  }

  get now(): Micros {
    return this.workload.cluster.world.now();
  }

  /** The time within which a call completes, even if each of its steps runs into a timeout. */
  get completesWithin(): Micros {
    return 5 * this.workload.limits.readTimeout + 3 * second;
  }

  close(done: () => void): void {
    this.isClosed = true;
    this.ledgers.close();
    this.metadata.close(() => done());
  }

  /** Runs an activity again and again, until the faults end. */
  repeat(activity: () => Task<void>, pause: () => Micros): void {
    const { clock } = this.ports;
    clock.at(clock.monotonic() + pause(), () => {
      if (this.workload.cluster.world.isIdle()) this.repeat(activity, pause);
      else if (this.isActive) this.spawn(activity(), () => this.repeat(activity, pause));
    });
  }

  /** Errors of calls end the task. They have been checked by then. */
  spawn(task: Task<unknown>, then?: () => void): void {
    runTask(task, (error) => {
      if (error !== undefined && !(error instanceof LedgerFault) && !(error instanceof MetadataFault))
        throw error;
      then?.();
    });
  }

  *pause(span: Micros): Task<void> {
    const { clock } = this.ports;
    yield* wait<void>((done) => void clock.at(clock.monotonic() + span, () => done(undefined, undefined)));
  }

  /** Without this, a lagging metadata server may not know what another client has done. */
  sync(): Task<void> {
    return wait<void>((done) => this.metadata.sync(this.workload.cluster.root, done));
  }

  emit(action: string, { ledgerId }: LedgerModel, values: Record<string, EventValue> = {}): void {
    this.ports.events.emit(ledgerEvent(action, ledgerId, values));
  }

  /** Since when this client has been calm with a quorum of the ledger's bookies, or with all bookies. */
  calmSince(model: LedgerModel | undefined): Micros {
    const { clientFaults, cluster, registry } = this.workload;
    if (model === undefined)
      return clientFaults.someCalmSince(this.name, cluster.bookieIds, cluster.bookieIds.length);
    const { metadata } = model;
    if (metadata === undefined) return Number.POSITIVE_INFINITY;
    return Math.max(
      registry.ensembleChangedAt(model.ledgerId),
      clientFaults.quorumCalmSince(this.name, metadata),
    );
  }

  /**
   * Tracks a call.
   * @param allowed the errors that the caller checks itself.
   * @returns the callback for the call.
   */
  track<T>(
    what: string,
    model: LedgerModel | undefined,
    done: Done<T>,
    { allowed = [], calmSince = () => this.calmSince(model) }: CallOptions = {},
  ): Done<T> {
    const call: Pending = { what, model, startedAt: this.now, calmSince };
    this.pending.add(call);
    return (error, value) => {
      if (!this.pending.delete(call)) return this.fail("ledger-errors", model, `${what} completed twice`);
      if (error !== undefined && !isLedgerFault(error, ...allowed)) this.checkError(what, model, error);
      const isUnproven =
        model !== undefined && (this.metadataReadAt.get(model.ledgerId) ?? 0) < call.startedAt;
      if (isUnproven && isLedgerFault(error, "no-such-entry") && !model.isDeleted && this.isRunning)
        this.fail("ledger-errors", model, `${what} reported a missing entry without current metadata`);
      done(error, value);
    };
  }

  call<T>(what: string, model: LedgerModel | undefined, start: Call<T>, options?: CallOptions): Task<T> {
    return wait<T>((done) => start(this.track(what, model, done, options)));
  }

  /** Like `call`, for a call that is a task. It is retried, and must succeed if all that it needs is calm. */
  *retried<T>(what: string, model: LedgerModel, start: Call<T>, options?: CallOptions): Task<T> {
    const startedAt = this.now;
    for (let attempt = 1; ; attempt++) {
      try {
        return yield* this.call(what, model, start, options);
      } catch (error) {
        if (
          !isLedgerFault(error, "bookies-unavailable", "not-enough-bookies") ||
          !this.isRunning ||
          model.isDeleted
        )
          throw error;
        if (attempt === attemptsMax && this.calmSince(model) < startedAt - second)
          this.fail(
            "ledger-progress",
            model,
            `${what} failed ${attempt} times without a cause: ${error.message}`,
          );
        if (attempt === attemptsMax) throw error;
      }
      yield* this.pause(100 * millisecond);
    }
  }

  /** Checks that a call was refused with this code, or could not be decided. */
  *expectRefusal<T>(
    what: string,
    model: LedgerModel | undefined,
    code: LedgerFaultCode,
    start: Call<T>,
  ): Task<void> {
    try {
      yield* this.call(what, model, start, { allowed: [code] });
    } catch (error) {
      if (isLedgerFault(error, code)) return;
      throw error;
    }
    this.fail("ledger-errors", model, `${what} succeeded; expected ${code}`);
  }

  checkError(what: string, model: LedgerModel | undefined, error: unknown): void {
    if (!(error instanceof LedgerFault)) throw error;
    if (model !== undefined) this.emit(`fails to ${what.split(" ")[0]}`, model, { error: error.code });
    const { code, message } = error;
    if (isLedgerFault(error, "metadata-unavailable", "bookies-unavailable", "not-enough-bookies")) return;
    if (model?.isDeleted === true || (code === "client-closed" && this.isClosed)) return;
    if (code === "ledger-fenced" && model?.metadata?.state !== "OPEN") return;
    // A bookie with a new disk fences its open ledgers before it marks them as in recovery.
    if (code === "ledger-fenced" && this.workload.cluster.isFencedByRejoin(model?.ledgerId)) return;
    if (code === "damaged" && model !== undefined && this.workload.corrupted.has(model.ledgerId)) return;
    const checker = code === "no-such-entry" || code === "damaged" ? "ledgers-stay-whole" : "ledger-errors";
    this.fail(checker, model, `${what} failed with ${code}: ${message}`);
  }

  private watchProgress(): void {
    const { clock } = this.ports;
    const deadline = clock.monotonic() + watchdogInterval;
    clock.at(deadline, () => {
      if (this.isClosed) return;
      this.busy.check(deadline);
      const limit = this.now - this.completesWithin;
      for (const { what, model, startedAt, calmSince } of this.pending)
        if (startedAt < limit && calmSince() < limit)
          this.fail(
            "ledger-progress",
            model,
            `${what} does not complete, although all that it needs is undisturbed`,
          );
      this.watchProgress();
    });
  }

  waitingFor(): string | undefined {
    const [call] = this.pending;
    if (call === undefined || !this.isRunning) return undefined;
    return `${this.name} waits for its call to ${call.what}${call.model ? ` of ledger ${call.model.ledgerId}` : ""}`;
  }

  fail(checker: string, model: Pick<LedgerModel, "ledgerId"> | undefined, what: string): void {
    const about = model === undefined ? [] : [ledgerName(model.ledgerId)];
    this.workload.cluster.world.fail({
      checker,
      kind: checker === "ledger-progress" ? "liveness" : "safety",
      message: `${[this.name, ...about].join(", ")}: ${what}`,
      explanation:
        (model && this.workload.models.find(({ ledgerId }) => ledgerId === model.ledgerId)?.summary) ?? "",
      about,
    });
  }
}

interface CallOptions {
  readonly allowed?: readonly LedgerFaultCode[];
  readonly calmSince?: () => Micros;
}

/** Adapts a task to a call. */
export function callOf<T>(client: SimLedgerClient, task: () => Task<T>): Call<T> {
  return (done) => runTask(task(), (error, value) => client.ports.clock.soon(() => done(error, value as T)));
}
