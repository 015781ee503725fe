import type { Micros } from "../../core/base/units.ts";
import type { Disturbance } from "../released-names.ts";
import type { FaultSettings } from "../settings.ts";
import type { SeededRandom } from "../world/random.ts";
import { aimedCrash, type CrashPoint } from "./aimed-crash.ts";
import { allReadOnly } from "./all-read-only.ts";
import { faultNames, isApplicable, type NemesisFault } from "./catalogue.ts";
import { clockJump } from "./clock-jump.ts";
import { clog } from "./clog.ts";
import { corruptAfterShutdown } from "./corrupt-after-shutdown.ts";
import { corruptLog } from "./corrupt-log.ts";
import { corruptSnapshots } from "./corrupt-snapshots.ts";
import { corruptSuffix } from "./corrupt-suffix.ts";
import { crashDuringBootstrap } from "./crash-during-bootstrap.ts";
import { crashDuringTruncation } from "./crash-during-truncation.ts";
import { crashLeader } from "./crash-leader.ts";
import { crashNode } from "./crash-node.ts";
import { delayHeartbeatResponses } from "./delay-heartbeat-responses.ts";
import { delayVoteRequests } from "./delay-vote-requests.ts";
import { diskError } from "./disk-error.ts";
import { divergentSuffixes } from "./divergent-suffixes.ts";
import { duplicateProcess } from "./duplicate-process.ts";
import type { FaultControls } from "./fault-controls.ts";
import { firstEntriesLag } from "./first-entries-lag.ts";
import { freezeLeader } from "./freeze-leader.ts";
import { fullDisk } from "./full-disk.ts";
import { gracefulRestart } from "./graceful-restart.ts";
import type { DurationOption, Every } from "./helpers.ts";
import { hungDisk } from "./hung-disk.ts";
import { idleClients } from "./idle-clients.ts";
import { interleave } from "./interleave.ts";
import { isolateTransferee } from "./isolate-transferee.ts";
import { laneLag } from "./lane-lag.ts";
import { lateTransfer } from "./late-transfer.ts";
import { loadError } from "./load-error.ts";
import { loneAppend } from "./lone-append.ts";
import { loseRepair } from "./lose-repair.ts";
import { loseTruncation } from "./lose-truncation.ts";
import { nearlyFull } from "./nearly-full.ts";
import { type PartitionKind, partition } from "./partition.ts";
import { pause } from "./pause.ts";
import { powerLoss } from "./power-loss.ts";
import { readOnly } from "./read-only.ts";
import { readOutage } from "./read-outage.ts";
import { repairError } from "./repair-error.ts";
import { reuseAddresses } from "./reuse-addresses.ts";
import { secondFault } from "./second-fault.ts";
import { sessionStorm } from "./session-storm.ts";
import { slowDisk } from "./slow-disk.ts";
import { staleTermResponses } from "./stale-term-responses.ts";
import {
  holdRead,
  interruptDownload,
  interruptHandOver,
  metadataOutage,
  race,
  reelectLeader,
  removalCrash,
  rollCrash,
  snapshotCrash,
  stepError,
} from "./step-faults.ts";
import { wipe } from "./wipe.ts";

/** Enabled in about half of the runs, with a mean interval between half and twice `about`. */
export interface Sometimes {
  readonly first?: Micros;
  readonly about: Micros;
}

/** The schedule of a fault: in every run at these intervals, or in some runs at a random interval. */
export type Pace = Every | Sometimes;

/** Options of a fault besides its schedule. An omitted option varies as widely as possible. */
interface Details {
  readonly crashLeader: { readonly once?: boolean };
  readonly aimedCrash: { readonly dangers?: readonly CrashPoint[] };
  readonly partition: DurationOption & { readonly kinds?: readonly PartitionKind[] };
  readonly clog: DurationOption;
  readonly readOnly: DurationOption;
  readonly allReadOnly: DurationOption;
  readonly fullDisk: DurationOption & { readonly freeMax?: number };
}

