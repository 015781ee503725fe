import type { Micros } from "../../core/base/units.ts";
import type { ClientConditions } from "./client-conditions.ts";
import type { SimClock } from "./clock.ts";
import type { Cpu } from "./cpu.ts";
import type { SimEvent } from "./scheduler.ts";
import type { ProcessSteps } from "./steps.ts";

/** A fault that waits for one of a process's next requests. */
export interface RequestFault {
  /** The number of requests that pass first. */
  readonly skipped: number;
  /** A lost request breaks its connection. */
  readonly delay: Micros | "lost";
}

/**
 * One simulated process, a node or a client. `life` counts its starts. Every completion carries that count,
 * so a late completion from before a restart is ignored.
 */
export class SimProcess {
  /** Position among all processes of the run: nodes first, then clients. */
  readonly index: number;
  readonly id: string;
  /** The number of starts so far. Events with a lower number are stale. */
  life = 0;
  up = false;
  /**
   * False from a power loss until the restart. A machine that is off does not refuse connections: it is
   * silent.
   */
  machineUp = true;
  paused = false;
  /** The process must not be started. */
  barred = false;
  /** What arrived while the process was paused, in order. */
  readonly held: SimEvent[] = [];
  /**
   * Turns until `onTurnsDone` is called, or 0 if nothing is planned. Lets a crash occur between any two
   * events.
   */
  turnsLeft = 0;
  onTurnsDone: (() => void) | undefined;
  requestFault: (RequestFault & { struck(to: string): void }) | undefined;
  /** Set once its work has cost CPU time. */
  cpu: Cpu | undefined;
  /** Set for the process of an application, and not for that of a server. */
  conditions: ClientConditions | undefined;
  /** Ahead of the simulated time only while a handler blocks its event loop. */
  blockedUntil: Micros = 0;
  /** The clock of its latest start. */
  clock: SimClock | undefined;
  /** Set while a fault watches the steps of processes. */
  steps: ProcessSteps | undefined;
  /** Partitions it from the metadata for longer than its session. Set by its service. */
  cutOffMetadata: (() => void) | undefined;

  constructor(index: number, id: string) {
    this.index = index;
    this.id = id;
  }

  /** Called for each request that the process sends. @returns the extra delay of this one. */
  requestDelay(to: string): RequestFault["delay"] {
    const fault = this.requestFault;
    if (fault === undefined) return 0;
    this.requestFault = fault.skipped > 0 ? { ...fault, skipped: fault.skipped - 1 } : undefined;
    if (fault.skipped > 0) return 0;
    fault.struck(to);
    return fault.delay;
  }

  turnDone(): void {
    this.turnsLeft -= 1;
    if (this.turnsLeft > 0) return;
    const then = this.onTurnsDone;
    this.onTurnsDone = undefined;
    then?.();
  }
}
