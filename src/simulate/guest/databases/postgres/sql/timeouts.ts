/**
 * The server's own timers count real time, so they must never be set. Each timeout is stored in a custom
 * parameter instead, which has the same scopes and transactional behaviour, and no effect. So are the options of
 * TCP, which the real server ignores on its Unix socket.
 */
import { type Micros, millisecond, second } from "../../../../../core/base/units.ts";
import type { KeepAlive } from "../../../net/stream.ts";
import { Refusal } from "../protocol.ts";

export const timeoutNames = [
  "statement_timeout",
  "lock_timeout",
  "deadlock_timeout",
  "idle_in_transaction_session_timeout",
  "idle_session_timeout",
  "transaction_timeout",
  "client_connection_check_interval",
] as const;

export type TimeoutName = (typeof timeoutNames)[number];

/** What 0 selects on Linux, in seconds where they are durations. Source: tcp(7). */
export const keepAliveDefaults = {
  tcp_keepalives_idle: 7_200,
  tcp_keepalives_interval: 75,
  tcp_keepalives_count: 9,
} as const;

export const redirectedSettings: readonly string[] = [
  ...timeoutNames,
  ...Object.keys(keepAliveDefaults),
  "tcp_user_timeout",
];

/** The parameters that the simulation follows in each session. */
export const observedSettings: readonly string[] = ["synchronous_commit", ...redirectedSettings];

/** The values of `observedSettings`, by name. */
export type SettingValues = ReadonlyMap<string, string>;

const units: Readonly<Record<string, Micros>> = {
  us: 1,
  ms: millisecond,
  s: second,
  min: 60 * second,
  h: 3_600 * second,
  d: 86_400 * second,
};

export function isRedirected(name: string): boolean {
  return redirectedSettings.includes(name.toLowerCase().replaceAll("-", "_"));
}

/** The name under which the real server stores a parameter. */
export function storedName(name: string): string {
  return isRedirected(name) ? `quorumlog.${name}` : name;
}

/** @param sql the statement that set it. @throws Refusal */
export function durationOf(values: SettingValues, name: string, sql: string): Micros {
  const duration = parseDuration(values.get(name) ?? "", name in keepAliveDefaults ? "s" : "ms");
  if (Number.isNaN(duration)) throw new Refusal(`the invalid ${name} "${values.get(name)}"`, sql);
  return duration;
}

/** @throws Refusal */
export function keepAliveOf(values: SettingValues, sql: string): KeepAlive {
  const read = (name: keyof typeof keepAliveDefaults): number =>
    Math.round(durationOf(values, name, sql) / second) || keepAliveDefaults[name];
  return {
    idle: read("tcp_keepalives_idle") * second,
    interval: read("tcp_keepalives_interval") * second,
    count: read("tcp_keepalives_count"),
    userTimeout: durationOf(values, "tcp_user_timeout", sql),
  };
}

/** @returns NaN if the text is invalid. */
export function parseDuration(text: string, defaultUnit: "ms" | "s"): Micros {
  const [, amount, unit = defaultUnit] = /^\s*([\d.]+(?:e\+?\d+)?)\s*([a-z]+)?\s*$/.exec(text) ?? [];
  return Math.round(Number(amount) * Number(units[unit]));
}
