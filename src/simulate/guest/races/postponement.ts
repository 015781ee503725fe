/**
 * Simulated time passes while pairs run, so a delayed job in restored data would fall due and run in some of their runs.
 * The search therefore moves its time far ahead, unless that job is the one that it searches.
 */
import { timeOf } from "./times.ts";

/** Whole days, so that only the date of a time changes. */
const shiftMs = 7 * 86_400_000;
const times = /(\d{4}-\d\d-\d\d)([T ]\d\d:\d\d:[\d.]+)|\b1[78]\d{8}(\d{3})?(\.\d+)?\b/g;
/** Bull and BullMQ keep a counter in the low bits of a score. */
const bullScale = 0x1000;

export class Postponement {
  private readonly dueTimes: readonly number[];

  /** @param dueTimes in milliseconds since 1970. */
  constructor(dueTimes: readonly number[]) {
    this.dueTimes = dueTimes;
  }

  get isEmpty(): boolean {
    return this.dueTimes.length === 0;
  }

  /** Dates must be in UTC. */
  inText(text: string): string {
    return text.replace(times, (time, date?: string, rest?: string) => {
      if (date === undefined) return this.isDue(timeOf(time)) ? `${this.inNumber(Number(time))}` : time;
      if (!this.isDue(timeOf(`${date}T${rest?.slice(1)}`))) return time;
      return `${new Date(Date.parse(date) + shiftMs).toISOString().slice(0, date.length)}${rest}`;
    });
  }

  /** @param value may be a time in seconds or milliseconds, or the score of a delayed job. */
  inNumber(value: number): number {
    const perMs = [1, 1 / 1_000, bullScale].find((scale) => this.isDue(value / scale));
    return value + shiftMs * (perMs ?? 0);
  }

  private isDue(ms: number): boolean {
    return this.dueTimes.some((dueAt) => Math.abs(dueAt - ms) <= 1);
  }
}
