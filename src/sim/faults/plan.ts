import type { Micros } from "../../core/base/units.ts";
import type { SeededRandom } from "../world/random.ts";
import {
  faultNames,
  isApplicable,
  isServiceFault,
  type NemesisFault,
  type PeriodicFault,
  type ServiceFaultName,
} from "./catalogue.ts";
import type { FaultControls } from "./fault-controls.ts";
import type { DurationOption, Every } from "./helpers.ts";
import type { PartitionKind } from "./machine/partition.ts";
import type { FaultSettings } from "./settings.ts";

/** Enabled in about half of the runs, with a mean interval between half and twice `about`. */
export interface Sometimes {
  readonly first?: Micros;
  readonly about: Micros;
}

/** The schedule of a fault: in every run at these intervals, or in some runs at a random interval. */
export type Pace = Every | Sometimes;

/**
 * The points at which a crash is most dangerous:
 * - `campaign`: a node changed its term or role, and is writing its term and vote.
 * - `first-append`: a leader's first entry of its term is in its log but not durable anywhere.
 * - `acknowledged`: a follower has just acknowledged an entry.
 * - `committed`: a leader has just committed, and its followers do not know yet.
 * - `truncation`: a node is truncating its log.
 * - `transfer`: a leadership transfer is in progress.
 */
export type CrashPoint =
  "campaign" | "first-append" | "acknowledged" | "committed" | "truncation" | "transfer";

/** Options of a fault besides its schedule. An omitted option varies as widely as possible. */
interface Details {
  readonly crashLeader: { readonly once?: boolean };
  readonly aimedCrash: { readonly dangers?: readonly CrashPoint[] };
  readonly partition: DurationOption & { readonly kinds?: readonly PartitionKind[] };
  readonly clog: DurationOption;
  readonly readOnly: DurationOption;
  readonly allReadOnly: DurationOption;
  readonly changeMembers: { readonly membersMin?: number };
  readonly fullDisk: DurationOption & { readonly freeMax?: number };
}

type DetailsOf<Name extends NemesisFault> = Name extends keyof Details ? Details[Name] : object;

/** The value of a service's knob, or a list from which the seed picks it. 0 disables the fault. */
type Rate<Name extends ServiceFaultName> = {
  readonly [key in Name extends PeriodicFault ? "every" : "oneIn"]: number | readonly number[];
};

/** The faults of a scenario, and their schedules. */
export type NemesisPlan = {
  readonly [name in Exclude<NemesisFault, ServiceFaultName>]?: Pace & DetailsOf<name>;
} & { readonly [name in ServiceFaultName]?: Rate<name> };

type Start<Name extends NemesisFault> = (
  world: FaultControls,
  every: Every,
  details: DetailsOf<Name>,
) => void;

/** How each fault is started. A fault that is missing here is left to the service that reads its knob. */
export type FaultStarts = { readonly [name in NemesisFault]?: Start<name> };

/** Picks the knobs `nemesis.NAME` of a run: the mean interval or the rate of each enabled fault, and 0 for the others. */
export function drawIntervals(plan: NemesisPlan, random: SeededRandom): Partial<FaultSettings> {
  const paces: Partial<FaultSettings> = {};
  faultNames.forEach((name, i) => {
    const pace = plan[name];
    if (pace === undefined) return;
    const draw = random.draw("schedule(swarm)", i);
    if ("about" in pace) paces[`nemesis.${name}`] = drawMean(pace.about, draw);
    else if ("min" in pace) paces[`nemesis.${name}`] = Math.floor((pace.min + pace.max) / 2);
    else {
      const rates = ["every" in pace ? pace.every : pace.oneIn].flat();
      paces[`nemesis.${name}`] = rates[draw % rates.length] ?? 0;
    }
  });
  return paces;
}

function drawMean(about: Micros, draw: number): Micros {
  return draw % 2 === 0 ? 0 : Math.floor((about * (50 + ((draw >>> 1) % 151))) / 100);
}

/**
 * Starts every fault whose knob is nonzero: first the plan's, in order, then those that an override adds.
 * @param struck called for each injection.
 */
export function startFaults(
  world: FaultControls,
  starts: FaultStarts,
  plan: NemesisPlan,
  struck: (name: NemesisFault) => void,
  restrict?: (name: NemesisFault, controls: FaultControls) => FaultControls,
): void {
  for (const name of new Set([...(Object.keys(plan) as NemesisFault[]), ...faultNames]))
    if (!isServiceFault(name))
      startOne(
        withInjectionCount(restrict?.(name, world) ?? world, () => struck(name)),
        starts,
        name,
        plan[name],
      );
}

/** A view of the controls for one fault, which reports that fault's injections. */
function withInjectionCount(world: FaultControls, struck: () => void): FaultControls {
  const decide: FaultControls["decide"] = (fault, draw) => {
    const value = world.decide(fault, draw);
    if (value !== undefined && value !== "" && fault.prepares !== true) struck();
    return value;
  };
  return Object.assign(Object.create(world), { struck, decide });
}

function startOne<Name extends Exclude<NemesisFault, ServiceFaultName>>(
  world: FaultControls,
  starts: FaultStarts,
  name: Name,
  planned: (Pace & DetailsOf<Name>) | undefined,
): void {
  const mean = world.settings[`nemesis.${name}`];
  if (mean === 0 || !isApplicable(name, world.nodes.length, world.machines.length)) return;
  const start: FaultStarts[Name] = starts[name];
  start?.(world, everyOf(planned ?? { about: mean }, mean), planned ?? ({} as DetailsOf<Name>));
}

/**
 * The interval range with mean `mean` and the same spread as `pace`. The default spread is a factor of three.
 */
function everyOf(pace: Pace, mean: Micros): Every {
  const [low, high] = "about" in pace ? [1, 3] : [pace.min, pace.max];
  const spread = (end: number): Micros => Math.floor((end * 2 * mean) / (low + high));
  return { first: pace.first ?? 0, min: spread(low), max: spread(high) };
}
