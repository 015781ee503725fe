import type { Micros } from "#core/base/units";
import type { Clock, Timer } from "#core/io/clock";

interface Armed {
  readonly deadline: Micros;
  fire: (() => void) | undefined;
}

/** A clock that advances only when a test moves it. */
export class FakeClock implements Clock {
  /** How many timers have fired. */
  fired = 0;
  private now: Micros = 1_000_000;
  private readonly epoch: Micros;
  private timers: Armed[] = [];
  private readonly pending: (() => void)[] = [];

  /** @param epochMs the wall-clock time at which the clock starts. */
  constructor(epochMs: number) {
    this.epoch = epochMs * 1_000 - this.now;
  }

  monotonic(): Micros {
    return this.now;
  }

  wall(): Micros {
    return this.epoch + this.now;
  }

  at(deadline: Micros, fire: () => void): Timer {
    const armed: Armed = { deadline, fire };
    this.timers.push(armed);
    return {
      cancel: () => {
        armed.fire = undefined;
      },
    };
  }

  soon(fire: () => void): void {
    this.pending.push(fire);
  }

  /** Runs the callbacks that are due now. */
  settle(): void {
    for (let next = this.pending.shift(); next !== undefined; next = this.pending.shift()) next();
  }

  /** Advances time, and runs every callback that falls due. */
  pass(micros: Micros): void {
    const end = this.now + micros;
    this.settle();
    for (;;) {
      this.timers = this.timers.filter(({ fire }) => fire !== undefined);
      const next = this.timers.reduce<Armed | undefined>(
        (first, armed) => (first === undefined || armed.deadline < first.deadline ? armed : first),
        undefined,
      );
      if (next === undefined || next.deadline > end) break;
      this.now = Math.max(this.now, next.deadline);
      const { fire } = next;
      next.fire = undefined;
      this.fired += 1;
      fire?.();
      this.settle();
    }
    this.now = end;
  }
}
