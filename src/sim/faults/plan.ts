import type { Micros } from "../../core/base/units.ts";
import { aimedCrash, type CrashPoint } from "../models/log/faults/aimed-crash.ts";
import { allReadOnly } from "../models/log/faults/all-read-only.ts";
import { corruptAfterShutdown } from "../models/log/faults/corrupt-after-shutdown.ts";
import { corruptSnapshots } from "../models/log/faults/corrupt-snapshots.ts";
import { corruptSuffix } from "../models/log/faults/corrupt-suffix.ts";
import { crashDuringTruncation } from "../models/log/faults/crash-during-truncation.ts";
import { crashLeader } from "../models/log/faults/crash-leader.ts";
import { delayHeartbeatResponses } from "../models/log/faults/delay-heartbeat-responses.ts";
import { delayVoteRequests } from "../models/log/faults/delay-vote-requests.ts";
import { diskError } from "../models/log/faults/disk-error.ts";
import { divergentSuffixes } from "../models/log/faults/divergent-suffixes.ts";
import { duplicateProcess } from "../models/log/faults/duplicate-process.ts";
import { firstEntriesLag } from "../models/log/faults/first-entries-lag.ts";
import { freezeLeader } from "../models/log/faults/freeze-leader.ts";
import { hungDisk } from "../models/log/faults/hung-disk.ts";
import { isolateTransferee } from "../models/log/faults/isolate-transferee.ts";
import { lateTransfer } from "../models/log/faults/late-transfer.ts";
import { loadError } from "../models/log/faults/load-error.ts";
import { loneAppend } from "../models/log/faults/lone-append.ts";
import { loseRepair } from "../models/log/faults/lose-repair.ts";
import { loseTruncation } from "../models/log/faults/lose-truncation.ts";
import { nearlyFull } from "../models/log/faults/nearly-full.ts";
import { readOnly } from "../models/log/faults/read-only.ts";
import { repairError } from "../models/log/faults/repair-error.ts";
import { sessionStorm } from "../models/log/faults/session-storm.ts";
import { staleTermResponses } from "../models/log/faults/stale-term-responses.ts";
import type { SeededRandom } from "../world/random.ts";
import { faultNames, isApplicable, type NemesisFault } from "./catalogue.ts";
import type { FaultControls } from "./fault-controls.ts";
import type { DurationOption, Every } from "./helpers.ts";
import { clockJump } from "./machine/clock-jump.ts";
import { clog } from "./machine/clog.ts";
import { corruptLog } from "./machine/corrupt-log.ts";
import { crashDuringBootstrap } from "./machine/crash-during-bootstrap.ts";
import { crashNode } from "./machine/crash-node.ts";
import { fullDisk } from "./machine/full-disk.ts";
import { gracefulRestart } from "./machine/graceful-restart.ts";
import { idleClients } from "./machine/idle-clients.ts";
import { interleave } from "./machine/interleave.ts";
import { laneLag } from "./machine/lane-lag.ts";
import { type PartitionKind, partition } from "./machine/partition.ts";
import { pause } from "./machine/pause.ts";
import { powerLoss } from "./machine/power-loss.ts";
import { readOutage } from "./machine/read-outage.ts";
import { reuseAddresses } from "./machine/reuse-addresses.ts";
import { secondFault } from "./machine/second-fault.ts";
import { slowDisk } from "./machine/slow-disk.ts";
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
} from "./machine/step-faults.ts";
import { wipe } from "./machine/wipe.ts";
import type { Disturbance } from "./released-names.ts";
import type { FaultSettings } from "./settings.ts";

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
