import type { NodeId } from "../../../core/base/brand.ts";
import { LogError } from "../../../core/base/errors.ts";
import { runTask, type Task } from "../../../core/base/task.ts";
import { kibibyte, type Micros, mebibyte, millisecond, second } from "../../../core/base/units.ts";
import { DiskFault } from "../../../core/io/disk.ts";
import { drain } from "../../../core/io/drain.ts";
import { isMetadataFault, type Metadata, MetadataFault } from "../../../core/io/metadata.ts";
import { TaskHealth } from "../../../core/io/task-health.ts";
import type { WireNetwork } from "../../../core/io/wire.ts";
import {
  type BookieEvents,
  BookieNode,
  foreignMetadataProblem,
} from "../../../core/ledger/bookie/bookie-node.ts";
import type { BookieDirectories } from "../../../core/ledger/bookie/identity/directories.ts";
import { type BookieLimits, defaultBookieLimits } from "../../../core/ledger/bookie/limits.ts";
import type { SalvageOptions, SalvagePorts } from "../../../core/ledger/bookie/salvage/salvage.ts";
import type { CorruptData } from "../../../core/ledger/bookie/store/findings.ts";
import type { Journal } from "../../../core/ledger/bookie/store/journal.ts";
import type { BookieId } from "../../../core/ledger/metadata/ledger-metadata.ts";
import type { BookieRequest } from "../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../core/ledger/protocol/response.ts";
import type { StoreLimits } from "../../../core/storage/options.ts";
import { observe } from "../../engine/hook.ts";
import { brokenPrecondition, type Mismatch } from "../../engine/precondition.ts";
import type { MachinePorts, NodeSpec, SimNode } from "../../engine/scenario.ts";
import type { Role } from "../../engine/service.ts";
import { ServiceFault } from "../../engine/service-fault.ts";
import { inheritedNames } from "../log/checker/files/file-rules.ts";
import { ClientFaults } from "./faults/client-faults.ts";
import { foreignBookie } from "./faults/foreign-bookie.ts";
import { limits as clientLimits, type LedgerCluster } from "./ledger-cluster.ts";
import { measureVolume } from "./measure-volume.ts";
import { diskCapacity } from "./model/bookie-model.ts";
import type { Conditions } from "./model/bookie-refusals.ts";
import type { BookieMonitor } from "./monitor/bookie-monitor.ts";
import { BookieConnectionMonitor, type MonitoredBookie } from "./monitor/connection-monitor.ts";
import { watchCopies } from "./monitor/copy-monitor.ts";
import type { BookieFiles } from "./rules/bookie-files.ts";

const port = 3181;

/**
 * Small limits, so that what takes hours in production happens within a run: files roll, memory fills up, and
 * ledgers are garbage-collected.
 */
export const smallLimits: BookieLimits = {
  ...defaultBookieLimits,
  memtableBytesMax: 16 * kibibyte,
  entryBytesMax: 16 * kibibyte,
};
export const journal: StoreLimits = {
  segmentBytes: 256 * kibibyte,
  reserveBytes: 32 * kibibyte,
  batchBytesMax: 64 * kibibyte,
  readBytesMax: 64 * kibibyte,
  indexIntervalBytes: 8 * kibibyte,
  aheadBytes: 32 * kibibyte,
};

/** Half of the pauses and partitions end before a bookie counts as lost. */
export const repair: {
  readonly interval: Micros;
  readonly lostAfter: Micros;
  readonly openLedgerGrace: Micros;
  readonly fullAuditInterval: Micros;
  readonly ledgersInFlightMax: number;
} = {
  interval: 1 * second,
  lostAfter: 6 * second,
  openLedgerGrace: 2 * second,
  // No run lasts that long, so a full audit cannot hide what the regular ones miss.
  fullAuditInterval: 3_600 * second,
  ledgersInFlightMax: 4,
};

const scrub = { interval: 8 * second, bytesPerSecond: 16 * mebibyte, tick: 1 * second };

const statusInterval: Micros = 100 * millisecond;
/** A bookie whose disk has failed keeps serving reads for at most this long before it is restarted. */
const failedForMax: Micros = 1_500 * millisecond;

