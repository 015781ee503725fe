import { millisecond, second } from "../core/base/units.ts";
import type { NemesisFault } from "../sim/faults/catalogue.ts";
import type { NemesisPlan } from "../sim/faults/plan.ts";
import { type FaultRanges, type KnobPath, knobPaths, knobs, parseKnob } from "../sim/faults/settings.ts";
import type { DatabaseFault, HostPlan, Plan, ScheduledRequestFault } from "./guest/protocol.ts";
import { mixedFaults } from "./preset.ts";
import { type Fields, fieldsOf, invalid, listOf, OptionError } from "./values.ts";

/** Simulated time, such as `"250ms"` or `"3s"`. */
export type Duration = `${number}${"us" | "ms" | "s" | "m" | "h"}` | 0;
type Size = number | `${number}${"B" | "KiB" | "MiB" | "GiB"}`;
/** A value, or a range from which each seed picks one. */
type Ranged<T> = T | readonly [low: T, high: T];
/** A mean interval. With `hosts`, the fault affects only those, even if they are otherwise spared. */
type Schedule = Duration | { readonly every: Duration; readonly hosts?: readonly string[] };

/** Faults that are injected repeatedly, each with its mean interval. */
interface RepeatedFaults {
  /** A host's process is killed, and restarts. What it wrote survives, even if it is not synced. */
  readonly crashNode?: Schedule;
  /** All hosts lose power, and restart. Data that is not synced may be lost. */
  readonly powerLoss?: Schedule;
  /** A host receives SIGTERM, and restarts after it has exited. */
  readonly gracefulRestart?: Schedule;
  /** A host's process is paused for up to `process.pauseMax`. */
  readonly pause?: Schedule;
  /** Hosts are partitioned from each other, or one from the client, for up to 3 s. */
  readonly partition?: Schedule;
  /** Traffic from one host to another is delayed for up to 3 s. */
  readonly clog?: Schedule;
  /** A disk is up to 100 times slower for up to 3 s. */
  readonly slowDisk?: Schedule;
  /** Disks are full for up to 3 s. */
  readonly fullDisk?: Schedule;
  /** All reads from a disk fail for up to 2.5 s. */
  readonly readOutage?: Schedule;
  /** A bit on a disk is flipped. Usually the host also crashes. */
  readonly bitFlip?: Schedule;
  /** A host crashes, and restarts with an empty disk. */
  readonly wipe?: Schedule;
  /** A host's wall clock jumps by up to `clock.jumpMax`, in either direction. */
  readonly clockJump?: Schedule;
}

const repeated: { readonly [name in keyof RepeatedFaults]-?: NemesisFault } = {
  crashNode: "crashNode",
  powerLoss: "powerLoss",
  gracefulRestart: "gracefulRestart",
  pause: "pause",
  partition: "partition",
  clog: "clog",
  slowDisk: "slowDisk",
  fullDisk: "fullDisk",
  readOutage: "readOutage",
  bitFlip: "corruptLog",
  wipe: "wipe",
  clockJump: "clockJump",
};

/** Probabilities of faults of single network frames and disk operations, with the names that a run counts them under. */
const randomFaultKinds = {
  "network.slow": "late",
  "network.loss": "loss",
  "network.reset": "reset",
  "network.refuse": "refuse",
  "network.stall": "stall",
  "disk.slow": "slow-disk-operation",
  "disk.stall": "stalled-disk",
  "disk.ioError": "io-error",
  "disk.readError": "read-error",
  "disk.writeError": "write-error",
  "disk.syncError": "sync-error",
} as const;
const randomFaults = Object.keys(randomFaultKinds) as readonly (keyof typeof randomFaultKinds)[];
/** Probabilities that shape other faults. */
const shares = ["network.halfOpen", "disk.survive", "process.powerLoss"] as const;
const times = [
  "network.latencyMin",
  "network.latencyMax",
  "network.slowMax",
  "network.stallMax",
  "network.timeout",
  "disk.writeMin",
  "disk.writeMax",
  "disk.readMin",
  "disk.readMax",
  "disk.syncMin",
  "disk.syncMax",
  "disk.slowMax",
  "disk.stallMax",
  "clock.skewMax",
  "clock.jumpMax",
  "process.downMin",
  "process.downMax",
  "process.pauseMax",
] as const;
const sizes = ["network.bufferBytes", "network.bytesPerSecond", "disk.capacityBytes"] as const;
const counts = ["network.bufferFrames", "clock.driftMax"] as const;
const settings: readonly KnobPath[] = [...randomFaults, ...shares, ...times, ...sizes, ...counts];