type DetailsOf<Name extends Disturbance> = Name extends keyof Details ? Details[Name] : object;

/** The faults of a scenario, and their schedules. */
export type NemesisPlan = { readonly [name in Disturbance]?: Pace & DetailsOf<name> };

type Start<Name extends NemesisFault> = (
  world: FaultControls,
  every: Every,
  details: DetailsOf<Name>,
) => void;

const starts: { readonly [name in NemesisFault]: Start<name> } = {
  crashLeader,
  crashNode,
  gracefulRestart,
  powerLoss,
  aimedCrash,
  partition,
  clog,
  loneAppend,
  lateTransfer,
  freezeLeader,
  pause,
  slowDisk,
  diskError,
  corruptLog,
  wipe,
  clockJump,
  readOnly,
  allReadOnly,
  fullDisk,
  delayVoteRequests,
  repairError,
  crashDuringTruncation,
  rollCrash,
  corruptSuffix,
  laneLag,
  firstEntriesLag,
  corruptAfterShutdown,
  delayHeartbeatResponses,
  staleTermResponses,
  sessionStorm,
  loseRepair,
  divergentSuffixes,
  loseTruncation,
  removalCrash,
  loadError,
  hungDisk,
  snapshotCrash,
  crashDuringBootstrap,
  isolateTransferee,
  readOutage,
  nearlyFull,
  idleClients,
  duplicateProcess,
  interruptHandOver,
  secondFault,
  corruptSnapshots,
  interruptDownload,
  reuseAddresses,
  interleave,
  reelectLeader,
  metadataOutage,
  race,
  stepError,
  holdRead,
};

/** Picks the knobs `nemesis.NAME` of a run: the mean interval of each enabled fault, and 0 for the others. */
export function drawIntervals(plan: NemesisPlan, random: SeededRandom): Partial<FaultSettings> {
  const paces: Partial<FaultSettings> = {};
  faultNames.forEach((name, i) => {
    const pace = plan[name];
    if (pace === undefined) return;
    paces[`nemesis.${name}`] =
      "about" in pace
        ? drawMean(pace.about, random.draw("schedule(swarm)", i))
        : Math.floor((pace.min + pace.max) / 2);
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
  plan: NemesisPlan,
  struck: (name: NemesisFault) => void,
  restrict?: (name: NemesisFault, controls: FaultControls) => FaultControls,
): void {
  for (const name of new Set([...(Object.keys(plan) as NemesisFault[]), ...faultNames]))
    startOne(
      withInjectionCount(restrict?.(name, world) ?? world, () => struck(name)),
      name,
      plan[name],
    );
}

/** A view of the controls for one fault, which reports that fault's injections. */
function withInjectionCount(world: FaultControls, struck: () => void): FaultControls {
  const own: FaultControls = Object.create(world);
  own.struck = struck;
  own.decide = (fault, draw) => {
    const value = world.decide(fault, draw);
    if (value !== undefined && value !== "" && fault.prepares !== true) struck();
    return value;
  };
  return own;
}

function startOne<Name extends NemesisFault>(
  world: FaultControls,
  name: Name,
  planned: NemesisPlan[Name],
): void {
  const mean = world.settings[`nemesis.${name}`];
  if (mean === 0 || !isApplicable(name, world.nodes.length, world.machines.length)) return;
  const start: Start<Name> = starts[name];
  start(world, everyOf(planned ?? { about: mean }, mean), planned ?? ({} as DetailsOf<Name>));
}

/**
 * The interval range with mean `mean` and the same spread as `pace`. The default spread is a factor of three.
 */
function everyOf(pace: Pace, mean: Micros): Every {
  const [low, high] = "about" in pace ? [1, 3] : [pace.min, pace.max];
  const spread = (end: number): Micros => Math.floor((end * 2 * mean) / (low + high));
  return { first: pace.first ?? 0, min: spread(low), max: spread(high) };
}
