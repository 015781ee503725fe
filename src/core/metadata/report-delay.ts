import { type Micros, millisecond } from "../base/units.ts";
import type { MetadataLimits } from "./limits.ts";

// The report delay is the time within which a client's activity reaches the leader: a third of the session timeout,
// after which idle clients ping, and one tick. Servers do not know each other's ticks. So each grants at least, and
// relies on at most, a tick that all of them derive from the timeout.

type Ticks = Pick<MetadataLimits, "tick" | "commonTick">;

/** By default, a server grants timeouts of 2 to 20 ticks. */
function assumedTick({ commonTick }: Ticks, timeout: Micros): Micros {
  return Math.min(Math.max(commonTick, Math.ceil(timeout / 20)), Math.ceil(timeout / 2));
}

/** What a leader adds to a session's timeout. */
export function reportDelayGranted(ticks: Ticks, timeoutMs: number): Micros {
  const timeout = timeoutMs * millisecond;
  return Math.ceil(timeout / 3) + Math.max(ticks.tick, assumedTick(ticks, timeout));
}

/** For how long a server may respond after a heartbeat. No leader grants less, whatever its tick. */
export function reportDelayReliedOn(ticks: Ticks, timeoutMs: number): Micros {
  const timeout = timeoutMs * millisecond;
  return Math.ceil(timeout / 3) + Math.min(ticks.tick, assumedTick(ticks, timeout));
}
