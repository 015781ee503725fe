import type { Micros } from "../../core/base/units.ts";
import type { Clock, Timer } from "../../core/io/clock.ts";
import type { DiskWorld } from "../../sim/world/disk.ts";
import type { SimProcess } from "../../sim/world/process.ts";
import type { World } from "../../sim/world/world.ts";
import type { Interceptor } from "./net/interceptor.ts";
import type { ProgramPlan } from "./protocol.ts";
import type { Timeline } from "./run/timeline.ts";

/** A simulated machine. The same object serves every start of its process. */
export interface Host {
  readonly name: string;
  readonly ip: string;
  readonly program: ProgramPlan;
  readonly process: SimProcess;
  readonly disk: DiskWorld;
  readonly world: World;
  readonly timeline: Timeline;
  /** For how long a reply that has just arrived from that host, at this local port, is withheld from the process. */
  stallOfReply(from: string, port: number): Micros;
  readonly interceptor: Interceptor | undefined;
  /** Real directories that are visible at the same path. */
  readonly mounts: readonly string[];
  /** All machines of the run, by name. */
  readonly peers: ReadonlyMap<string, { readonly ip: string; readonly process: SimProcess }>;
}

/** What a guest reports to its supervisor. */
export interface GuestEvents {
  /** @param error the uncaught exception, if that was the cause. */
  exited(code: number, error?: { readonly message: string; readonly detail: string }): void;
  refused(feature: string, stack: string): void;
  /** @param isReachable false if other hosts cannot connect, because the address is a loopback address. */
  listening(port: number, isReachable: boolean): void;
  /** Its code has imported or required a module. */
  imported?(): void;
}

/**
 * The guest's JavaScript realm. A promise job runs in the queue of its handler's realm, so code outside must
 * never use `await`, `then` or its own promises for a guest's work: only `Promise` and `when` from here.
 */
export interface Realm {
  /** The guest's global object. */
  readonly global: typeof globalThis;
  readonly Array: ArrayConstructor;
  readonly Error: ErrorConstructor;
  readonly JSON: JSON;
  readonly Object: ObjectConstructor;
  readonly Promise: PromiseConstructor;
  /** Calls one of the handlers, in a microtask of the guest, when `value` has settled. */
  when(value: unknown, fulfilled: (value: unknown) => void, rejected: (reason: unknown) => void): void;
  /** Wraps a function of the simulator in one of this realm, which the guest can safely pass to `then`. */
  own<Call extends (...args: never[]) => unknown>(call: Call): Call;
  /** Changes the prototypes in a tree of plain data from outside to this realm's. @returns `value`. */
  adopt<Value>(value: Value): Value;
  /**
   * Instantiates a function in this realm. The source is compiled once per thread, and keeps its lines and
   * columns in stack traces.
   */
  compile(source: FunctionSource): (...args: unknown[]) => unknown;
}

/** The object's identity is the key of the compilation cache. */
export interface FunctionSource {
  readonly filename: string;
  readonly parameters: readonly string[];
  /** One line of code that runs before `body` without shifting its lines or columns. */
  readonly prologue?: string;
  readonly body: string;
  /** The keyword that declares it. Default: `function`. */
  readonly kind?: "function" | "function*" | "async function" | "async function*";
}

/** One start of one host's process, as its bindings and its module loader see it. */
export interface Guest {
  /** Shows the watchdog that a long turn is not a hang, because it is loading another module. */
  noteProgress(): void;
  readonly host: Host;
  readonly events: GuestEvents;
  readonly clock: Clock;
  readonly realm: Realm;
  /** The guest's `process`. */
  readonly process: NodeJS.Process;
  /** Options of the `node` command, by name, where they differ from the defaults. */
  readonly options: Map<string, unknown>;
  /** False once it has exited or was killed. It then has no effect on the world, and gets no more turns. */
  readonly alive: boolean;
  /** The absolute working directory. */
  cwd: string;
  /** The guest's instance of one of Node's modules, public or internal, by name without `node:`. */
  builtin<Exports = unknown>(name: string): Exports;
  /** The monotonic clock. */
  micros(): Micros;
  /** Milliseconds since the Unix epoch. */
  wallMs(): number;
  /** The next random 32-bit integer. */
  draw(): number;
  /** Runs a callback and then the guest's ticks and microtasks. Call it only from an event of the world. */
  turn(run: () => void): void;
  /** Runs `run` in a later turn, in the caller's async context. The process stays alive until then. */
  later(delay: Micros, run: () => void): Timer;
  /** Binds a callback to the caller's async context (`AsyncLocalStorage`). */
  scoped<Args extends unknown[]>(run: (...args: Args) => void): (...args: Args) => void;
  /** Counts the handles and requests that keep the process alive. Each `ref` needs one `unref`. */
  ref(): void;
  unref(): void;
  /** Runs `act` when the current turn ends, or earlier if the process is about to die. */
  atTurnEnd(act: () => void): void;
  /** Lets a planned crash happen here, in the middle of a turn. @throws `terminated` if the guest is dead. */
  crashPoint(): void;
  /** Adds bytes that left the process to the trace hash. */
  witness(bytes: Uint8Array | string): void;
  print(stream: "stdout" | "stderr", chunk: Uint8Array | string): void;
  /** Fails the run because `feature` is not simulated, even if the guest catches what this throws. */
  refuse(feature: string): never;
}

/** Thrown to unwind the stack of a process that died in the middle of a turn. */
export const terminated: Readonly<Error> = Object.freeze(
  Object.assign(new Error("The simulated process has been terminated."), { stack: "" }),
);
