/** Picks the steps that most likely explain a failure. */
import {
  type Expiry,
  expiries,
  isWrite,
  lastRace,
  lastWait,
  nextWrite,
  writesDuring,
} from "./databases/related-statements.ts";
import { keyPattern } from "./keys.ts";
import type { Spans } from "./spans.ts";
import type { Step } from "./steps.ts";

/** Of a key that more steps mention, only its last race, writes and uses are shown. */
const mentionsMax = 10;
const stallsMax = 2;
const expiriesMax = 2;
const faultsMax = 10;

export interface Causes {
  /** The most important first. */
  readonly steps: ReadonlySet<Step>;
  /** Why a step is among them, if its text does not show that. */
  readonly remarks: ReadonlyMap<Step, string>;
}

/** @param keys the ids that the failure names. */
export function causesOf(steps: readonly Step[], spans: Spans, keys: readonly string[]): Causes {
  const remarks = new Map<Step, string>();
  const followed = keys.flatMap((key) => (key === "" ? [] : follow(key, steps, spans, remarks)));
  // A number may be an amount rather than an id.
  const isExplained = followed.length > 0 && keys.some((key) => /\D/.test(key));
  const races = isExplained ? [] : raceAmong(steps, steps, spans);
  const stalls = steps
    .filter(({ delayed }) => delayed !== undefined)
    .slice(-stallsMax)
    .flatMap((end) => [end, ...(end.delayed ?? []), ...writesDuring(steps, end.delayed?.[0] ?? end, end.at)]);
  return { steps: new Set([...followed, ...races, ...stalls, ...expiredKeys(steps, followed)]), remarks };
}

function follow(key: string, steps: readonly Step[], spans: Spans, remarks: Map<Step, string>): Step[] {
  const pattern = keyPattern(key);
  const mentions = steps.filter((step) => mentionsKey(step, key, pattern));
  const writes = mentions.filter(isWrite);
  const lastByHost = new Map(writes.map((write) => [write.hosts[1], write]));
  const replacing = [...lastByHost.values()].flatMap((write) => nextWrite(steps, write) ?? []);
  for (const step of replacing) remarks.set(step, `overwrites it without ${key}`);
  const few =
    mentions.length <= mentionsMax
      ? mentions
      : [
          ...raceAmong(mentions, steps, spans),
          ...writes.slice(-2),
          ...lastOfEachKind(writes).slice(-3),
          ...mentions.slice(-2),
        ];
  for (const step of few) if (!pattern.test(step.text)) remarks.set(step, `contains ${key}`);
  return [...few, ...replacing];
}

function lastOfEachKind(steps: readonly Step[]): Step[] {
  return [...new Map(steps.map((step) => [step.pattern, step])).values()];
}

function mentionsKey({ event }: Step, key: string, pattern: RegExp): boolean {
  // A small number is in most results, as a count or a status.
  const has = (sent: readonly string[], result = ""): boolean =>
    sent.some((text) => pattern.test(text)) || (/\D/.test(key) && pattern.test(result));
  if (event.kind === "statement")
    return event.truncatedKeys?.includes(key) || has([event.text, ...event.parameters], event.end?.result);
  if (event.kind === "http") return has([event.path, event.body], event.response?.body);
  return event.kind !== "fault" && !(event.kind === "note" && event.stall) && has([event.text]);
}

function raceAmong(among: readonly Step[], steps: readonly Step[], spans: Spans): Step[] {
  const wait = lastWait(steps, among);
  return wait.length > 0 ? wait : lastRace(spans, among);
}

/** The keys that the failure names, or else those that were set just before a fault or expired during a stall. */
function expiredKeys(steps: readonly Step[], followed: readonly Step[]): Step[] {
  const all = expiries(steps);
  const named = all.filter(({ set, expiry }) => followed.includes(expiry) || (set && followed.includes(set)));
  const outlasted = steps
    .filter(({ kind, pattern }) => kind === "fault" && pattern === undefined)
    .slice(-faultsMax)
    .flatMap(({ at, delayed }) => {
      const since = delayed?.[0]?.at;
      const isOutlasted = ({ set, expiry }: Expiry): boolean =>
        since === undefined
          ? set !== undefined && set.at <= at && at < expiry.at
          : since < expiry.at && expiry.at < at;
      return all.findLast(isOutlasted) ?? [];
    });
  return [...new Set(named.length > 0 ? named : outlasted)]
    .slice(-expiriesMax)
    .flatMap(({ set, expiry, next }) => [set ?? [], expiry, next ?? []].flat());
}