/** One process of a bookie. */
export interface BookieProcess {
  readonly id: BookieId;
  readonly machine: NodeId;
  readonly metadata: Metadata;
  readonly monitor: BookieMonitor;
  readonly node: BookieNode;
  readonly tasks: TaskHealth;
  readonly clock: MachinePorts["clock"];
  /** It was started in read-only mode. */
  readonly isReadOnly: boolean;
  readonly isRunning: boolean;
  readonly openConnections: number;
}

/** Checks bookies, or injects faults into them. */
export interface BookieObserver {
  /** The process has not opened any file yet. */
  booted?(bookie: BookieProcess): void;
  /** Runs an offline tool before the bookie starts. If it fails, the process exits. */
  prepare?(
    bookie: BookieProcess,
    ports: SalvagePorts,
    options: Omit<SalvageOptions, "force">,
  ): Task<void> | undefined;
  /** It is about to serve. `monitor.isLost` shows whether that is the first time since it lost its disk. */
  serving?(bookie: BookieProcess): void;
  /** It refuses to start. @returns whether this observer has caused that. */
  refused?(bookie: BookieProcess, error: Error): boolean;
  /** Whether this observer has corrupted its files since it started. */
  hasCorrupted?(bookie: BookieProcess): boolean;
  corruptionFound?(bookie: BookieProcess, data: CorruptData): void;
  /** As the auditor, it has finished a round. @param problems why each ledger is still under-replicated. */
  repairReported?(bookie: BookieProcess, problems: ReadonlyMap<bigint, string>): void;
  /** Called regularly, as an operator's monitoring would be. */
  status?(bookie: BookieProcess): void;
  /** @returns a frame to send instead. */
  sending?(
    bookie: BookieProcess,
    frame: Uint8Array,
    request: BookieRequest,
    response: BookieResponse,
  ): Uint8Array | undefined;
}

export interface BookieRoleOptions {
  readonly limits?: BookieLimits;
  readonly journal?: StoreLimits;
  readonly extraDirectories?: readonly string[];
  readonly observers?: readonly BookieObserver[];
  readonly clientFaults?: ClientFaults;
  /** The clients' ack quorum is their write quorum, so they need a writable bookie for every position of an ensemble. */
  readonly needsWholeEnsembles?: boolean;
}

interface MachineOptions extends Required<BookieRoleOptions> {
  startsReadOnly(node: string): boolean;
  readonly startsWithoutBatches: ServiceFault;
}

/**
 * Short timeouts, so that the remaining copies finish soon after the faults end, even if connections are dead
 * by then.
 */
const shortTimeouts = {
  ...clientLimits,
  readAheadEntriesMax: 16,
  readTimeout: 2 * second,
  addTimeout: 2 * second,
};

/** A bookie that cannot reach its metadata, or whose disk fails, exits, and its supervisor restarts it. */
class BookieMachine implements SimNode, BookieProcess, MonitoredBookie {
  readonly id: BookieId;
  readonly machine: NodeId;
  readonly metadata: Metadata;
  readonly monitor: BookieMonitor;
  readonly isReadOnly: boolean;
  readonly limits: BookieLimits;
  readonly clock: MachinePorts["clock"];
  readonly tasks = new TaskHealth();
  node: BookieNode;
  readonly cluster: LedgerCluster;
  readonly files: BookieFiles;
  private readonly host: string;
  private readonly ports: MachinePorts;
  private readonly options: MachineOptions;
  private readonly life: number;
  private readonly checkInherited: () => Mismatch | undefined;
  private connections: BookieConnectionMonitor[] = [];
  private slowedAt: Micros = 0;
  private lookupFailedAt: Micros = -1;
  private hasFailed = false;
  private isStopping = false;
  /** A start has failed, and the node is being stopped for the next attempt. */
  private isRetrying = false;

  constructor(
    cluster: LedgerCluster,
    { address, node, varyLimits }: NodeSpec,
    ports: MachinePorts,
    options: MachineOptions,
  ) {
    const { startsWithoutBatches, clientFaults, observers } = options;
    // Like a restart with another release, or with Apache's bookie, at the same address.
    const limits = startsWithoutBatches.strikes() ? { ...options.limits, batchAddsMax: 0 } : options.limits;
    this.isReadOnly = options.startsReadOnly(node);
    this.cluster = cluster;
    this.host = address.replace(/:\d+$/, "");
    this.id = `${this.host}:${port}`;
    this.machine = node;
    this.ports = ports;
    this.clock = ports.clock;
    this.life = ports.process.life;
    this.options = options;
    this.limits =
      varyLimits?.(limits, ["memtableBytesMax", "readCacheBytesMax", "connectionReadsMax"]) ?? limits;
    this.metadata = cluster.metadata(ports);
    this.files = cluster.assignNode(this.id, node, options.extraDirectories);
    this.monitor = cluster.watch(this.id);
    clientFaults.follow(node, this.metadata, this.id);
    this.watchLookups();
    this.checkInherited = inheritedNames(cluster.world.diskOf(node), "ledgers");
    this.node = this.create();
    for (const observer of observers) observer.booted?.(this);
    if (observers.length > 0) this.pollStatus();
  }