type Settings<Paths extends readonly string[], Value> = { readonly [path in Paths[number]]?: Ranged<Value> };

/** `mixed` has races between requests, crashes, power losses, pauses and partitions. Each seed picks some of them. */
export type FaultPreset = "mixed";

/** The faults that a simulation injects at random, and the settings of its network, disks and processes. */
export interface Faults
  extends RepeatedFaults,
    Settings<typeof randomFaults | typeof shares | typeof counts, number>,
    Settings<typeof times, Duration>,
    Settings<typeof sizes, Size> {
  /** Adds the faults of a preset. The other keys replace its values, and 0 removes a fault. */
  readonly preset?: FaultPreset;
  /** The probability that a history sends an `add` twice at once. With `attempts`, also any other write or `call`. */
  readonly duplicateRequest?: number;
  /** The client's requests are held for 250 ms, and then arrive together. */
  readonly releaseTogether?: Schedule;
  /** A host's request stalls for up to 6 s between two of its calls, because the reply to the first is delayed. */
  readonly stallRequest?: Schedule;
  /** The probability that PostgreSQL commits a transaction, and the connection breaks before the response. */
  readonly "postgres.resetAfterCommit"?: number;
  /** The probability that PostgreSQL rejects a new connection with error 53300. */
  readonly "postgres.tooManyConnections"?: number;
}

const databaseFaultNames: readonly DatabaseFault[] = [
  "postgres.resetAfterCommit",
  "postgres.tooManyConnections",
];

const scheduledRequestFaults: readonly ScheduledRequestFault[] = ["releaseTogether", "stallRequest"];
const requestFaultNames = ["duplicateRequest", ...scheduledRequestFaults];

/** With these, each fault has an effect on its own, and hosts are up most of the time. */
const defaults: FaultRanges = { "disk.survive": [0, 1], "process.downMax": 500 * millisecond };
const clockJumpMax = 10 * second;

/** A host or a metadata server. */
type Machine = Pick<HostPlan, "name" | "isSpared" | "database">;

