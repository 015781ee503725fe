import { runTask, type Task, wait } from "../base/task.ts";
import type { Micros } from "../base/units.ts";
import type { Clock, Timer } from "./clock.ts";
import { asFault, type Fault, rethrowBug } from "./faults.ts";
import type { TaskHealth } from "./task-health.ts";

export interface TaskPorts {
  readonly clock: Clock;
  /** A client library has none: its callers see the faults of their own calls. */
  readonly tasks?: TaskHealth | undefined;
}

export interface RoundResult {
  /** The fault that ended the round, or else that of its first failed item. */
  readonly fault: Fault | undefined;
  readonly duration: Micros;
}

export interface PeriodicTaskOptions {
  /** In logs, metrics and `quorumlog status`: `garbage-collection`. */
  readonly name: string;
  round(): Task<unknown>;
  /** Called after each round. @returns the pause before the next, or undefined to run only on request. */
  next(result: RoundResult): Micros | undefined;
}

const never: Micros = Number.POSITIVE_INFINITY;

/**
 * A background loop, which runs one round at a time. A fault is recorded in `TaskHealth`, and the loop continues.
 * A bug is rethrown, even after `stop`: it stops a server, and fails a simulation.
 */
export class PeriodicTask {
  private readonly ports: TaskPorts;
  private readonly options: PeriodicTaskOptions;
  /** Starts the next round, or ends a `sleep` of the current one. */
  private timer: Timer | undefined;
  private dueAt: Micros = never;
  private itemFault: Fault | undefined;
  private running = false;
  private stopped = false;

  /** Nothing runs until `run` or `runWithin` is called. */
  constructor(ports: TaskPorts, options: PeriodicTaskOptions) {
    this.ports = ports;
    this.options = options;
  }

  get isRunning(): boolean {
    return this.running;
  }

  get isStopped(): boolean {
    return this.stopped;
  }

  /** Starts a round in a later turn: after `delay`, unless one is due earlier, and after the current one. */
  runWithin(delay: Micros): void {
    const { clock } = this.ports;
    this.dueAt = Math.min(this.dueAt, clock.monotonic() + Math.max(0, delay));
    if (this.running || this.stopped || this.dueAt === never) return;
    this.timer?.cancel();
    this.timer = clock.at(Math.max(this.dueAt, clock.monotonic()), () => this.run());
  }

  /** Starts a round in this turn, or as soon as the current one has ended. */
  run(): void {
    if (this.running || this.stopped) return this.runWithin(0);
    const { clock, tasks } = this.ports;
    const startedAt = clock.monotonic();
    this.timer?.cancel();
    this.dueAt = never;
    this.itemFault = undefined;
    this.running = true;
    runTask(this.options.round(), (error) => {
      rethrowBug(error);
      this.running = false;
      if (this.stopped) return;
      const fault = error ?? this.itemFault;
      tasks?.record(this.options.name, fault, this);
      this.runWithin(this.options.next({ fault, duration: clock.monotonic() - startedAt }) ?? never);
    });
  }

  /**
   * Runs one item of a round. After a fault the round continues, and counts as failed.
   * @returns undefined after a fault.
   */
  *attempt<T>(item: Task<T>): Task<T | undefined> {
    try {
      return yield* item;
    } catch (error) {
      const fault = asFault(error);
      this.itemFault ??= fault;
      return undefined;
    }
  }

  /** Pauses the current round. It never resumes once the task is stopped. */
  sleep(span: Micros): Task<void> {
    const { clock } = this.ports;
    return wait<void>((done) => {
      if (!this.stopped) this.timer = clock.at(clock.monotonic() + span, () => done(undefined, undefined));
    });
  }

  /** Starts no further round. The current one continues, and should check `isStopped`. */
  stop(): void {
    this.stopped = true;
    this.timer?.cancel();
    this.ports.tasks?.forget(this);
  }
}