  private watchLookups(): void {
    const { metadata } = this;
    const noteFailure = (error: Error | undefined): void => {
      if (error !== undefined && !(isMetadataFault(error, "no-node") && this.node.isMetadataVerified))
        this.lookupFailedAt = this.cluster.world.now();
    };
    observe(metadata, "exists", (call, path, done) =>
      call.before(done, (error, stat) => {
        if (error === undefined && stat === undefined) this.monitor.foundMissing(this.cluster.ledgerAt(path));
      }),
    );
    observe(metadata, "get", (call, path, done) => {
      if (path.endsWith("/INSTANCEID")) this.monitor.checksInstanceId();
      call.before(done, noteFailure);
    });
    observe(metadata, "sync", (call, _path, done) => call.before(done, noteFailure));
  }

  get isRunning(): boolean {
    return this.ports.process.life === this.life && !this.isStopping;
  }

  get hasWaitingAdds(): boolean {
    return this.node.bookie?.admission.isIdle === false;
  }

  get isLookingUp(): boolean {
    return (this.node.bookie?.collected?.lookupsInFlight ?? 0) > 0;
  }

  get openConnections(): number {
    return this.connections.filter(({ isOpen }) => isOpen).length;
  }

  private pollStatus(): void {
    if (this.isStopping) return;
    const { clock, machine, node } = this;
    const { world } = this.cluster;
    const { clientFaults, observers } = this.options;
    const { isFull, isSmall } = clientFaults.diskOf(machine);
    const isSlowed = this.isLookingUp || this.hasFailed || isFull || isSmall;
    if (isSlowed) this.slowedAt = world.now();
    if (isSlowed || node.notReady.length > 0 || this.isReadOnly || node.isLeaving)
      clientFaults.noteFault(machine);
    const calmFor = world.now() - Math.max(this.slowedAt, world.undisturbedSince([machine]));
    this.connections = this.connections.filter(({ isOpen }) => isOpen);
    // A journal that has run out of space looks for more once per second.
    const margin = clientFaults.diskOf(machine).wasFull ? 2 * second : 0;
    for (const connection of this.connections) connection.checkProgress(calmFor - margin);
    for (const observer of observers) observer.status?.(this);
    clock.at(clock.monotonic() + statusInterval, () => this.pollStatus());
  }

  conditions(request?: BookieRequest): Conditions {
    const { node, limits } = this;
    const { hadError, wasFull } = this.options.clientFaults.diskOf(this.machine);
    const problem = node.metadataProblem;
    return {
      isReadOnly: this.isReadOnly || ((wasFull || this.monitor.isLeaving) && node.bookie?.readOnly === true),
      wasFull,
      mayFailReads: hadError || this.hasFailed || this.isStopping || this.isCorrupt,
      hasFailed: this.hasFailed,
      metadata:
        problem === undefined
          ? "verified"
          : problem.startsWith(foreignMetadataProblem)
            ? "foreign"
            : "restored",
      isInLimbo: request !== undefined && "ledgerId" in request && node.limbo.all.has(request.ledgerId),
      hasLookupFailed: this.lookupFailedAt === this.cluster.world.now(),
      isOverloaded:
        (node.entries?.journal.unsyncedBytes ?? 0) > limits.unsyncedBytesMax ||
        (node.entries?.memoryBytes ?? 0) > 3 * limits.memtableBytesMax,
      hasPollsMax: (node.bookie?.waitingReaders ?? 0) >= limits.longPollsMax,
      isStopping: this.isStopping,
    };
  }

  private get isCorrupt(): boolean {
    return this.options.observers.some((observer) => observer.hasCorrupted?.(this) === true);
  }

