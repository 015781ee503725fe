import type { Micros } from "../../../../../core/base/units.ts";
import { durationOf, type SettingValues, type TimeoutName, timeoutNames } from "../sql/timeouts.ts";

/** A session's timeouts, on simulated time. */
export class SessionTimers {
  private readonly limits = new Map<TimeoutName, Micros>();
  private readonly started = new Map<TimeoutName, Micros>();
  /** The server arms this timer when a statement begins, so a change counts from the next one. */
  private statementLimit: Micros | undefined;

  /** @param sql the statement that set them. @throws Refusal */
  configure(values: SettingValues, sql: string): void {
    for (const name of timeoutNames) this.limits.set(name, durationOf(values, name, sql));
  }

  start(now: Micros, ...names: readonly TimeoutName[]): void {
    for (const name of names) this.started.set(name, now);
    if (names.includes("statement_timeout")) this.statementLimit = this.limits.get("statement_timeout");
  }

  /** Makes a timer that has repeated since `since` expire at the end of its current period. */
  expireNextPeriod(name: TimeoutName, since: Micros, now: Micros): void {
    this.start(now - ((now - since) % (this.limits.get(name) || 1)), name);
  }

  stop(...names: readonly TimeoutName[]): void {
    for (const name of names) this.started.delete(name);
  }

  get next(): { readonly name?: TimeoutName; readonly at: Micros } {
    let next: SessionTimers["next"] = { at: Number.POSITIVE_INFINITY };
    for (const [name, since] of this.started) {
      const limit = name === "statement_timeout" ? this.statementLimit : this.limits.get(name);
      const at = since + (limit || Number.POSITIVE_INFINITY);
      if (at < next.at) next = { name, at };
    }
    return next;
  }
}
