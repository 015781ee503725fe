/**
 * The messages between `simulate` and the child process that runs its simulations. All are plain data. Other
 * folders import only these types from `src/simulate/guest`, never its code.
 */
import type { Micros } from "../../core/base/units.ts";
import type { NemesisFault } from "../../sim/faults/catalogue.ts";
import type { NemesisPlan } from "../../sim/faults/plan.ts";
import type { FaultRanges, FaultSettings } from "../../sim/faults/settings.ts";
import type { Decision } from "../../sim/world/decisions.ts";
import type { Workloads } from "./history/types.ts";
import type { RaceResult } from "./races/results.ts";

/** What a simulated process runs. */
export interface ProgramPlan {
  /** The real, absolute path of the main module. */
  readonly entry: string;
  /**
   * An ES module whose default export is the client or a stand-in's handler. It replaces the contents of
   * `entry`, which then only locates its imports and names it in stack traces.
   */
  readonly source?: string;
  readonly args: readonly string[];
  /** Options of the `node` command. */
  readonly execArgv?: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** For each package name, the package or the real path to load instead, and the directory to resolve that from. */
  readonly aliases?: { readonly root: string; readonly targets: Readonly<Record<string, string>> };
  /** The absolute working directory. It is created if it does not exist. */
  readonly cwd: string;
  /** Files that are durable on the disk before the first start, by path relative to `cwd` or absolute. */
  readonly files: Readonly<Record<string, string | Uint8Array>>;
}

export interface HostPlan extends ProgramPlan {
  /** A DNS name, other than `client`, `localhost` and the names of the metadata servers. */
  readonly name: string;
  /** Whether a supervisor restarts the process when it exits. If not, an exit fails the run. */
  readonly restart: boolean;
  /** Whether only the faults that name it affect it. */
  readonly isSpared?: boolean;
  /** Set if the main module exports a handler. Each start gets a copy of `state`. */
  readonly standIn?: { readonly ports: readonly number[]; readonly state: unknown };
  /** Set for a built-in server. `kind` is its folder in `src/simulate/guest/databases`, which defines `settings`. */
  readonly database?: { readonly kind: string; readonly settings: unknown };
}

export interface ClientPlan extends ProgramPlan {
  /** Passed to the client as `sim.data`. */
  readonly data?: unknown;
}

/** What to simulate, already validated. */
export interface Plan {
  readonly name: string;
  /** The project's real directory, for reports. */
  readonly root?: string;
  readonly hosts: readonly HostPlan[];
  /** The number of metadata servers, `metadata0:2181` and so on. */
  readonly metadata: number;
  readonly client: ClientPlan;
  /** Runs on the client's machine before the faults. `id` is unique to the call of `simulate`. */
  readonly setup?: ProgramPlan & { readonly id: string };
  /** Real directories that every process sees at the same path. Changes stay on the simulated disk. */
  readonly mounts: readonly string[];
  /** How long faults are injected. */
  readonly duration: Micros;
  /** How long the client may run after that. */
  readonly clientWithin: Micros;
  readonly faults: FaultRanges;
  readonly nemesis: NemesisPlan;
  /** The hosts of the faults that name some. */
  readonly targets?: { readonly [fault in NemesisFault]?: readonly string[] };
  /** Probabilities above 0. */
  readonly databaseFaults?: { readonly [fault in DatabaseFault]?: number };
  readonly requestFaults?: RequestFaultPlan;
  /** The keys of the option `faults` that a preset has added. Each seed injects only some of them. */
  readonly presetFaults?: readonly string[];
  /** Set if the client is a script whose requests are searched for races. It then returns a `RaceResult`. */
  readonly races?: RacePlan;
}

export interface RacePlan {
  readonly ignore: readonly string[];
  readonly accept: readonly string[];
  /** The name of the one finding to look for. */
  readonly only: string | undefined;
  /** The real time after which no further pair starts. */
  readonly budgetMs: number | undefined;
  readonly crashes: boolean;
}

/** The result so far. Its findings are sent only when they have changed. */
export type RaceProgress = Omit<RaceResult, "findings"> & Partial<RaceResult>;

export type ScheduledRequestFault = "releaseTogether" | "stallRequest";

export type RequestFaultPlan = { readonly duplicateRequest?: number } & {
  readonly [fault in ScheduledRequestFault]?: { readonly mean: Micros; readonly hosts: readonly string[] };
};

export type DatabaseFault = "postgres.resetAfterCommit" | "postgres.tooManyConnections";

/** One run. The optional fields are those of the shrinker's `Attempt`. */
export interface RunRequest {
  readonly plan: Plan;
  readonly seed: number;
  readonly duration?: Micros;
  readonly settings?: Readonly<FaultSettings>;
  /** Replayed instead of random decisions. */
  readonly decisions?: readonly Decision[];
  readonly faultKinds?: readonly string[];
  /** Stops the run at this time, to obtain the timeline of a run that ends the child process. */
  readonly until?: Micros;
}