/** @throws OptionError */
export function parseFaults(
  value: unknown,
  all: readonly Machine[],
): Pick<Plan, "faults" | "nemesis" | "targets" | "databaseFaults" | "requestFaults" | "presetFaults"> {
  const { preset, ...own } = faultFields(value);
  if (preset !== undefined && preset !== "mixed") throw invalid("faults.preset", '"mixed"', preset);
  const added = preset === undefined ? {} : mixedFaults(all);
  const presetFaults = Object.keys(added).filter((name) => own[name] === undefined);
  const given = { ...own, ...Object.fromEntries(presetFaults.map((name) => [name, added[name]])) };
  const foreign = knobPaths.find((path) => path in given && !settings.includes(path));
  if (foreign !== undefined) {
    const name = foreign.replace("nemesis.", "");
    const why = name in repeated ? `: write it as ${name}` : ": it applies only to quorumlog's own scenarios";
    throw new OptionError(`faults["${foreign}"] is not available here${why}.`);
  }
  for (const [group, nested] of Object.entries(given)) {
    if (![...settings, ...databaseFaultNames].some((path) => path.startsWith(`${group}.`))) continue;
    const [key = "…"] = Object.keys(Object(nested));
    throw new OptionError(`Settings in faults are not nested: write "${group}.${key}" as one key.`);
  }
  fieldsOf("faults", given, [
    "preset",
    ...Object.keys(repeated),
    ...requestFaultNames,
    ...settings,
    ...databaseFaultNames,
  ]);
  const nemesis: NemesisPlan = {};
  const targets: { [fault in NemesisFault]?: readonly string[] } = {};
  // In a fixed order, so that reordering the options does not change the runs.
  for (const [name, fault] of Object.entries(repeated)) {
    const { mean, hosts } = parseSchedule(`faults.${name}`, fault, given[name] ?? 0, all);
    if (mean === 0) continue;
    if (hosts !== undefined) targets[fault] = hosts;
    const machines = all.filter(({ isSpared }) => hosts !== undefined || isSpared !== true).length;
    if (machines === 0 || (fault === "clog" && machines === 1 && all.length > 1))
      throw nothingToAffect(name, all);
    if (fault === "clog" && machines < 2) {
      throw new OptionError(
        `faults.${name} needs at least two hosts, because it never affects the client. To delay the client's traffic, use "network.stall".`,
      );
    }
    const every = presetFaults.includes(name)
      ? { about: mean }
      : { min: Math.ceil(mean / 2), max: mean + Math.floor(mean / 2) };
    Object.assign(nemesis, { [fault]: { ...every, ...detailsOf(fault, machines) } });
  }
  const ranges = settings.flatMap((path) =>
    given[path] === undefined ? [] : [[path, rangeOf(path, given[path])]],
  );
  const jumps = "clockJump" in nemesis ? { "clock.jumpMax": clockJumpMax } : {};
  return {
    faults: { ...defaults, ...jumps, ...Object.fromEntries(ranges) },
    nemesis,
    targets,
    ...parseDatabaseFaults(given, all),
    ...parseRequestFaults(given, all),
    ...(preset !== undefined && { presetFaults }),
  };
}

/** The option `faults` as an object. @throws OptionError */
export function faultFields(value: unknown): Fields {
  return typeof value === "string" ? { preset: value } : fieldsOf("faults", value);
}

function parseRequestFaults(given: Fields, machines: readonly Machine[]): Pick<Plan, "requestFaults"> {
  const duplicateRequest = probabilityOf("faults.duplicateRequest", given["duplicateRequest"]);
  const exposed = machines.filter(({ isSpared }) => isSpared !== true).map(({ name }) => name);
  const scheduled = scheduledRequestFaults.flatMap((name) => {
    // Any fault with an interval serves to parse it.
    const { mean, hosts = exposed } = parseSchedule(`faults.${name}`, "pause", given[name] ?? 0, machines);
    if (mean > 0 && hosts.length === 0) throw nothingToAffect(name, machines);
    return mean === 0 ? [] : [[name, { mean, hosts }]];
  });
  const enabled = [...(duplicateRequest > 0 ? [["duplicateRequest", duplicateRequest]] : []), ...scheduled];
  return enabled.length === 0 ? {} : { requestFaults: Object.fromEntries(enabled) };
}

/** Any setting whose unit is a probability serves to parse it. */
function probabilityOf(option: string, value: unknown): number {
  return knobOf(option, "network.reset", value ?? 0);
}

function nothingToAffect(name: string, machines: readonly Machine[]): OptionError {
  return new OptionError(
    `faults.${name} has nothing to affect, because stand-ins and hosts with \`faults: false\` are spared. Name its hosts: { every: "3s", hosts: ["${machines[0]?.name}"] }.`,
  );
}