  sending(frame: Uint8Array, request: BookieRequest, response: BookieResponse): Uint8Array {
    const { status } = response;
    if (status === "ETOOMANYREQUESTS" || status === "EIO" || status === "EREADONLY")
      this.options.clientFaults.noteFault(this.machine);
    let sent = frame;
    for (const observer of this.options.observers)
      sent = observer.sending?.(this, frame, request, response) ?? sent;
    return sent;
  }

  private listen(
    ...[options, accept, done]: Parameters<WireNetwork["listen"]>
  ): ReturnType<WireNetwork["listen"]> {
    const { cluster, node, id } = this;
    for (const observer of this.options.observers) observer.serving?.(this);
    this.monitor.started(node);
    if (node.entries !== undefined) this.checkTrims(node.entries.journal);
    const unsynced = this.checkInherited();
    if (unsynced !== undefined)
      cluster.world.fail(
        brokenPrecondition("honest-sync", `${this.machine} starts`, unsynced, [`bookie ${id}`]),
      );
    const monitored: typeof accept = (connection) => {
      // Some of the probe's connections have a certificate with the role `read`.
      const { host, port } = connection.remote;
      const monitor = new BookieConnectionMonitor(
        this,
        connection,
        host === cluster.probeHost && port % 8 === 3,
      );
      if (this.options.observers.length > 0) this.connections.push(monitor);
      const handlers = accept(connection);
      return handlers && monitor.around(handlers);
    };
    return this.ports.wire.listen(options, monitored, done);
  }

  /** Few trims reach the end of a segment, so the rules for files see few of them. */
  private checkTrims(journal: Journal): void {
    observe(journal, "trim", (_call, index) => {
      const mismatch = this.files.checkMark(index);
      const action = `${this.machine} trims its journal`;
      if (mismatch !== undefined)
        this.cluster.world.fail(
          brokenPrecondition("removes-only-obsolete", action, mismatch, [`bookie ${this.id}`]),
        );
    });
  }

  private get directories(): BookieDirectories {
    return {
      journalDirectory: "journal",
      ledgerDirectory: "ledgers",
      journalName: "/journal",
      ledgerName: "/ledgers",
      extraDirectories: this.options.extraDirectories.map((directory) => ({
        directory,
        name: `/${directory}`,
      })),
    };
  }

  private create(): BookieNode {
    const { id, host, metadata, ports } = this;
    const { clock, disk, random, events } = ports;
    const { world } = this.cluster;
    const measure = measureVolume(world.diskOf(this.machine), world.draw("bookie.hasQuota", 0) % 2 === 0);
    const watched = watchCopies(this.cluster, ports);
    const wire: WireNetwork = {
      listen: (...on) => this.listen(...on),
      // A bookie refills itself and repairs itself independently, so both may copy the same entry.
      connect: (...to) => (to[0] === id ? ports.wire.connect(...to) : watched(...to)),
    };
    return new BookieNode(
      {
        id,
        root: this.cluster.root,
        listen: id,
        ...this.directories,
        service: { endpoints: [{ id: "bookie", host, port, protocol: "bookie-rpc" }], properties: [] },
        readOnly: this.isReadOnly,
        connectionsMax: 100,
        journal: this.options.journal,
        limits: this.limits,
        collectInterval: 5 * second,
        checkpointInterval: 1 * second,
        scrub,
        clientLimits: shortTimeouts,
        repair,
      },
      {
        clock,
        disk,
        wire,
        random,
        metadata,
        events,
        measure,
        tasks: this.tasks,
        capacity: () => diskCapacity,
      },
      this.nodeEvents(),
    );
  }

