import type { Properties } from "./messages.ts";

/** Values of `messageDelayLevel`: RocketMQ's default, and a short list. */
export const defaultDelayLevels = "1s 5s 10s 30s 1m 2m 3m 4m 5m 6m 7m 8m 9m 10m 20m 30m 1h 2h";
export const shortDelayLevels = "2s 1s 3s 20s";
const unitMs: { readonly [unit: string]: number } = { s: 1_000, m: 60_000, h: 3_600_000 };

export function levelMs(level: number, delayLevels: string = defaultDelayLevels): number {
  if (level < 1) return 0;
  const text = delayLevels.split(" ").slice(0, level).at(-1) ?? "";
  return Number.parseInt(text, 10) * (unitMs[text.slice(-1)] ?? 0);
}

/** The delay that a message's properties request, by their precedence. NaN if it is not a number. */
export function delayMsOf(properties: Properties, now: number, delayLevels: string): number {
  const { TIMER_DELIVER_MS: at, TIMER_DELAY_MS: ms, TIMER_DELAY_SEC: seconds, DELAY: level } = properties;
  if (at !== undefined) return Number(at) - now;
  if (ms !== undefined) return Number(ms);
  if (seconds !== undefined) return Number(seconds) * 1_000;
  return levelMs(Number(level ?? 0), delayLevels);
}
