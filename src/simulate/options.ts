/** The public types of `simulate`. */

import type { DatabaseHost } from "./databases/hosts.ts";
import type { FaultPreset, Faults } from "./faults.ts";
import type { Queries, Simulation, TimelineEvent } from "./guest/protocol.ts";

export interface ProgramOptions {
  readonly args?: readonly string[];
  /** Options of the `node` command, such as `--require`, `--import` and `--env-file`. */
  readonly execArgv?: readonly string[];
  /** Added to the `env` of the simulation. Nothing is inherited from the real environment. */
  readonly env?: Environment;
  /** The working directory on the simulated disk. A relative path is relative to `root`. Default: `/srv`. */
  readonly cwd?: string;
  /** Files that are on the disk before the first start, by path relative to `cwd` or absolute. */
  readonly files?: Readonly<Record<string, string | Uint8Array>>;
}

export type Environment = Readonly<Record<string, string | number | undefined>>;

/** A host that runs a Node.js program. */
export interface HostOptions extends ProgramOptions {
  /** The main module. A relative path is tried next to the calling file, in `root`, and in the working directory. */
  readonly entry: string | URL;
  /** Whether to restart the process when it exits. If not, an exit fails the run. Default: false. */
  readonly restart?: boolean;
  /** False spares the host all faults that do not name it. Default: true, but false for a stand-in. */
  readonly faults?: boolean;
}

/**
 * Answers a request to a stand-in with a `Response`, a string or a JSON value. `Response.error()` drops the
 * connection. Like a client, it cannot use variables or imports from outside its body.
 */
// A method's parameters are bivariant, so a handler can declare the type of its state.
export type Handler = { handle(request: Request, state: object): unknown }["handle"];

/** A host that simulates an external HTTP service. */
export interface StandInOptions extends Pick<HostOptions, "env" | "restart" | "faults"> {
  readonly handler: Handler;
  /** Each run gets a copy, which the handler may change and the client reads with `sim.state`. Default: `{}`. */
  readonly state?: object;
  /** Each accepts both HTTP and HTTPS. Default: 80 and 443. */
  readonly ports?: readonly number[];
}

/** A host is a plain value, so a function can build one. */
export type Host = string | URL | HostOptions | Handler | StandInOptions | DatabaseHost;

/** Only its source is run, in the simulation, so it cannot use variables or imports from outside its body. */
export type Client<Value, Data, Prepared = unknown> = (
  sim: Simulation<Data, Prepared>,
) => Value | Promise<Value>;

/** A client with options for its process, such as arguments and environment variables. */
export interface ClientOptions<Value, Data, Prepared = unknown> extends ProgramOptions {
  /** A function, or a module whose default export is one. */
  readonly entry: Client<Value, Data, Prepared> | string | URL;
}

