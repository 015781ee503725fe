import { type Micros, second } from "../../../../core/base/units.ts";
import { codes } from "./codes.ts";
import type { Expected } from "./responses.ts";

/** The sends that one broker process has stored, by topic. */
export class Traffic {
  private readonly sends = new Map<string, { readonly at: Micros; readonly count: number }[]>();

  add(topic: string, at: Micros, count: number): void {
    const sends = this.sends.get(topic) ?? [];
    sends.push({ at, count });
    this.sends.set(topic, sends);
  }

  /** A window starts a number of whole periods before the current one. */
  private over(topic: string, now: Micros, periodS: number, periods: number) {
    const from = (Math.floor(now / (periodS * second)) - periods) * periodS * second;
    const sends = (this.sends.get(topic) ?? []).filter(({ at }) => at >= from);
    const sum = sends.reduce((total, { count }) => total + count, 0);
    return { sum, tps: sum / ((now - from) / second), avgpt: sum / Math.max(1, sends.length) };
  }

  rate(topic: string, now: Micros): number {
    return this.over(topic, now, 10, 6).tps;
  }

  /** The response to a request for `TOPIC_PUT_NUMS`. */
  view(topic: string, now: Micros): Expected {
    if (!this.sends.has(topic)) return { code: codes.systemError };
    const json = {
      statsMinute: this.over(topic, now, 10, 6),
      statsHour: this.over(topic, now, 600, 6),
      statsDay: this.over(topic, now, 3_600, 24),
    };
    return { code: codes.success, json };
  }
}
