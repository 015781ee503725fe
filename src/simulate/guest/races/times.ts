/**
 * A time differs between equal runs, but a deadline keeps its distance from the run. So times in the future are put
 * into groups that are further apart than a run is long, and only those groups are compared.
 */
import { millisecond } from "../../../core/base/units.ts";
import { epoch } from "../../../sim/world/world.ts";

/** In milliseconds since 1970. */
export interface Span {
  readonly startedAt: number;
  readonly endedAt: number;
}

interface Known {
  readonly at: number;
  /** After the start of its run. 0 for any time before. */
  readonly offset: number;
  readonly group: string;
}

export const someTime = "<time>";
/** As JSON, a date, or the seconds or milliseconds from 1970 until the years in which a simulation runs. */
export const timeLike: RegExp = /^"\d{4}-\d\d-\d\d[T ]\d\d:\d\d|^"?1[78]\d{8}(\d{3})?(\.\d+)?"?$/;
/** Covers clocks with a resolution of seconds. */
const slackMs = 2_000;
const knownPerColumnMax = 200;
const units = [
  ["days", 86_400_000],
  ["hours", 3_600_000],
  ["minutes", 60_000],
  ["seconds", 1_000],
] as const;

export function wallMs(now: number): number {
  return (epoch + now) / millisecond;
}

export class Times {
  private readonly toleranceMs: number;
  /** By column. */
  private readonly known = new Map<string, Known[]>();

  constructor(runs: readonly Span[]) {
    this.toleranceMs = slackMs + Math.max(0, ...runs.map(({ startedAt, endedAt }) => endedAt - startedAt));
  }

  /** @param isOld whether it is from before the run, so that it may have been written at any time since the script began. */
  groupOf(column: string, value: string, { startedAt }: Span, isOld: boolean): string {
    const at = timeOf(value);
    const offset = Math.max(0, at - startedAt) || 0;
    const known = this.known.getOrInsertComputed(column, () => [{ at: 0, offset: 0, group: someTime }]);
    const distance = (other: Known): number => (other.at === at ? -1 : Math.abs(other.offset - offset));
    const nearest = known.reduce((best, one) => (distance(one) < distance(best) ? one : best));
    const toleranceMs = this.toleranceMs + (isOld ? startedAt - wallMs(0) : 0);
    let group = distance(nearest) <= toleranceMs ? nearest.group : nameOf(offset);
    while (distance(nearest) > toleranceMs && known.some((one) => one.group === group)) group += "+";
    const isNews = group !== nearest.group || (offset > 0 && known.length < knownPerColumnMax);
    if (isNews && nearest.at !== at) known.push({ at, offset, group });
    return group;
  }
}

/** @param json a value that is `timeLike`. @returns milliseconds since 1970. */
export function timeOf(json: string): number {
  const text = json.replaceAll('"', "");
  if (/^[\d.]+$/.test(text)) return Number(text) * (Number(text) < 1e11 ? 1_000 : 1);
  return Date.parse(/(Z|[+-]\d\d(:?\d\d)?)$/.test(text) ? text : `${text}Z`);
}

function nameOf(offsetMs: number): string {
  const [unit, ms] = units.find(([, ms]) => offsetMs >= 1.95 * ms) ?? units[3];
  return `<in ${Math.round(offsetMs / ms)} ${unit}>`;
}
