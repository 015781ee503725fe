import type { SimEvent } from "./scheduler.ts";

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

  constructor(index: number, id: string) {
    this.index = index;
    this.id = id;
  }

  turnDone(): void {
    this.turnsLeft -= 1;
    if (this.turnsLeft > 0) return;
    const then = this.onTurnsDone;
    this.onTurnsDone = undefined;
    then?.();
  }
}