function parseDatabaseFaults(given: Fields, machines: readonly Machine[]): Pick<Plan, "databaseFaults"> {
  const enabled = databaseFaultNames.flatMap((name) => {
    const probability = probabilityOf(`faults["${name}"]`, given[name]);
    if (probability === 0) return [];
    if (machines.some(({ database, isSpared }) => database?.kind === "postgres" && !isSpared))
      return [[name, probability]];
    throw new OptionError(`faults["${name}"] needs a postgres() host that does not have \`faults: false\`.`);
  });
  return enabled.length === 0 ? {} : { databaseFaults: Object.fromEntries(enabled) };
}

function parseSchedule(
  option: string,
  fault: NemesisFault,
  value: unknown,
  machines: readonly Machine[],
): { readonly mean: number; readonly hosts?: readonly string[] } {
  if (typeof value !== "object" || Array.isArray(value))
    return { mean: knobOf(option, `nemesis.${fault}`, value) };
  const fields = fieldsOf(option, value, ["every", "hosts"]);
  const mean = knobOf(`${option}.every`, `nemesis.${fault}`, fields["every"]);
  if (fields["hosts"] === undefined) return { mean };
  const names = machines.map(({ name }) => name);
  const hosts = listOf(`${option}.hosts`, fields["hosts"], (element, host) => {
    if (typeof host === "string" && names.includes(host)) return host;
    throw invalid(element, `one of ${names.join(", ")}`, host);
  });
  if (hosts.length === 0) throw invalid(`${option}.hosts`, "at least one host", hosts);
  return { mean, hosts };
}

export interface RequestedFault {
  /** Its key in the option `faults`. */
  readonly option: string;
  /** The names under which a run counts it. */
  readonly kinds: readonly string[];
  /** The hosts that it may affect. */
  readonly hosts: readonly string[];
}

export function requestedFaults(plan: Plan): RequestedFault[] {
  const exposed = plan.hosts.filter(({ isSpared }) => isSpared !== true).map(({ name }) => name);
  return [
    ...Object.entries(repeated)
      .filter(([, fault]) => fault in plan.nemesis)
      .map(([option, fault]) => ({
        option,
        // Partitions of the client are not those of the nemesis.
        kinds: fault === "partition" ? [fault, "cut"] : [fault],
        hosts: plan.targets?.[fault] ?? exposed,
      })),
    ...randomFaults
      .filter((path) => (plan.faults[path] ?? 0) !== 0)
      .map((option) => ({ option, kinds: [randomFaultKinds[option]], hosts: exposed })),
    ...Object.keys({ ...plan.databaseFaults, ...plan.requestFaults }).map((option) => ({
      option,
      kinds: [option],
      hosts: exposed,
    })),
  ];
}

/** Whether the plan asks for any fault. */
export function hasFaults(plan: Plan): boolean {
  return requestedFaults(plan).length > 0;
}

function detailsOf(fault: NemesisFault, machines: number): object {
  // A small service would never use up the default.
  if (fault === "fullDisk") return { freeMax: 0 };
  // In a ring of three, every machine reaches both others.
  if (fault === "partition")
    return { kinds: ["halves", "one-way", "deaf", ...(machines > 3 ? ["ring"] : [])] };
  return {};
}

function rangeOf(path: KnobPath, value: unknown): number | readonly [number, number] {
  const option = `faults["${path}"]`;
  if (!Array.isArray(value)) return knobOf(option, path, value);
  const [low, high] = value.map((end) => knobOf(option, path, end));
  if (value.length !== 2 || low === undefined || high === undefined || low > high)
    throw invalid(option, "one value or a range [low, high]", value);
  return [low, high];
}

function knobOf(option: string, path: KnobPath, value: unknown): number {
  // Small numbers print with an exponent, which `parseKnob` does not read.
  const isProbability = knobs[path].unit === "probability" && typeof value === "number";
  const text = isProbability ? value.toFixed(20) : typeof value === "object" ? "" : String(value);
  const parsed = parseKnob(path, text);
  if (typeof parsed === "string") throw invalid(option, parsed, value);
  return parsed;
}
