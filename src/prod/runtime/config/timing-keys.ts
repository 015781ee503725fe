import { type Micros, millisecond } from "../../../core/base/units.ts";
import { defaultLimits, type NodeLimits } from "../../../core/node/config.ts";
import type { ReaderOf } from "./reader.ts";
import { type Rule, type RulesOf, wholeNumber } from "./rules.ts";

type TimingKey =
  | "heartBeatTimeIntervalMs"
  | "electionTimeoutMsMin"
  | "electionTimeoutMsMax"
  | "hintDelayMsMax"
  | "transferTimeoutMs"
  | "retransmitTimeoutMs"
  | "reconnectDelayMsMin"
  | "reconnectDelayMsMax"
  | "helloIntervalMs";
type TimingValues = Record<TimingKey, number>;
type LimitName = Exclude<keyof NodeLimits, "snapshotReadBytes">;

interface TimingSetting {
  readonly key: TimingKey;
  readonly limit: LimitName;
  readonly rule: Rule<number>;
  readonly doc: string;
}

function setting(key: TimingKey, limit: LimitName, [min, max]: [number, number], doc: string): TimingSetting {
  return { key, limit, rule: wholeNumber(min, max, defaultLimits[limit] / millisecond), doc };
}

/** The timing of a Raft group. Log nodes, metadata servers and brokers have the same keys. */
export const timingSettings: readonly TimingSetting[] = [
  setting(
    "heartBeatTimeIntervalMs",
    "heartbeatInterval",
    [1, 60_000],
    "Interval between a leader's heartbeats.",
  ),
  setting(
    "electionTimeoutMsMin",
    "electionTimeoutMin",
    [2, 600_000],
    "Shortest time without a leader before a follower campaigns.",
  ),
  setting(
    "electionTimeoutMsMax",
    "electionTimeoutMax",
    [2, 600_000],
    "Longest time without a leader before a follower campaigns.",
  ),
  setting(
    "hintDelayMsMax",
    "hintDelayMax",
    [0, 60_000],
    "Longest delay before a pre-vote after the connection to the leader breaks.",
  ),
  setting(
    "transferTimeoutMs",
    "transferTimeout",
    [10, 600_000],
    "A leadership transfer is aborted after this long.",
  ),
  setting(
    "retransmitTimeoutMs",
    "retransmitTimeout",
    [10, 600_000],
    "After this long without an acknowledgement, the leader asks a follower whether entries were lost.",
  ),
  setting(
    "reconnectDelayMsMin",
    "reconnectDelayMin",
    [1, 600_000],
    "Initial delay before reconnecting to a peer.",
  ),
  setting(
    "reconnectDelayMsMax",
    "reconnectDelayMax",
    [1, 600_000],
    "Longest delay before reconnecting to a peer.",
  ),
  setting(
    "helloIntervalMs",
    "helloInterval",
    [10, 600_000],
    "Interval between handshake attempts with a peer that has not responded.",
  ),
];

export const timingRules = Object.fromEntries(
  timingSettings.map(({ key, rule }) => [key, rule]),
) as RulesOf<TimingValues>;

/** Two keys that must satisfy `low * ratio <= high`. */
export type KeyRatio<Key> = readonly [low: Key, high: Key, ratio: 1 | 2];

export const timingRatios: readonly KeyRatio<TimingKey>[] = [
  ["heartBeatTimeIntervalMs", "electionTimeoutMsMin", 2],
  ["electionTimeoutMsMin", "electionTimeoutMsMax", 1],
  ["reconnectDelayMsMin", "reconnectDelayMsMax", 1],
];

export function checkRatios<Key extends string>(
  config: { valid(key: NoInfer<Key>): unknown; wrong(key: NoInfer<Key>, allowed: string): void },
  ratios: readonly KeyRatio<Key>[],
): void {
  for (const [low, high, ratio] of ratios) {
    const [below, above] = [config.valid(low), config.valid(high)];
    if (typeof below !== "number" || typeof above !== "number" || below * ratio <= above) continue;
    config.wrong(low, `${ratio === 1 ? "at most" : "at most half of"} ${high}, which is ${above}`);
  }
}

export type Timing = Partial<Record<LimitName, Micros>>;

export function readTiming(config: ReaderOf<TimingValues>): Timing {
  checkRatios(config, timingRatios);
  return Object.fromEntries(timingSettings.map(({ key, limit }) => [limit, config.get(key) * millisecond]));
}