  /** A bookie restricts its service only with a cause. */
  private nodeEvents(): BookieEvents {
    const { monitor, cluster } = this;
    const disk = this.options.clientFaults.diskOf(this.machine);
    const report = (action: string, reason: string, hasCause: boolean): void => {
      this.ports.events.emit({ action, about: [`bookie ${this.id}`], values: { reason } });
      if (!hasCause)
        monitor.fail("bookie-refuses-with-cause", `restricts its service without a cause: ${reason}`);
    };
    return {
      failed: (error) => {
        report("stops writing as", error.message, disk.hadError);
        this.hasFailed = true;
        this.clock.soon(() => {
          if (!this.isStopping) monitor.failed(this.node);
        });
        this.exitAfter(this.ports.random.draw("bookie.failedFor", 0) % failedForMax);
      },
      corruptionFound: (data) => {
        this.ports.events.emit({
          action: "finds corruption on",
          about: [`bookie ${this.id}`],
          values: { part: data.part, path: data.path },
        });
        monitor.corruptionFound(data, disk.hadError || this.isCorrupt);
        for (const observer of this.options.observers) observer.corruptionFound?.(this, data);
      },
      repaired: (_entries, problems) => {
        for (const observer of this.options.observers) observer.repairReported?.(this, problems);
      },
      readOnly: (readOnly, reason) =>
        report("changes the mode of", reason, disk.wasFull || monitor.isLeaving || !readOnly),
      metadataProblem: (problem) =>
        report(
          "checks the metadata of",
          problem ?? "verified",
          cluster.hadWrongMetadata || monitor.mayBeRestored || monitor.isLeaving,
        ),
    };
  }

  private exitAfter(delay: Micros): void {
    const { world } = this.cluster;
    world.at(world.now() + delay, () => {
      if (this.isRunning) world.restart(this.machine);
    });
  }

  start(done: (error?: Error) => void): void {
    const options = { ...this.directories, journal: this.options.journal };
    const [tool] = this.options.observers.flatMap((one) => one.prepare?.(this, this.ports, options) ?? []);
    if (tool === undefined) return this.startNode(done);
    runTask(tool, (error) => {
      if (this.isStopping) return;
      if (error === undefined) this.startNode(done);
      else if (this.options.clientFaults.diskOf(this.machine).hadError) this.exitAfter(300 * millisecond);
      else done(error);
    });
  }

  private startNode(done: (error?: Error) => void): void {
    const { clock, cluster } = this;
    cluster.whenFormatted(clock, () =>
      this.node.start((error) => {
        // Ignore the result of a start that was interrupted by a stop.
        if (this.isStopping) return;
        if (error === undefined) return done();
        const disk = this.options.clientFaults.diskOf(this.machine);
        const isCaused = this.options.observers.some((observer) => observer.refused?.(this, error) === true);
        if (
          isCaused ||
          disk.hadError ||
          (disk.wasFull && error instanceof DiskFault && error.code === "full")
        )
          return this.exitAfter(300 * millisecond);
        const isRefused = error instanceof LogError && error.code === "wrong-cluster";
        if (!(error instanceof MetadataFault) && !(isRefused && cluster.hadWrongMetadata)) return done(error);
        this.isRetrying = true;
        this.node.stop(() => {
          this.isRetrying = false;
          // The new node recovers from the disk, also if the old one failed while it closed its journal.
          this.hasFailed = false;
          this.node = this.create();
          clock.at(clock.monotonic() + 100 * millisecond, () => this.startNode(done));
        });
      }),
    );
  }

  stop(done: () => void): void {
    this.isStopping = true;
    // A failed disk completes no further operation in order, so the supervisor does not wait for it.
    if (this.hasFailed || this.isRetrying) return this.clock.soon(done);
    drain(this.clock, this.node.drainSteps(), 0, () =>
      this.hasFailed ? done() : this.node.stop(() => this.metadata.close(() => done())),
    );
  }
}

/** Complete bookies, as they run in production. Every response is checked against `BookieModel`. */
export function bookies(cluster: LedgerCluster, options: BookieRoleOptions = {}): Role {
  const clientFaults = options.clientFaults ?? new ClientFaults(cluster.world);
  const readOnlyStarts = new ServiceFault(cluster.world, "readOnlyBookie");
  const all = {
    limits: smallLimits,
    journal,
    observers: [],
    extraDirectories: [],
    needsWholeEnsembles: false,
    ...options,
    clientFaults,
    startsReadOnly(node: string): boolean {
      // A bookie may stay read-only for good, and a cluster without spares can do without one at most.
      const machines = cluster.world.machines["bookie"] ?? [];
      const isDispensable =
        machines.length > 3 || (node === machines[0]?.node && !options.needsWholeEnsembles);
      return isDispensable && readOnlyStarts.strikes();
    },
    startsWithoutBatches: new ServiceFault(cluster.world, "bookieWithoutBatches"),
  };
  return {
    createNode: (spec, ports) => new BookieMachine(cluster, spec, ports, all),
    startForeign: foreignBookie(cluster, port),
  };
}
