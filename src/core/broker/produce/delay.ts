import { propertyNames } from "../protocol/codes.ts";

const second = 1_000;
const minute = 60 * second;
/** RocketMQ's default `messageDelayLevel`, starting at level 1. */
export const defaultDelayLevelsMs: readonly number[] = [
  1, 5, 10, 30, 60, 120, 180, 240, 300, 360, 420, 480, 540, 600, 1_200, 1_800, 3_600, 7_200,
].map((seconds) => seconds * second);

/** @returns milliseconds. Higher levels are capped at the last one. */
export const delayOfLevel = (levelsMs: readonly number[], level: number): number =>
  levelsMs[Math.min(level, levelsMs.length) - 1] ?? 0;

/** The backoff before a failed message is redelivered. @param reconsumed the number of earlier retries. */
export const delayOfRetry = (levelsMs: readonly number[], reconsumed: number): number =>
  delayOfLevel(levelsMs, 3 + reconsumed);

/** The longest delay of a message. */
export const delayMsMax: number = 366 * 24 * 60 * minute;

/** The properties that can delay a message. */
export const delayPropertyNames: readonly string[] = [
  propertyNames.delayLevel,
  propertyNames.deliverAtMs,
  propertyNames.delayMs,
  propertyNames.delayS,
];

/**
 * When a message is due for delivery.
 * @returns undefined for immediately; NaN if the time is invalid or too far ahead.
 */
export function dueOf(
  properties: ReadonlyMap<string, string>,
  now: number,
  levelsMs: readonly number[],
  msMax: number = delayMsMax,
): number | undefined {
  const { delayLevel, deliverAtMs, delayMs, delayS } = propertyNames;
  const number = (name: string): number | undefined => {
    const text = properties.get(name);
    return text === undefined ? undefined : /^-?\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
  };
  const level = number(delayLevel);
  const seconds = number(delayS);
  const ms = number(delayMs) ?? (seconds === undefined ? undefined : seconds * second);
  const due = number(deliverAtMs) ?? (ms === undefined ? undefined : now + ms);
  const at = due ?? (level === undefined ? undefined : now + delayOfLevel(levelsMs, level));
  if (at === undefined || at <= now) return undefined;
  return at - now <= msMax ? at : Number.NaN;
}
