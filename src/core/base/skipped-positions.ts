/** Covers what the former group wrote after its backup, if the clock cannot. */
const fixedSkip = 2 ** 32;
/** The start of 2020. */
const originMs = 1_577_836_800_000;
/** More than a queue or an ensemble sustains. */
const positionsPerMs = 100;
/** Reached in 2048. It leaves a broker's receipts at 15 digits. */
const timedMax = 9e13;

/**
 * Where a counter continues after a restore, so that it repeats no value of the former group. The backup does not show
 * what groups that were restored from it, or from a later one, have used. So the value follows the clock, which no
 * counter overtakes.
 * @param last the counter's value in the backup.
 * @param nowMs milliseconds since the Unix epoch.
 */
export function afterRestore(last: number, nowMs: number): number {
  const timed = Math.min(timedMax, Math.floor(nowMs - originMs) * positionsPerMs);
  return timed > Math.max(last, fixedSkip) ? timed : last + fixedSkip;
}

/** Covers the elections of the former group after its backup, if the clock cannot. */
const fixedTermSkip = 2 ** 20;

/** As `afterRestore`, for the term of a log. No group sustains an election per second. */
export function termAfterRestore(last: number, nowMs: number): number {
  const timed = Math.floor((nowMs - originMs) / 1_000);
  return timed > Math.max(last, fixedTermSkip) ? timed : last + fixedTermSkip;
}