/** What `simulate` sends to its child process, once that is ready. */
export interface ChildRequest {
  readonly request: RunRequest;
  /** The CPU time that one turn of a simulated process may take. 0 disables the limit. */
  readonly turnMsMax: number;
}

/** A statement for a database host. Sent to the child process, it applies to the latest run. */
export interface Query {
  readonly host: string;
  readonly statement: string;
  readonly parameters: readonly unknown[];
}

export type QueryResult =
  { readonly value: unknown } | { readonly error: { readonly message: string; readonly code?: string } };

/** The child sends one message after its self-test, and one for each request. */
export type ChildMessage =
  | { readonly type: "ready" }
  /** The request was not run: a cached module has changed, so it needs a new process. */
  | { readonly type: "stale" }
  | { readonly type: "outcome"; readonly outcome: RunOutcome }
  /** Any number of these precede the outcome of a search for races. */
  | { readonly type: "progress"; readonly progress: RaceProgress }
  | { readonly type: "answer"; readonly result: QueryResult }
  /** The request was not run, because a database cannot start. */
  | { readonly type: "setup"; readonly message: string; readonly feature: string | undefined }
  | { readonly type: "error"; readonly detail: string };

/** Whose turn it is in the child process. */
export interface ChildPosition {
  readonly host: string;
  readonly at: Micros;
}

/** What the watchdog found before it ended the child process. */
export interface ChildHang {
  /** Empty if the stack could not be read. */
  readonly stack: string;
}

export interface Failure {
  /**
   * - `client`: the client threw or exited.
   * - `assertion`: the condition of an `always` was false.
   * - `history`: a check of a history found a violation.
   * - `timeout`: the client did not return.
   * - `exit`: a host without `restart` exited.
   * - `refused`: a process used something that is not simulated.
   * - `simulator`: the simulator itself failed, or one of its own checkers did.
   */
  readonly kind: "client" | "assertion" | "history" | "timeout" | "exit" | "refused" | "simulator";
  readonly host: string;
  /** One sentence. */
  readonly message: string;
  /** The inspected error with its stack, or other details. May be empty. */
  readonly detail: string;
  readonly at: Micros;
  /** The name of what was refused. */
  readonly feature?: string;
  /** The key of the operations that violate a check of a history. */
  readonly key?: string;
  /** What the report follows: that key, or the ids that an assertion names. */
  readonly keys?: readonly string[];
}

/** An HTTP/1 request as it appeared on the wire. Bodies are truncated. */
export interface HttpExchange {
  readonly kind: "http";
  readonly at: Micros;
  readonly host: string;
  readonly to: string;
  readonly method: string;
  readonly path: string;
  body: string;
  /** Set once the server has sent a response, which may still be lost. */
  response?: { readonly at: Micros; readonly status: number; body: string };
  /** When the response arrived, or the connection ended without one. Unset if neither happened. */
  end?: { readonly at: Micros; readonly error?: string };
}

/** An SQL statement or a Redis command, as its database saw it. Long values are truncated. */
export interface Statement {
  readonly kind: "statement";
  readonly at: Micros;
  readonly host: string;
  /** A database host, or the name of a database file. */
  readonly to: string;
  /** Such as `app#2`. */
  readonly connection: string;
  readonly text: string;
  readonly parameters: readonly string[];
  /** The connections whose locks it waited for. */
  blockers?: readonly string[];
  /** In a run that failed, the ids that the failure names and that were truncated from this statement. */
  truncatedKeys?: readonly string[];
  /** Set once the database has a result, which may still be lost on the network. */
  end?: { readonly at: Micros; readonly result: string; readonly isError: boolean };
}

/** One event of a run's timeline. `at` is the simulated time in microseconds. */
export type TimelineEvent =
  | HttpExchange
  | Statement
  /** The start of a write to a connection whose protocol is text, but not HTTP. */
  | {
      readonly kind: "tcp";
      readonly at: Micros;
      readonly host: string;
      readonly to: string;
      readonly text: string;
    }
  /** One line that a process printed. */
  | {
      readonly kind: "log";
      readonly at: Micros;
      readonly host: string;
      readonly stream: "stdout" | "stderr";
      readonly text: string;
    }
  /** A fault, as the simulator's trace names it. `host` is empty if it affects several. */
  | {
      readonly kind: "fault";
      readonly at: Micros;
      readonly host: string;
      readonly fault: string;
      readonly detail: string;
    }
  /** A remark of the simulator, as a predicate whose subject is the host: `exits with code 1`. */
  | {
      readonly kind: "note";
      readonly at: Micros;
      readonly host: string;
      readonly text: string;
      /** Set for a failed connection or an expired key, of which there may be many. */
      readonly isRoutine?: boolean;
      /** The Redis key that has expired. */
      readonly expired?: string;
      /** Set for an injected fault of a request. */
      readonly fault?: "duplicateRequest" | "releaseTogether" | "stallRequest";
      /** When a stalled request continues, and its connection if that leads to a database. */
      readonly stall?: { readonly until: Micros; readonly connection: string | undefined };
    };

