import type { Micros } from "../base/units.ts";
import type { Clock } from "./clock.ts";

export interface HealthLimits {
  /** A failure is forgotten after this long. It should outlast an attempt at every other server. */
  readonly memory: Micros;
  /** A failed server is not tried again for this long. Default: 0. */
  readonly pause?: Micros;
}

/** Remembers which servers have failed a client, and so decides which one it tries next, and when. */
export class ServerHealth<Id> {
  private readonly clock: Pick<Clock, "monotonic">;
  private readonly memory: Micros;
  private readonly pause: Micros;
  /** The last failure of each server that has not succeeded since, oldest first. */
  private readonly failures = new Map<Id, Micros>();

  constructor(clock: Pick<Clock, "monotonic">, { memory, pause = 0 }: HealthLimits) {
    this.clock = clock;
    this.memory = Math.max(memory, pause);
    this.pause = pause;
  }

  failed(id: Id): void {
    this.forgetOld();
    this.failures.delete(id);
    this.failures.set(id, this.clock.monotonic());
  }

  succeeded(id: Id): void {
    this.failures.delete(id);
  }

  clear(): void {
    this.failures.clear();
  }

  /** -Infinity if no failure is remembered. */
  failedAt(id: Id): Micros {
    this.forgetOld();
    return this.failures.get(id) ?? Number.NEGATIVE_INFINITY;
  }

  hasFailed(id: Id): boolean {
    return this.failedAt(id) > Number.NEGATIVE_INFINITY;
  }

  nextAttemptAt(id: Id): Micros {
    return this.failedAt(id) + this.pause;
  }

  isPaused(id: Id): boolean {
    return this.clock.monotonic() < this.nextAttemptAt(id);
  }

  /** The servers whose failure is remembered, the earliest first. */
  get failing(): readonly Id[] {
    this.forgetOld();
    return [...this.failures.keys()];
  }

  /**
   * The candidates that may be tried now, in the order in which to try them. Failed ones come last and take turns,
   * or two that fail would hide a third. The others keep their order.
   */
  order(candidates: readonly Id[]): readonly Id[] {
    if (this.failures.size === 0) return candidates;
    const failed = this.failing.filter((id) => candidates.includes(id) && !this.isPaused(id));
    return [...candidates.filter((id) => !this.failures.has(id)), ...failed];
  }

  private forgetOld(): void {
    if (this.failures.size === 0) return;
    const now = this.clock.monotonic();
    for (const [id, at] of this.failures) {
      if (now - at < this.memory) return;
      this.failures.delete(id);
    }
  }
}
