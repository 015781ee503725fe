// The names that faults and checkers had up to 0.3. Random streams and decision sites keep their own names, so
// that seeds and saved runs do not change.
import type { NemesisFault } from "./catalogue.ts";

export const faultAliases = {
  rot: "corruptLog",
  rotTail: "corruptSuffix",
  closedRot: "corruptAfterShutdown",
  cutTail: "crashDuringTruncation",
  lostCut: "loseTruncation",
  mendingError: "repairError",
  lostMending: "loseRepair",
  outrun: "delayVoteRequests",
  rivalTails: "divergentSuffixes",
  muteHeir: "isolateTransferee",
  crowd: "sessionStorm",
  lull: "idleClients",
  orderlyRestart: "gracefulRestart",
  formerAnswers: "staleTermResponses",
  heldAnswers: "delayHeartbeatResponses",
  foundingCrash: "crashDuringBootstrap",
  secondProcess: "duplicateProcess",
} as const;

export type FaultAlias = keyof typeof faultAliases;
/** A nemesis fault by either of its names. */
export type Disturbance = NemesisFault | FaultAlias;

/** The alias of each checker that has one. */
export const checkerAliases: ReadonlyMap<string, string> = new Map([
  ["valid-rejections", "sound-refusal"],
  ["corrupt-node-does-not-ack", "damaged-vouches-not"],
  ["no-false-corruption", "sound-standing"],
  ["valid-log-start", "sound-start"],
  ["fails-only-with-cause", "gives-up-with-cause"],
  ["majority-makes-progress", "majority-goes-on"],
  ["no-needless-election", "undisturbed-leader"],
  ["tails-catch-up", "tails-go-on"],
  ["commits-only-acked", "commits-what-was-told"],
  ["duplicate-node-id", "neither-of-two"],
  ["valid-transfer", "lawful-transfer"],
  ["uses-latest-membership", "obeys-its-members"],
  ["valid-campaign", "lawful-campaign"],
  ["valid-membership-change", "lawful-members"],
  ["synced-before-response", "told-once-synced"],
  ["replication-status", "none-lacking-is-true"],
  ["fenced-rejects-adds", "fenced-takes-nothing"],
  ["distinct-replicas", "each-copy-elsewhere"],
  ["exclusive-recovery", "recovery-is-alone"],
  ["ledger-length", "length-is-that-of-the-entries"],
  ["acknowledged-is-stored", "acknowledged-is-there"],
  ["rejected-is-not-stored", "refused-is-not-there"],
  ["txids-increase", "txids-rise"],
  ["service-quiesces", "service-rests"],
]);

/** The standard name of the checker that found a violation. Results keep the alias, which programs compare. */
export function checkerName({ checker }: { readonly checker: string }): string {
  return [...checkerAliases].find(([, alias]) => alias === checker)?.[0] ?? checker;
}

/** Faults are keys of plans and counts, and with a prefix, of settings. */
const standardKeys = new Map(
  Object.entries<NemesisFault>(faultAliases).flatMap(([alias, name]): [string, string][] => [
    [alias, name],
    [`nemesis.${alias}`, `nemesis.${name}`],
  ]),
);

/** A copy in which aliases are replaced, in the same order. Of two names of a fault, the later value applies. */
export function withStandardKeys<T extends object>(values: T): T {
  return Object.fromEntries(
    Object.entries(values).map(([key, value]) => [standardKeys.get(key) ?? key, value]),
  ) as T;
}

/** Makes the values readable by alias too. By default, iteration still sees each fault once. */
export function addAliasKeys<T extends object>(values: T, enumerable = false): T {
  for (const [alias, name] of standardKeys)
    if (name in values)
      Object.defineProperty(values, alias, { value: values[name as keyof T], enumerable, writable: true });
  return values;
}
