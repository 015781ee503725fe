/**
 * The server's own timers count real time, so they must never be set. Each timeout is stored in a custom
 * parameter instead, which has the same scopes and transactional behaviour, and no effect.
 */
import { type Micros, millisecond, second } from "../../../../../core/base/units.ts";

export const timeoutNames = [
  "statement_timeout",
  "lock_timeout",
  "deadlock_timeout",
  "idle_in_transaction_session_timeout",
  "idle_session_timeout",
  "transaction_timeout",
] as const;

export type TimeoutName = (typeof timeoutNames)[number];

/** The parameters that the simulation follows in each session. */
export const observedSettings: readonly string[] = ["synchronous_commit", ...timeoutNames];

const units: Readonly<Record<string, Micros>> = {
  us: 1,
  ms: millisecond,
  s: second,
  min: 60 * second,
  h: 3_600 * second,
  d: 86_400 * second,
};

export function isTimeout(name: string): boolean {
  return (timeoutNames as readonly string[]).includes(name.toLowerCase().replaceAll("-", "_"));
}

/** The name under which the real server stores a parameter. */
export function storedName(name: string): string {
  return isTimeout(name) ? `quorumlog.${name}` : name;
}

/** @returns NaN if the text is invalid. */
export function parseDuration(text: string, defaultUnit: "ms" | "s"): Micros {
  const [, amount, unit = defaultUnit] = /^\s*([\d.]+(?:e\+?\d+)?)\s*([a-z]+)?\s*$/.exec(text) ?? [];
  return Math.round(Number(amount) * Number(units[unit]));
}
