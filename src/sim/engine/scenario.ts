import type { GroupId, NodeId } from "../../core/base/brand.ts";
import type { Release } from "../../core/base/releases.ts";
import type { Done } from "../../core/base/task.ts";
import type { Micros } from "../../core/base/units.ts";
import type { Clock } from "../../core/io/clock.ts";
import type { Events } from "../../core/io/events.ts";
import type { Address, Network } from "../../core/io/network.ts";
import type { Random } from "../../core/io/random.ts";
import type { WireNetwork } from "../../core/io/wire.ts";
import type { GroupConfig } from "../../core/node/config.ts";
import type { NodePorts } from "../../core/node/ports.ts";
import type { Retention } from "../../core/node/snapshot/retention.ts";
import type { NemesisFault } from "../faults/catalogue.ts";
import type { Burst, FaultControls } from "../faults/fault-controls.ts";
import type { NemesisPlan } from "../faults/plan.ts";
import type { Regime } from "../faults/regimes.ts";
import type { FaultRanges, FaultSettings } from "../faults/settings.ts";
import type { Decision } from "../world/decisions.ts";
import type { SimProcess } from "../world/process.ts";
import type { TimedTraceEvent } from "../world/trace-sink.ts";
import type { NodeAtEnd, Violation } from "./checker.ts";
import type { History } from "./history.ts";
import type { CreateService } from "./service.ts";
import type { Situation } from "./situations.ts";
import type { VaryLimits } from "./unequal-limits.ts";

/** The number of voters in a simulated group. */
export type NodeCount = 1 | 2 | 3 | 5 | 7;
export const nodeCounts: readonly NodeCount[] = [1, 2, 3, 5, 7];

/**
 * Limits on faults.
 * - `recoverable`: at most a minority of the voters is corrupt or wiped at a time. Safety and liveness are
 *   checked. All nodes may crash together, since synced data survives.
 * - `unrestricted`: only safety is checked.
 */
export type FaultBudgetKind = "recoverable" | "unrestricted";

/** The workload of a scenario. Rates are per simulated second, over all clients. */
export interface WorkloadOptions {
  readonly clients: number;
  readonly appendsPerSecond: number;
  readonly getsPerSecond: number;
  readonly readIndexesPerSecond: number;
  /** Tails that follow the log from its start. */
  readonly tails: number;
  readonly payloadBytesMin: number;
  readonly payloadBytesMax: number;
  /** Bodies in one append call. */
  readonly batchMax: number;
  /**
   * After about this long, a client abandons its calls in flight and reconnects with a new session. Default
   * 0: never.
   */
  readonly sessionSpan?: Micros;
  /** About this often, a client issues a burst of reads, tails or large appends. Default: never. */
  readonly burstEvery?: Micros;
  /** About this often, a leadership transfer to a random node is requested. Default 0: never. */
  readonly transferEvery?: Micros;
  /** Clients per group that only tail its log, from the first index and for the whole run. Default 0. */
  readonly watchers?: number;
}

/** Lower bounds for the median of many runs, so that a scenario cannot become trivial unnoticed. */
export interface Floor {
  readonly simulated: Micros;
  readonly acked: number;
  readonly faults: number;
}

/** The number of machines of each of a service's kinds. */
export type MachineCounts = { readonly [kind: string]: number };

/** What to simulate: the machines, the workload and the faults. */
export interface Scenario {
  readonly name: string;
  /** One line for `--list`. */
  readonly summary: string;
  /** The group sizes that the seed picks from. If empty, the log is not simulated. */
  readonly nodes: readonly NodeCount[];
  /** The number of nodes that start outside all groups and wait to be added. Default 0. */
  readonly joiners?: number;
  /** Groups per process: a number, or a list that the seed picks from. Default 1. */
  readonly groups?: number | readonly number[];
  /** Machines of each of the service's kinds: a number, or a list that the seed picks from. */
  readonly roles?: { readonly [kind: string]: number | readonly number[] };
  /** The kinds whose machines are clients. The settings `client.*` apply to them, and `load.clients` limits their number. */
  readonly clientRoles?: readonly string[];
  /** A crash waits for a few turns of its process. Set this limit if processes may be idle for long. */
  readonly crashWithin?: Micros;
  /** The names of a kind's machines, instead of `bookie0`, `bookie1` and so on. */
  readonly machineNames?: { readonly [kind: string]: readonly string[] };
  /**
   * The fewest machines of each kind that the service works with. Shrinking goes down to these. Default: the
   * numbers picked.
   */
  readonly rolesMin?: MachineCounts;
  /** A service that runs next to the log, or without it; see `service.ts`. */
  readonly createService?: CreateService;
  /**
   * Scenarios of services without the log. Every fourth seed runs one of them, with its faults at random
   * intervals.
   */
  readonly services?: readonly Scenario[];
  /** How long faults are injected. Healing and the final checks follow. */
  readonly duration: Micros;
  readonly budget: FaultBudgetKind;
  readonly workload: WorkloadOptions;
  readonly faults: FaultRanges;
  /** Lasting conditions, of which some seeds pick one or more. They take precedence over `faults`. */
  readonly regimes?: readonly Regime[];
  /** Rare situations that a batch of runs must cover. */
  readonly reaches?: readonly Situation[];
  /** Lower bounds for the median of many runs. */
  readonly floor?: Floor;
  /** Which faults the nemesis injects, and how often. Each has the knob `nemesis.NAME`. */
  readonly disturbances?: NemesisPlan;
  /** Fails one node at a time, and checks progress during the faults. Use it without other faults. */
  readonly hasFaultyMinority?: boolean;
  /** Returns the controls that one fault of the catalogue uses, which may hide some machines from it. */
  readonly restrictFault?: (fault: NemesisFault, controls: FaultControls) => FaultControls;
  /** Schedules custom faults that the catalogue does not have. Called once, at the start of a run. */
  nemesis?(world: FaultControls): void;
}

