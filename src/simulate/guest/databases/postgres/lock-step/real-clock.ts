const startedMs = Date.now();
const year = `${new Date(startedMs).getUTCFullYear()}-`;
/** A time that JavaScript supplied has at most three decimals. */
const preciseTime = /(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d:\d\d\.\d{4,6})(?:([+-]\d\d)(:\d\d)?)?/g;

/** Detects what neither the catalog nor rewriting can redirect, such as the clock in an extension's code. */
export function showsRealClock(row: Buffer): boolean {
  if (!row.includes(year)) return false;
  return [...row.toString("latin1").matchAll(preciseTime)].some(
    ([, day, time, hours = "+00", minutes = ":00"]) => {
      const ms = Date.parse(`${day}T${time}${hours}${minutes}`);
      return ms >= startedMs && ms <= Date.now() + 1;
    },
  );
}
