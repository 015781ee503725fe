import { type Micros, second } from "../../base/units.ts";

/** RocketMQ's three windows. Each covers this many whole periods, plus the current one. */
export type Window = "minute" | "hour" | "day";
const windows: { readonly [name in Window]: { readonly period: Micros; readonly periods: number } } = {
  minute: { period: 10 * second, periods: 6 },
  hour: { period: 600 * second, periods: 6 },
  day: { period: 3_600 * second, periods: 24 },
};
const windowNames = Object.keys(windows) as readonly Window[];

export interface Totals {
  readonly messages: number;
  readonly bytes: number;
  readonly requests: number;
}
/** The totals at the start of a period. */
type Sample = Totals & { readonly at: Micros };

const startOf = (time: Micros, period: Micros): Micros => Math.floor(time / period) * period;

/** Counts traffic. It samples its totals only in periods with traffic, so an idle meter needs no timer. */
export class Meter implements Totals {
  messages = 0;
  bytes = 0;
  requests = 0;
  /** The end of the last 10-second period with traffic. */
  activeUntil: Micros = Number.NEGATIVE_INFINITY;
  private readonly samples: { readonly [window in Window]: Sample[] } = { minute: [], hour: [], day: [] };

  add(now: Micros, messages: number, bytes: number): void {
    if (now >= this.activeUntil) this.sample(now);
    this.messages += messages;
    this.bytes += bytes;
    this.requests += 1;
  }

  private sample(now: Micros): void {
    const { messages, bytes, requests } = this;
    for (const window of windowNames) {
      const { period, periods } = windows[window];
      const [samples, at] = [this.samples[window], startOf(now, period)];
      if (samples.at(-1)?.at !== at && samples.push({ at, messages, bytes, requests }) > periods + 1)
        samples.shift();
    }
    this.activeUntil = startOf(now, windows.minute.period) + windows.minute.period;
  }

  /** The traffic in a window, and the window's length. */
  over(window: Window, now: Micros): Totals & { readonly seconds: number } {
    const { period, periods } = windows[window];
    const from = startOf(now, period) - periods * period;
    const before = this.samples[window].find(({ at }) => at >= from) ?? this;
    return {
      messages: this.messages - before.messages,
      bytes: this.bytes - before.bytes,
      requests: this.requests - before.requests,
      seconds: (now - from) / second,
    };
  }
}
