import type { Micros } from "../../../../../core/base/units.ts";
import { Refusal } from "../protocol.ts";
import { parseDuration, type TimeoutName, timeoutNames } from "../sql/timeouts.ts";

/** A session's timeouts, on simulated time. */
export class SessionTimers {
  private readonly limits = new Map<TimeoutName, Micros>();
  private readonly started = new Map<TimeoutName, Micros>();

  /** @param values in the order of `timeoutNames`. @param sql the statement that set them. */
  configure(values: readonly string[], sql: string): void {
    for (const [i, name] of timeoutNames.entries()) {
      const limit = parseDuration(values[i] ?? "", "ms");
      if (Number.isNaN(limit)) throw new Refusal(`the invalid ${name} "${values[i]}"`, sql);
      this.limits.set(name, limit);
    }
  }

  start(now: Micros, ...names: readonly TimeoutName[]): void {
    for (const name of names) this.started.set(name, now);
  }

  stop(...names: readonly TimeoutName[]): void {
    for (const name of names) this.started.delete(name);
  }

  get next(): { readonly name?: TimeoutName; readonly at: Micros } {
    let next: SessionTimers["next"] = { at: Number.POSITIVE_INFINITY };
    for (const [name, since] of this.started) {
      const at = since + (this.limits.get(name) || Number.POSITIVE_INFINITY);
      if (at < next.at) next = { name, at };
    }
    return next;
  }
}
