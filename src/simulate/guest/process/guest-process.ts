import type { AsyncResource } from "node:async_hooks";
import { crc32 } from "node:zlib";
import { type Micros, millisecond } from "../../../core/base/units.ts";
import type { Clock, Timer } from "../../../core/io/clock.ts";
import type { RandomStream } from "../../../sim/world/random.ts";
import { AsyncState } from "../bindings/async-wrap.ts";
import { type Guest, type GuestEvents, type Host, terminated } from "../guest.ts";
import { Loader } from "../modules/loader.ts";
import { mapFrame } from "../modules/stack-frames.ts";
import { boot } from "./boot.ts";
import { describeError } from "./error-text.ts";
import { EventLoop } from "./event-loop.ts";
import { applyNodeOptions } from "./node-options.ts";
import { LineSplitter } from "./output.ts";
import { GuestRealm } from "./realm.ts";
import { enterThread, register, stackTraceLimit, type ThreadCallbacks } from "./thread-hooks.ts";

/** The parts of `process` that Node does not document. */
interface PrivateProcess extends NodeJS.Process {
  _fatalException(error: unknown, fromPromise: boolean): boolean;
  _tickCallback(): void;
}

/** In the trace hash, apart from the scheduler's kinds of event. */
const outputKind = 99;
/** Node's exit code when the loop is empty while the main module still awaits something. */
const unsettledAwait = 13;
const signalExitBase = 128;

function addonMessage(path: string): string {
  return `${path}: a native addon cannot be loaded in a simulation`;
}

/** One start of one host's process: Node's own JavaScript, in its own realm, over simulated bindings. */
export class GuestProcess implements Guest {
  readonly host: Host;
  readonly events: GuestEvents;
  readonly clock: Clock;
  readonly realm: GuestRealm;
  readonly loop: EventLoop;
  readonly async: AsyncState = new AsyncState();
  readonly callbacks: ThreadCallbacks = {
    uncaught: (error) => this.uncaught(error, false),
    adopt: (value) => this.realm.adopt(value),
    timeZone: "UTC",
  };
  readonly options: Map<string, unknown> = new Map();
  /** How to release each native object that would keep the realm in memory. */
  readonly natives: Map<object, () => void> = new Map();
  /** Actions of the kernel when the process exits, as opposed to being killed. */
  readonly atExit: (() => void)[] = [];
  readonly process: PrivateProcess;
  cwd: string;
  /** Open HTTP/2 sessions, and a count of their activity. They also run from the real event loop. */
  readonly http2: { sessions: number; activity: number } = { sessions: 0, activity: 0 };
  /** Node's loader of its own modules, once it has booted. */
  requireBuiltin: (name: string) => unknown = () => undefined;
  private readonly generation: number;
  private readonly random: RandomStream;
  private readonly output: { readonly stdout: LineSplitter; readonly stderr: LineSplitter };
  private readonly onTurn: (guest: GuestProcess) => void;
  private ownBuffer: BufferConstructor = Buffer;
  private readonly failedAddons = new Set<string>();
  private draws = 0;
  private hasEnded = false;
  private isMainPending = false;

  /** @param onTurn called before each turn. */
  constructor(host: Host, clock: Clock, events: GuestEvents, onTurn: (guest: GuestProcess) => void) {
    this.host = host;
    this.clock = clock;
    this.events = events;
    this.onTurn = onTurn;
    this.cwd = host.program.cwd;
    this.generation = host.process.life;
    this.random = host.world.random.stream(`process(${host.name}@${this.generation})`);
    const lines = (stream: "stdout" | "stderr"): LineSplitter =>
      new LineSplitter((line) => host.timeline.log(host.name, stream, line));
    this.output = { stdout: lines("stdout"), stderr: lines("stderr") };
    this.loop = new EventLoop(this);
    this.realm = new GuestRealm({
      wallMs: () => Math.floor(this.wallMs()),
      random: () => ((this.draw() >>> 5) * 2 ** 26 + (this.draw() >>> 6)) / 2 ** 53,
      block: (ms) => this.loop.block(Math.ceil(ms * millisecond)),
      refuse: (feature) => this.refuse(feature),
    });
    this.realm.Error.stackTraceLimit = stackTraceLimit;
    register(this.realm.Object.prototype, this.callbacks);
    this.process = this.realm.Object.create(new this.realm.Object());
  }

  noteProgress(): void {
    this.onTurn(this);
  }

  get alive(): boolean {
    return !this.hasEnded && this.host.process.life === this.generation;
  }

  /** Boots Node and runs the main module. @param loaded called with its namespace, in the guest's turn. */
  start(source?: string, loaded?: (namespace: Record<string, unknown>) => void): void {
    this.onTurn(this);
    try {
      boot(this);
    } catch (error) {
      throw new Error(
        `Node.js ${process.version} cannot boot in the simulator: ${describeError(error).detail}`,
      );
    }
    this.loop.queues.ticks = this.process._tickCallback;
    this.ownBuffer = this.realm.global.Buffer;
    this.isMainPending = true;
    this.turn(() => {
      const { entry } = this.host.program;
      const loader = new Loader(this);
      this.callbacks.importFrom = (...request) => loader.importFrom(...request);
      this.callbacks.mapFrame = (frame) => mapFrame(frame, this.process.sourceMapsEnabled, source && entry);
      const namespace = loader.runMain(entry, applyNodeOptions(this), source);
      const onLoaded = (exports: unknown): void => {
        this.isMainPending = false;
        this.loop.guarded(() => loaded?.(exports as Record<string, unknown>));
      };
      this.realm.when(namespace, onLoaded, (error) => {
        this.isMainPending = false;
        this.uncaught(error, true);
      });
    });
  }