/** The ports of a simulated process. */
export interface MachinePorts extends NodePorts {
  /** For external wire protocols. */
  readonly wire: WireNetwork;
  /** The process itself, for simulated ports that a service provides, such as `SimMetadata`. */
  readonly process: SimProcess;
  readonly events: Events;
}

/** A machine and where its process listens. The same host may listen on other ports too. */
export interface MachineAddress {
  readonly node: NodeId;
  readonly address: Address;
}

/** A client process: its ports, and its number, counted from 0. */
export interface ClientHost {
  readonly client: number;
  readonly name: string;
  readonly clock: Clock;
  readonly network: Network;
  readonly wire: WireNetwork;
  readonly process: SimProcess;
  readonly random: Random;
  readonly events: Events;
}

/** What the workload may see of the world. */
export interface WorkloadWorld {
  readonly nodes: readonly MachineAddress[];
  readonly groups: readonly GroupId[];
  now(): Micros;
  draw(stream: string, key: number): number;
  /** Creates a client process. Faults never stop it. */
  client(): ClientHost;
  /** Calls `act` at time `at`. */
  at(at: Micros, act: () => void): void;
  /** The bytes left for client entries on a node that cannot extend its log. Undefined for any other. */
  clientSpace?(node: NodeId, group: GroupId): number | undefined;
  /** Ends the run because a response to a client violates a property. */
  fail(violation: Violation): void;
}

/** The workload, as the run drives it. */
export interface WorkloadPort {
  start(): void;
  /** Pauses or resumes new calls. Calls in flight continue. */
  pause?(paused: boolean): void;
  /** Stops addressing requests to these nodes. Replaces the previous list. */
  avoid?(nodes: readonly NodeId[]): void;
  /** If true, calls do not time out. */
  patient?(patient: boolean): void;
  /** Each group receives an append at once. */
  appendNow?(): void;
  /** Every client issues a burst of reads or large appends. */
  burst?(what: Burst): void;
  /** Many new clients connect to a group at the same time, and then leave. */
  crowd?(group: GroupId): void;
  /** Stops making new calls. Calls in flight continue. */
  stop(): void;
  /** Entries whose append was acknowledged so far. */
  readonly acked: number;
  /**
   * Reads the whole log back, linearizably, after `stop`. `done` receives an error if that fails. In an
   * unrestricted run, neither an error nor a missing callback is a violation.
   */
  finish(done: Done<void>): void;
  /**
   * Describes a call made after `since` that has had no response for `within`. Undefined if there is none.
   */
  overdue?(since: Micros, within: Micros): string | undefined;
  /** Describes what the workload is waiting for. Used as the text of a liveness violation. */
  waitingFor(): string;
  readonly histories: readonly History[];
}

/** A node as the simulator runs it. */
export interface SimNode {
  start(done: (error?: Error) => void): void;
  stop(done: () => void): void;
  /** Sets read-only mode for all groups of the node, as an operator would. */
  setReadOnly?(on: boolean): void;
  /** Called when the process has exited or crashed, before its disk loses unsynced data. */
  ended?(how: "kill" | "power"): void;
}