/** How much a run has tested. */
export interface Coverage {
  /** The client's requests, queries or operations that succeeded. */
  readonly operations: number;
  readonly faultsInjected: number;
  /** The faults after the first of those operations, while the client kept sending. */
  readonly faultsUnderLoad: number;
  /** Whether the client has called `sim.clients`. */
  readonly hasLoops: boolean;
  /** Whether no request, query, fault or assertion occurred, and the client ran no code but its own. */
  readonly isEmpty: boolean;
  /** The repeated faults that occurred. */
  readonly injected: readonly string[];
  /** When each host first listened. */
  readonly listenedAt: ReadonlyMap<string, Micros>;
  /** The hosts whose process has exited without a fault that stopped it. */
  readonly exited: readonly string[];
  /** The hosts that have failed repeatedly and were down at the end, each with how it last exited. */
  readonly failing: ReadonlyMap<string, string>;
  /** The hosts, other than databases, that changed a file. */
  readonly diskWriters: readonly string[];
}

export interface RunOutcome {
  readonly seed: number;
  /** When the setup ended; 0 without one. */
  readonly faultsBeganAt: Micros;
  readonly coverage: Coverage;
  readonly failure: Failure | undefined;
  /** What the client returned, and when. */
  readonly returned: { readonly value: unknown; readonly at: Micros } | undefined;
  /** Set if the client's requests all failed, so that passing would prove nothing. One sentence. */
  readonly idle: string | undefined;
  /** Why a check of a history proved nothing. */
  readonly inconclusive: string | undefined;
  /** Whether the condition of each `sometimes` held at least once. */
  readonly sometimes: readonly (readonly [name: string, isReached: boolean])[];
  /** What the run could not simulate faithfully, by the name under which a test accepts it. */
  readonly gaps: ReadonlyMap<string, string>;
  /** Whether a host has been presented with a real TLS certificate. */
  readonly hasCertificates: boolean;
  /** Files that a process looked for outside its working directory and did not find: `a: /etc/app.conf`. */
  readonly missingPaths: readonly string[];
  /** The first files that were not found inside a working directory, relative to it. */
  readonly missingInCwd: readonly { readonly host: string; readonly file: string }[];
  /** The first names that were looked up and are not hosts. */
  readonly unknownNames: readonly string[];
  /** The ports on which each host has listened that others can reach, except those that the system picked. */
  readonly fixedPorts: ReadonlyMap<string, readonly number[]>;
  readonly traceHash: string;
  readonly events: number;
  readonly simulatedMicros: Micros;
  /** HTTP/1 requests that received a response. */
  readonly requests: number;
  /** Starts of hosts, including the first. */
  readonly starts: number;
  /** How often each kind of fault occurred. */
  readonly faults: Readonly<Record<string, number>>;
  readonly settings: Readonly<FaultSettings>;
  readonly decisions: readonly Decision[];
  /** In the order of time. If there are too many, the oldest logs and requests are dropped. */
  readonly timeline: readonly TimelineEvent[];
  readonly timelineDropped: number;
}

export interface Assertions {
  /** Fails the run unless the condition holds. It never throws. @param details shown in the report. */
  always(condition: unknown, name: string, details?: unknown): void;
  /** Marks a situation that the simulation should reach. The simulation fails if the condition holds in no seed. */
  sometimes(condition: unknown, name: string): void;
}

export interface Queries {
  /** Asks a database host or a host's SQLite file, unaffected by network faults. @returns rows, or Redis's reply. */
  query<Result = Record<string, unknown>[]>(
    host: string,
    statement: string,
    parameters?: readonly unknown[],
  ): Promise<Result>;
}

/** The client's view of the simulation. Faults that it injects last until it ends them. */
export interface Simulation<Data = unknown, Prepared = unknown> extends Assertions, Queries, Workloads {
  readonly seed: number;
  /** A copy of the option `data`. */
  readonly data: Data;
  /** A copy of what `setup` returned. */
  readonly prepared: Prepared;
  /** True from the end of `setup` until the time for random faults is over. All hosts are then restarted and the network heals. */
  readonly faulty: boolean;
  /** Waits for simulated time. */
  sleep(ms: number): Promise<void>;
  /** A copy of a stand-in's current `state`. */
  state<State = Record<string, unknown>>(host: string): State;
  /** Kills the host's process, or cuts the host's power, which also loses unsynced writes. Default: `kill`. */
  crash(host: string, how?: "kill" | "power"): Promise<void>;
  /** Starts the host, after killing it if it is running. Resolves when it listens, or after a second. */
  restart(host: string): Promise<void>;
  /** Suspends the host's process, as SIGSTOP does. */
  pause(host: string): Promise<void>;
  resume(host: string): Promise<void>;
  /** Leaves the host's disk without free space. */
  fillDisk(host: string): Promise<void>;
  freeDisk(host: string): Promise<void>;
  /** The host's disk completes no further asynchronous operation for this long. Resolves at once. */
  stallDisk(host: string, ms: number): Promise<void>;
  /**
   * Blocks all traffic between two sets of hosts, which may include `client`. The second defaults to all
   * other hosts.
   */
  partition(side: readonly string[], otherSide?: readonly string[]): { heal(): void };
}