  builtin<Exports = unknown>(name: string): Exports {
    return this.requireBuiltin(name) as Exports;
  }

  micros(): Micros {
    return this.loop.micros();
  }

  wallMs(): number {
    return (this.micros() + this.clock.wall() - this.clock.monotonic()) / millisecond;
  }

  draw(): number {
    return this.random.draw(this.draws++);
  }

  turn(run: () => void): void {
    this.loop.turn(run);
  }

  enter(): void {
    this.onTurn(this);
    enterThread(this.callbacks);
    this.async.clearFrame();
    Buffer.prototype.constructor = this.ownBuffer;
  }

  later(delay: Micros, run: () => void): Timer {
    const scoped = this.scoped(run);
    let isPending = true;
    const settle = (): void => {
      if (isPending) this.unref();
      isPending = false;
    };
    this.ref();
    const timer = this.clock.at(this.clock.monotonic() + delay, () => {
      settle();
      this.turn(scoped);
    });
    return {
      cancel: () => {
        settle();
        timer.cancel();
      },
    };
  }

  scoped<Args extends unknown[]>(run: (...args: Args) => void): (...args: Args) => void {
    if (!this.async.isTracking) return run;
    const hooks = this.builtin<{ AsyncResource: typeof AsyncResource }>("async_hooks");
    const scope = new hooks.AsyncResource("SIMULATED");
    return (...args) => scope.runInAsyncScope(run, undefined, ...args);
  }

  ref(): void {
    this.loop.references += 1;
  }

  unref(): void {
    this.loop.references -= 1;
  }

  atTurnEnd(act: () => void): void {
    this.loop.atTurnEnd(act);
  }

  crashPoint(): void {
    const { process } = this.host;
    if (this.alive && process.turnsLeft > 0) {
      // What the process has written to its sockets is already in the kernel.
      if (process.turnsLeft === 1) this.loop.flush();
      process.turnDone();
    }
    if (!this.alive) throw terminated;
  }

  witness(bytes: Uint8Array | string): void {
    const { world, process } = this.host;
    world.hash.add(world.scheduler.now, process.index, outputKind, crc32(bytes) | 0);
  }

  print(stream: "stdout" | "stderr", chunk: Uint8Array | string): void {
    if (!this.alive) return;
    this.witness(chunk);
    this.output[stream].write(chunk);
  }

  refuse(feature: string): never {
    if (this.alive) {
      // The user's own frames may lie below many of Node's.
      this.realm.Error.stackTraceLimit = 2 * stackTraceLimit;
      const { stack = "" } = new this.realm.Error(`${feature} is not simulated`);
      this.hasEnded = true;
      this.events.refused(feature, String(stack));
    }
    throw terminated;
  }

  /** Fails as on a platform that the addon was not built for, so that its package can use a fallback. */
  loadAddon(path: string): never {
    this.failedAddons.add(path);
    throw Object.assign(new this.realm.Error(addonMessage(path)), { code: "ERR_DLOPEN_FAILED" });
  }

  uncaught(error: unknown, fromPromise: boolean): void {
    if (!this.alive) return;
    try {
      if (!this.process._fatalException(error, fromPromise)) this.exit(1, describeError(error));
    } catch (fromHandler) {
      this.exit(7, describeError(fromHandler));
    }
  }

  onEmpty(): void {
    const { process, loop } = this;
    loop.runWithTicks(() => process.emit("beforeExit", Number(process.exitCode ?? 0)));
    if (!this.alive || !loop.isEmpty) return;
    const code = Number(process.exitCode ?? (this.isMainPending ? unsettledAwait : 0));
    Reflect.set(process, "_exiting", true);
    loop.guarded(() => process.emit("exit", code));
    this.exit(Number(process.exitCode ?? code));
  }

  /** Delivers a signal. Call it in the guest's turn. */
  signal(name: string, number: number): void {
    const isHandled = name !== "SIGKILL" && this.process.emit(name as NodeJS.Signals, name as NodeJS.Signals);
    if (!isHandled) this.exit(signalExitBase + number);
  }

  exit(code: number, error?: ReturnType<typeof describeError>): void {
    if (!this.alive) return;
    this.loop.flush();
    for (const act of this.atExit) act();
    this.end();
    for (const path of code === 0 || code > signalExitBase ? [] : this.failedAddons) {
      if (error?.detail.includes(addonMessage(path)))
        return this.events.refused(`the native addon ${path}`, error.detail);
      this.host.timeline.note(this.host.name, `had failed to load the native addon ${path}`);
    }
    this.events.exited(code, error);
  }

  /** The process is gone. This may happen in the middle of its turn. */
  end(): void {
    this.hasEnded = true;
    this.output.stdout.flush();
    this.output.stderr.flush();
  }

  /** Releases native objects. They may be on the stack during a turn, so call it only between events. */
  dispose(): void {
    this.end();
    for (const release of [...this.natives.values()]) release();
    this.natives.clear();
  }
}
