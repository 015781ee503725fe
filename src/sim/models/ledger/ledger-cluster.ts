import type { NodeId } from "../../../core/base/brand.ts";
import { runTask, type Task } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { Clock } from "../../../core/io/clock.ts";
import type { Metadata } from "../../../core/io/metadata.ts";
import { Ledgers } from "../../../core/ledger/client/ledgers.ts";
import type { LedgerClientLimits } from "../../../core/ledger/client/limits.ts";
import { formatCluster } from "../../../core/ledger/metadata/cluster.ts";
import type { BookieId } from "../../../core/ledger/metadata/ledger-metadata.ts";
import { ledgerIdOf, ledgerPath } from "../../../core/ledger/metadata/ledger-path.ts";
import type { BookieRequest } from "../../../core/ledger/protocol/request.ts";
import type { Status } from "../../../core/ledger/protocol/status.ts";
import type { ClientHost, MachinePorts } from "../../engine/scenario.ts";
import type { Role, ServiceWorld } from "../../engine/service.ts";
import { ServiceFault } from "../../engine/service-fault.ts";
import type { ServiceFaultName } from "../../faults/catalogue.ts";
import { type EnsembleView, SimEnsemble } from "../metadata/ensemble.ts";
import { ReplicatedEnsemble } from "../metadata/replicated-ensemble.ts";
import { SimMetadata } from "../metadata/sim-metadata.ts";
import { BookieMonitor } from "./monitor/bookie-monitor.ts";
import { BookieFiles } from "./rules/bookie-files.ts";
import { type MetadataRule, watchMetadata } from "./rules/metadata-rules.ts";

const root = "/ledgers";
/** Shorter than many pauses, so that other processes take over from one that later resumes. */
export const sessionTimeout: Micros = 2 * second;

/** The production limits, except that minutes become seconds. */
export const limits: Partial<LedgerClientLimits> = { suspicionTime: 2_000 * millisecond };

/** With the fault `metadataLag`, reads without a sync are this stale. */
const metadataLag: Micros = 400 * millisecond;

/** The ports that a machine or a client needs to reach the cluster. */
export type ClusterPorts = Pick<
  MachinePorts | ClientHost,
  "clock" | "random" | "wire" | "process" | "events"
>;

/** Sees the requests that reach bookies from ledger clients, which are named by their process. */
export interface RequestObserver {
  arrived?(client: string, bookie: BookieId, request: BookieRequest): void;
  answered(client: string, bookie: BookieId, request: BookieRequest, status: Status): void;
}

/** What the processes of a run share: a simulated metadata ensemble that contains one bookie cluster. */
export class LedgerCluster {
  readonly root: string = root;
  readonly ensemble: EnsembleView;
  /** The role of the machines called `metadata`. A run without any uses `singleTree` instead. */
  readonly metadataServers: Role;
  readonly singleTree: SimEnsemble;
  private readonly servers: ReplicatedEnsemble | undefined;
  /** Called while the bookie's model still describes the lost disk. */
  onLostDisk: (bookie: BookieId) => void = () => undefined;
  readonly world: ServiceWorld;
  /** The address of the client that speaks the bookie protocol directly. */
  probeHost: string | undefined;
  readonly metadataRules: MetadataRule[] = [];
  readonly requestObservers: RequestObserver[] = [];
  /** The name of each process that uses the metadata, by its IP address. */
  readonly clientNames: Map<string, string> = new Map();
  private readonly files = new Map<BookieId, BookieFiles>();
  /** The session of each process since its last restart. */
  private readonly sessions = new Map<string, SimMetadata>();
  private readonly watches = new Map<BookieId, BookieMonitor>();
  private readonly bookies = new Map<NodeId, BookieId>();
  /** The ensemble that the bookies reach instead of `ensemble`. */
  private wrongMetadata: SimEnsemble | undefined;
  /** The timeout of new sessions with `singleTree`. */
  sessionTimeout: Micros = sessionTimeout;
  private isFormatted = false;
  private isHealed = false;

  /** @param prepare creates anything else that must exist before the machines start. */
  constructor(service: ServiceWorld, prepare?: (metadata: Metadata) => Task<void>) {
    const { world, client } = service;
    this.world = service;
    const breaks = this.fault("metadataBreak");
    const mayBreak = (): boolean => this.isFormatted && breaks.isActive;
    const { metadata: machines = [] } = service.machines;
    const servers = new ReplicatedEnsemble(machines);
    this.metadataServers = servers.role;
    this.servers = machines.length === 0 ? undefined : servers;
    this.singleTree = new SimEnsemble(world, {
      latencyMin: 0.2 * millisecond,
      latencyMax: 3 * millisecond,
      get breakEvery() {
        return mayBreak() ? breaks.rate : 0;
      },
    });
    this.ensemble = this.servers ?? this.singleTree;
    world.trace.add({
      kinds: ["fault"],
      onEvent: (event) => {
        const bookie =
          event.kind === "fault" && event.fault === "wipe"
            ? this.bookies.get(event.node as NodeId)
            : undefined;
        if (bookie === undefined) return;
        this.loseDisk(bookie);
      },
    });
    const { clock, process } = client();
    world.steps.exempt(process);
    // Format a single tree in any case: faults may interrupt a format on servers, and it is not repeatable.
    const metadata = new SimMetadata(this.singleTree, process, clock);
    runTask(format(metadata, prepare), (error) => {
      if (error !== undefined) throw error;
      metadata.close(() => undefined);
      const formatted = (): void => {
        this.isFormatted = true;
      };
      if (this.servers !== undefined) return this.servers.load(client(), this.singleTree, formatted);
      formatted();
      if (new ServiceFault(service, "metadataLag").strikes()) this.singleTree.lagBy(metadataLag);
      this.partitionFromMetadata(this.fault("metadataPartition"));
    });
  }

