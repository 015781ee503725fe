import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import type { CrashPoint, NemesisPlan } from "#sim/faults/plan";
import { regimeNames } from "#sim/faults/regimes";
import { churningLoad } from "#sim/models/log/workload/loads";

type Specifics = Pick<Scenario, "name" | "summary" | "nodes" | "faults" | "disturbances"> & Partial<Scenario>;

/** The base of the log's scenarios that combine their own faults with regimes and interleavings. */
export function logScenario(specifics: Specifics): Scenario {
  return {
    duration: 60 * second,
    budget: "recoverable",
    workload: churningLoad,
    regimes: regimeNames,
    ...specifics,
    disturbances: { interleave: { about: 3 * second }, ...specifics.disturbances },
  };
}

/** The points in elections and replication at which `aimedCrash` crashes a node. */
export const replicationPoints: readonly CrashPoint[] = [
  "campaign",
  "first-append",
  "acknowledged",
  "committed",
  "truncation",
];

/** Short partitions, which leave suffixes to truncate. */
export const shortPartitions: NonNullable<NemesisPlan["partition"]> = {
  first: 2 * second,
  min: 3 * second,
  max: 10 * second,
  last: { min: 300 * millisecond, max: 2 * second },
  kinds: ["old-leader", "halves"],
};