/** The options of `simulate`. `Value` is what the client returns, `Data` is the type of `data`, and `Prepared` is what `setup` returns. */
export interface SimulateOptions<Value = unknown, Data = undefined, Prepared = unknown> {
  /** The simulated machines, by host name. Each runs one Node.js process. */
  readonly hosts: Readonly<Record<string, Host>>;
  /** Runs like the client, but before it, without faults, and once the hosts listen. Its result is `sim.prepared`. */
  readonly setup?: Client<Prepared, Data> | string | URL | ClientOptions<Prepared, Data>;
  /** A function, or a module whose default export is one. It runs on a machine of its own, which never fails. */
  readonly client: Client<Value, Data, Prepared> | string | URL | ClientOptions<Value, Data, Prepared>;
  /** Cloned to `sim.data`. */
  readonly data?: Data;
  /** Throws if the client's result is wrong. It runs outside the simulation, also for each run of shrinking. */
  readonly check?: (value: Value, run: Run<Value> & Queries) => unknown;
  /** Environment variables of every process. */
  readonly env?: Environment;
  /** Packages to replace in every process, each by a package or a file: `{ bcrypt: "bcryptjs" }`. */
  readonly alias?: Readonly<Record<string, string | URL>>;
  /** The faults to inject at random. Start with `"mixed"`. Default: none. */
  readonly faults?: Faults | FaultPreset;
  /** Fails if few operations succeeded, few faults met the workload, or a fault had no effect. False only warns. Default: true. */
  readonly strict?: boolean;
  /** What may stay untested, by the name that its failure prints: a routine such as `"transfer()"`, a `sometimes`, or a saved failure. */
  readonly accept?: readonly string[];
  /** Runs only this seed. */
  readonly seed?: number;
  /** Runs the seeds from 1 to this. Default: 20. */
  readonly seeds?: number;
  /** Simulated seconds during which faults are injected and `sim.faulty` is true. Default: 10. */
  readonly seconds?: number;
  /** Simulated seconds that the client may run after the faults end. Default: 120. */
  readonly timeoutSeconds?: number;
  /** CPU seconds that a process may run without returning to its event loop. Default: 10. */
  readonly watchdogSeconds?: number;
  /** The heap limit of the real process that holds a run. Default: that of Node.js. */
  readonly heapMiB?: number;
  /** The number of ZooKeeper-compatible servers, `metadata0:2181` and so on. Default: 0. */
  readonly metadata?: number;
  /** The project's directory. Default: the nearest one above the calling file that has a package.json. */
  readonly root?: string | URL;
  /** More real directories that the processes can read, besides the project and its packages. */
  readonly mounts?: readonly (string | URL)[];
  /** How many seeds run in parallel. The result does not depend on it. Default: 1. */
  readonly jobs?: number;
  /** The most runs to spend on shrinking a failure, or false. Default: 30. */
  readonly shrink?: boolean | number;
  /** Saves failures in `./failures`, and replays them before the seeds. Default: true. */
  readonly regressions?: boolean;
  /** Runs each seed twice, and fails if the runs differ. */
  readonly checkDeterminism?: boolean;
  /** Stops the simulation, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  /** Names the simulation in reports and their files. Default: the name of the calling file. */
  readonly name?: string;
}

/** One run whose client returned. */
export interface Run<Value = unknown> {
  readonly seed: number;
  /** What the client returned. */
  readonly value: Value;
  /** Identifies the run: the same seed, code and Node.js version produce the same hash. */
  readonly traceHash: string;
  readonly events: number;
  readonly simulatedSeconds: number;
  /** The client's requests, queries or operations of a history that succeeded, without those of the setup. */
  readonly operations: number;
  /** The faults that fell after the first of those operations, while the client kept sending. */
  readonly faultsUnderLoad: number;
  /** All faults, including those that the client injected itself. */
  readonly faultsInjected: number;
  /** HTTP/1 requests that received a response. */
  readonly requests: number;
  /** Starts of hosts, including the first. */
  readonly starts: number;
  /** How often each kind of fault occurred. */
  readonly faults: Readonly<Record<string, number>>;
  /** Faults, printed lines, HTTP requests and statements. A summary retains them for its first 20 runs. */
  readonly timeline: readonly TimelineEvent[];
  /** The printed lines of the timeline, each as `host: text`. */
  readonly logs: readonly string[];
}

/** The result of a simulation that passed. */
export interface Summary<Value = unknown> {
  /** In the order of their seeds. */
  readonly runs: readonly Run<Value>[];
  /** For each `sometimes`, the number of seeds in which its condition held. */
  readonly sometimes: Readonly<Record<string, number>>;
  /** The files of earlier failures that were replayed before the seeds, and passed. */
  readonly replayed: readonly string[];
  /** What the runs have tested, as it is printed: `412 operations succeeded, and no fault was injected`. */
  readonly report: string;
  /** What stayed untested, and is named by the option `accept`. */
  readonly accepted: readonly string[];
  /** Reasons why passing may prove little. Each is also emitted as a process warning. */
  readonly warnings: readonly string[];
}