  /** A fault that ends when the cluster is healed. */
  fault(name: ServiceFaultName): ServiceFault {
    return new ServiceFault(this.world, name, () => this.isHealed);
  }

  /** Partitions one machine at a time from the metadata servers, often for longer than its session timeout. */
  private partitionFromMetadata(fault: ServiceFault): void {
    fault.repeat(({ choose, draw }) => {
      const name = choose(this.sessions.keys()) ?? "";
      const session = this.sessions.get(name);
      if (session === undefined) return;
      fault.struck();
      this.cut(name, session, draw("lasts", 12 * second));
    });
  }

  get areFaultsOver(): boolean {
    return this.isHealed;
  }

  /** Ends all faults. */
  heal(): void {
    this.isHealed = true;
    for (const session of this.sessions.values()) session.partitioned = false;
    if (this.wrongMetadata !== undefined) this.connectBookiesTo(this.singleTree);
  }

  /** Waits for the format, because machines start as soon as the run does. */
  whenFormatted(clock: Clock, run: () => void): void {
    if (this.isFormatted) return run();
    clock.at(clock.monotonic() + 10 * millisecond, () => this.whenFormatted(clock, run));
  }

  loseDisk(bookie: BookieId): void {
    this.onLostDisk(bookie);
    this.watch(bookie).lostDisk();
  }

  /** Records which machine a bookie runs on, and checks its files from now on. */
  assignNode(bookie: BookieId, node: NodeId, extraDirectories: readonly string[]): BookieFiles {
    const { world } = this;
    this.bookies.set(node, bookie);
    return this.files.getOrInsertComputed(
      bookie,
      () => new BookieFiles(world, world.diskOf(node), this.watch(bookie), extraDirectories),
    );
  }

  filesOf(bookie: BookieId): BookieFiles | undefined {
    return this.files.get(bookie);
  }

  machineOf(bookie: BookieId): string {
    return [...this.bookies].find(([, id]) => id === bookie)?.[0] ?? bookie;
  }

  /** The id of the ledger with this znode; -1 for any other path. */
  ledgerAt(path: string): bigint {
    return ledgerIdOf("hierarchical", path.slice(root.length + 1)) ?? -1n;
  }

  get bookieIds(): readonly BookieId[] {
    return [...this.bookies.values()];
  }

  /** Whether the bookies have ever been connected to the wrong metadata. */
  hadWrongMetadata = false;

  connectBookiesTo(ensemble: SimEnsemble): void {
    this.wrongMetadata = ensemble === this.singleTree ? undefined : ensemble;
    this.hadWrongMetadata = true;
    for (const node of this.bookies.keys()) this.sessions.get(node)?.moveTo(ensemble);
  }

  /** Whether the bookie on this machine has served since it lost its disk, and has no ledger in limbo. */
  hasRejoined(node: NodeId): boolean {
    const bookie = this.bookies.get(node);
    return bookie !== undefined && !this.watch(bookie).isLost && !this.watch(bookie).hasLimbo();
  }

  isFencedByRejoin(ledgerId: bigint | undefined): boolean {
    return [...this.watches.values()].some(({ fencedByRejoin }) => fencedByRejoin.has(ledgerId ?? -1n));
  }

  /** The bookie's monitor, which outlives its processes. */
  watch(bookie: BookieId): BookieMonitor {
    const known = this.watches.get(bookie);
    if (known !== undefined) return known;
    const watch = new BookieMonitor(this.world, bookie, (ledgerId) =>
      this.ensemble.view(`${this.root}/${ledgerPath("hierarchical", ledgerId)}`),
    );
    this.watches.set(bookie, watch);
    return watch;
  }

  /** The timeout of new sessions, with either kind of ensemble. */
  get grantedSessionTimeout(): Micros {
    return this.servers?.sessionTimeout ?? this.sessionTimeout;
  }

  /** Creates a session for this process. */
  metadata(ports: ClusterPorts): Metadata {
    const metadata = this.connect(ports);
    this.clientNames.set(this.world.world.network.hostOf(ports.process), ports.process.id);
    watchMetadata(this.world, ports.process.id, metadata, this.metadataRules);
    return metadata;
  }

  private connect(ports: ClusterPorts): Metadata {
    if (this.servers !== undefined) return this.servers.connect(ports);
    const { process, clock } = ports;
    const wrong = this.bookies.has(process.id as NodeId) ? this.wrongMetadata : undefined;
    const session = new SimMetadata(wrong ?? this.singleTree, process, clock, this.sessionTimeout);
    this.sessions.set(process.id, session);
    process.cutOffMetadata = () => {
      this.world.world.count("metadata-cut");
      this.cut(process.id, session, 2 * sessionTimeout);
    };
    return session;
  }

  /** Partitions a machine's current process from `singleTree`. */
  cutOff(machine: string, span: Micros): void {
    const session = this.sessions.get(machine);
    if (session !== undefined) this.cut(machine, session, span);
  }

  private cut(name: string, session: SimMetadata, span: Micros): void {
    const { world } = this.world;
    world.trace.fault(name, "metadata-cut", "");
    session.partitioned = true;
    world.scheduler.call(world.scheduler.now + span, () => {
      session.partitioned = false;
    });
  }

  ledgers({ clock, random, wire, events }: ClusterPorts, metadata: Metadata): Ledgers {
    return new Ledgers({ clock, random, network: wire, metadata, events }, { root, limits });
  }
}

function* format(metadata: Metadata, prepare?: (metadata: Metadata) => Task<void>): Task<void> {
  yield* formatCluster(metadata, root, { layout: "hierarchical", instanceId: "cluster" });
  if (prepare !== undefined) yield* prepare(metadata);
}