/** The configuration of a simulated node, for one start of its process. */
export interface NodeSpec extends MachineAddress {
  /** The configured voters of its groups, including itself. */
  readonly peers: readonly MachineAddress[];
  /** Members that never vote. If it is one of them, `peers` does not include it. */
  readonly observers?: readonly MachineAddress[];
  /** Whether its groups may have 4 or 6 voters. */
  readonly allowsEvenSizes?: boolean;
  /** Restricts who may write the logs of its groups. */
  readonly writers?: Pick<GroupConfig, "whyClientsCannotWrite" | "isForwardedEntry">;
  /** Whether it starts outside its groups and waits to be added. */
  readonly joins: boolean;
  readonly groups: readonly GroupId[];
  readonly readOnly: boolean;
  readonly compatibleWith?: Release | undefined;
  /** The offset from the usual session limit, until the next restart. May be negative. */
  readonly sessionsAside: number;
  /** Lowers some limits until the next restart, in runs whose servers are configured differently. */
  readonly varyLimits?: VaryLimits;
  /** What this start adds to the election timeouts. */
  readonly timeoutOffset?: Micros;
  /** Retain at least this many bytes of each log. 0 retains everything. */
  readonly keepBytes: number;
  /** Replaces the retention that `keepBytes` implies. */
  readonly retention?: Retention;
  /** Log growth between two checkpoints, in bytes. 0 disables checkpoints. */
  readonly checkpointBytes: number;
  /** Receives the violations of checks that run inside the process. Without it they are skipped. */
  readonly report?: { fail(violation: Violation): void } | undefined;
}

/** Creates a machine's process, at every start. */
export type CreateNode = (spec: NodeSpec, ports: MachinePorts) => SimNode;
/** Creates the clients of one run. */
export type CreateWorkload = (world: WorkloadWorld, options: WorkloadOptions) => WorkloadPort;

/**
 * How a run ended.
 * - `pass`: no property was violated.
 * - `safety`: an invariant was violated.
 * - `liveness`: expected progress did not occur in time.
 * - `crash`: simulated code threw an exception.
 * - `nondeterminism`: two runs of one seed differ.
 */
export type Verdict = "pass" | "safety" | "liveness" | "crash" | "nondeterminism";

/** The options of `runSeed` and `SimRun`. They take precedence over the scenario. */
export interface RunOptions {
  /** How long faults are injected. Default: the scenario's duration. */
  readonly duration?: Micros;
  /** The number of log nodes. By default the seed picks one of the scenario's. */
  readonly nodes?: number;
  /** Machine counts for the service's kinds. The seed picks those that are omitted. */
  readonly roles?: MachineCounts;
  /** Settings by dotted path, as `--override` gives them. */
  readonly overrides?: Readonly<Record<string, string>>;
  /** False disables core's assertions during the run. */
  readonly assertions?: boolean;
  /** If it returns true, the run continues, so that the violation does not hide those of other checkers. */
  readonly ignoresViolation?: (violation: Violation) => boolean;
  /** Receives every trace event. */
  readonly listener?: (event: TimedTraceEvent) => void;
  /** "record" returns the decisions in the result. A list is replayed instead of making random decisions. */
  readonly decisions?: "record" | readonly Decision[];
  /** If set, only faults of these kinds occur. The kinds are those of the recorded decisions. */
  readonly faultKinds?: readonly string[];
  /** The effective settings of the run that is replayed, before overrides. */
  readonly settings?: Readonly<Partial<FaultSettings>>;
  /** Replaces core's node, for example in tests of the simulator itself. */
  readonly createNode?: CreateNode;
  readonly createWorkload?: CreateWorkload;
}

/** The name of the checker that found a violation. */
export function checkerName({ checker }: { readonly checker: string }): string {
  return checker;
}

/** The violation that ended a run, and its simulated time. */
export interface RunViolation extends Pick<Violation, "message" | "explanation" | "about"> {
  readonly checker: string;
  readonly atMicros: Micros;
}

/** The verdict and the statistics of a finished run. */
export interface RunResult {
  readonly scenario: string;
  readonly seed: number;
  readonly verdict: Verdict;
  readonly simulatedMicros: Micros;
  /** The number of events that the scheduler executed. */
  readonly events: number;
  /** The number of acknowledged client operations. */
  readonly acked: number;
  readonly elections: number;
  /** How often each kind of fault occurred. */
  readonly faults: Readonly<Record<string, number>>;
  /** Identifies the run: the same scenario, seed and options produce the same hash. */
  readonly traceHash: string;
  /** Absent if the run passed. */
  readonly violation?: RunViolation;
  /** Present if the option `decisions` was set. */
  readonly decisions?: readonly Decision[];
  readonly settings: Readonly<FaultSettings>;
  readonly nodes: number;
  /** The machines of a service. */
  readonly roles: MachineCounts;
  /** The number of log nodes plus service machines. */
  readonly machines: number;
  /** How often each rare situation occurred. */
  readonly situations: Readonly<Partial<Record<Situation, number>>>;
  /** How often each nemesis fault was injected. */
  readonly disturbances: Readonly<Partial<Record<NemesisFault, number>>>;
  readonly atEnd: readonly NodeAtEnd[];
}

/** No client requests at all. */
export const noWorkload: WorkloadOptions = {
  clients: 0,
  appendsPerSecond: 0,
  getsPerSecond: 0,
  readIndexesPerSecond: 0,
  tails: 0,
  payloadBytesMin: 0,
  payloadBytesMax: 0,
  batchMax: 1,
};
