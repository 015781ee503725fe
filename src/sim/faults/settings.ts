import { type Micros, mebibyte, millisecond, parseMicros, second } from "../../core/base/units.ts";
import type { SeededRandom } from "../world/random.ts";
import type { WorldKnob } from "../world/settings.ts";
import { faultDescriptions, faultNames, isOccasional, type NemesisFault } from "./catalogue.ts";

/** A knob's dotted path, as `--override` names it. */
export type KnobPath =
  | WorldKnob
  | "clock.jumpMax"
  | "process.downMin"
  | "process.downMax"
  | "process.powerLoss"
  | "process.pauseMax"
  | "load.sessionSpan"
  | "load.transferEvery"
  | "process.sessionsSpread"
  | "operator.away"
  | "operator.majorityFirst"
  | "load.entryBytesMax"
  | "log.keepBytes"
  | "log.checkpointBytes"
  | "load.clients"
  | "load.largeState"
  | "process.limitsSpread"
  | "process.pageSizeMax"
  | "load.freshClients"
  | "load.largePayloads"
  | NemesisKnob;

/** The mean interval between two injections of a fault, or its opportunities per injection. 0 disables it. */
export type NemesisKnob = `nemesis.${NemesisFault}`;

export type KnobUnit = "probability" | "time" | "bytes" | "count" | "ppm";

export interface Knob {
  readonly unit: KnobUnit;
  /** The value in a run without faults. */
  readonly calm: number;
  readonly max: number;
  readonly about: string;
}

const hour: Micros = 3_600 * second;
const time = (calm: Micros, about: string): Knob => ({ unit: "time", calm, max: hour, about });
const oneIn = (calm: number, about: string): Knob => ({
  unit: "count",
  calm,
  max: 1_000_000,
  about: `one in N: ${about}`,
});
const rate = (about: string): Knob => ({
  unit: "bytes",
  calm: 0,
  max: 2 ** 50,
  about: `${about}; 0 for no limit`,
});
const probability = (about: string): Knob => ({ unit: "probability", calm: 0, max: 1, about });

const nemesisKnobs = Object.fromEntries(
  faultNames.map((name) => [
    `nemesis.${name}`,
    (isOccasional(name) ? oneIn : time)(0, faultDescriptions[name]),
  ]),
) as { readonly [path in NemesisKnob]: Knob };

/** Every random fault and nemesis fault, with its fault-free value. Times are microseconds. */
export const knobs: { readonly [path in KnobPath]: Knob } = {
  "network.latencyMin": time(200, "minimum one-way delay of a frame"),
  "network.latencyMax": time(1_500, "maximum normal one-way delay of a frame"),
  "network.slow": probability("a frame is delayed"),
  "network.slowMax": time(50 * millisecond, "maximum extra delay of a delayed frame"),
  "network.loss": probability("a frame is lost; on a stream this resets the connection"),
  "network.duplicate": probability("a datagram arrives twice"),
  "network.reset": probability("a frame resets its connection"),
  "network.refuse": probability("a connection is refused"),
  "network.stall": probability("a stream stalls at a frame"),
  "network.stallMax": time(500 * millisecond, "longest stall"),
  "network.halfOpen": probability("the peer is not notified of a broken connection"),
  "network.timeout": time(3 * second, "timeout of a connection whose frames go unanswered"),
  "network.bufferBytes": {
    unit: "bytes",
    calm: mebibyte,
    max: 1_024 * mebibyte,
    about: "send buffer of a connection",
  },
  "network.bufferFrames": {
    unit: "count",
    calm: 1_024,
    max: 1_000_000,
    about: "send buffer of a connection",
  },
  "disk.writeMin": time(20, "shortest write into the page cache"),
  "disk.writeMax": time(200, "longest normal write"),
  "disk.readMin": time(50, "shortest read"),
  "disk.readMax": time(400, "longest normal read"),
  "disk.syncMin": time(200, "shortest sync"),
  "disk.syncMax": time(2 * millisecond, "longest normal sync"),
  "disk.slow": probability("an operation is slow"),
  "disk.slowMax": time(100 * millisecond, "maximum extra time of a slow operation"),
  "disk.survive": {
    unit: "probability",
    calm: 0,
    max: 1,
    about: "an unsynced sector, length or directory entry survives a power loss",
  },
  "disk.ioError": probability("an operation of any kind fails with an I/O error"),
  "disk.readError": probability("a read fails with an I/O error"),
  "disk.writeError": probability("a write or a directory change fails with an I/O error"),
  "disk.syncError": probability("a sync fails with an I/O error, and the data that it covered is lost"),
  "disk.stall": probability("an operation stalls, and so do all later ones on that disk"),
  "disk.stallMax": time(500 * millisecond, "longest stall of a disk"),
  "disk.staleRead": probability("a read returns earlier contents of some sectors; the next read is correct"),
  "disk.misdirectedWrite": probability("a write lands at the wrong position"),
  "disk.bitRot": probability("part of a file is corrupt after a restart"),
  "disk.rot": probability("part of a running node's files is corrupted, per quarter of a second"),
  "disk.capacityBytes": { unit: "bytes", calm: 0, max: 2 ** 50, about: "size of each disk; 0 for no limit" },
  "clock.driftMax": { unit: "ppm", calm: 0, max: 100_000, about: "maximum drift, in either direction" },
  "clock.skewMax": time(0, "maximum offset of a wall clock from true time"),
  "clock.jumpMax": time(0, "maximum jump of a wall clock, in either direction"),
  "process.downMin": time(50 * millisecond, "shortest time from crash to restart"),
  "process.downMax": time(3 * second, "longest time from crash to restart"),
  "process.powerLoss": probability(
    "a crash is a power loss: unsynced data is lost, and peers are not notified",
  ),
  "process.pauseMax": time(2 * second, "longest pause of a process"),
  // New knobs go at the end, so that existing seeds keep their random values.
  "network.duplicateMax": time(0, "maximum extra delay of a duplicate datagram"),
  "disk.misdirectedRead": probability(
    "a read returns sectors from another position or another file; the next read is correct",
  ),
  "load.sessionSpan": time(
    0,
    "mean time until a client abandons its calls in flight and reconnects as a new client",
  ),
  "load.transferEvery": time(0, "mean time between leadership transfers to a random node"),
  "process.sessionsSpread": {
    unit: "count",
    calm: 0,
    max: 4,
    about: "at each start, a node picks a `sessionsMax` up to this far above or below the usual one",
  },
  "operator.away": {
    unit: "count",
    calm: 0,
    max: 1,
    about: "1: the first node that fails is not restarted, and tails are checked",
  },
  "operator.majorityFirst": {
    unit: "count",
    calm: 0,
    max: 1,
    about: "1: when the faults end, a majority is healed first and must make progress without the others",
  },
  "load.entryBytesMax": {
    unit: "bytes",
    calm: 0,
    max: 16 * 1_024,
    about: "largest normal entry of a client; 0 for the scenario's default",
  },
  "log.keepBytes": {
    unit: "bytes",
    calm: 0,
    max: 2 ** 50,
    about: "retain at least this much of each log and delete older entries; 0 retains everything",
  },
  "load.clients": {
    unit: "count",
    calm: 0,
    max: 1_024,
    about: "clients of each kind; 0 for the scenario's default",
  },
  "log.checkpointBytes": {
    unit: "bytes",
    calm: 0,
    max: 2 ** 50,
    about: "log growth between two checkpoints; 0 disables checkpoints",
  },
  "network.bytesPerSecond": rate("bandwidth of a connection, in each direction"),
  "disk.errorBurst": time(0, "after a random I/O error, operations of the same kind fail for this long"),
  "network.resetBurst": time(
    0,
    "after a frame resets its connection, frames on that link do so for this long",
  ),
  "load.largeState": {
    unit: "count",
    calm: 0,
    max: 1,
    about: "1: clients of services store more, and delete less",
  },
  "process.limitsSpread": {
    unit: "count",
    calm: 0,
    max: 4,
    about: "at each start, a server halves each of its buffer and batch limits up to this many times",
  },
  "process.pageSizeMax": {
    unit: "count",
    calm: 0,
    max: 1_000,
    about: "items in one step of a long scan or deletion; 0 for production's sizes",
  },
  "network.hostBytesPerSecond": rate("bandwidth of a host in each direction, shared by its connections"),
  "disk.bytesPerSecond": rate("write bandwidth of a disk, except for preallocation"),
  "process.frameTime": time(0, "CPU time that a process needs to send or receive a frame"),
  "process.bytesPerSecond": rate("bytes that a process can send or receive in a second of CPU time"),
  "client.bytesPerSecond": rate("bandwidth of a client's host in each direction, shared by its connections"),
  "client.lookupMax": time(
    0,
    "a client resolves a name for between half of this and all of it, before each dial",
  ),
  "client.pause": probability("a client is paused between the arrival of a frame and its handling"),
  "client.pauseMax": time(3 * second, "longest such pause"),
  "client.block": probability("a callback of the application blocks the client's event loop"),
  "client.blockMax": time(200 * millisecond, "longest such callback"),
  "load.freshClients": {
    unit: "count",
    calm: 0,
    max: 1,
    about: "1: applications often create a new client for a burst of calls",
  },
  "load.largePayloads": {
    unit: "count",
    calm: 0,
    max: 1,
    about: "1: some payloads are as large as the service allows",
  },
  // These come last: their intervals are picked elsewhere.
  ...nemesisKnobs,
};

export function isNemesisKnob(path: KnobPath): path is NemesisKnob {
  return path in nemesisKnobs;
}

export const knobPaths: readonly KnobPath[] = Object.keys(knobs) as KnobPath[];

/** The effective value of every knob. Probabilities lie in [0, 1], times are microseconds. */
export type FaultSettings = { [path in KnobPath]: number };

/**
 * A range over several equally likely powers of two. One run in `oneIn` picks from it, and the others use the
 * fault-free value.
 */
export interface ScaleRange {
  readonly oneIn: number;
  readonly low: number;
  readonly high: number;
}

/**
 * A scenario's knobs: a value, or a range that the seed picks from. Omitted knobs keep their fault-free
 * value.
 */
export type FaultRanges = {
  readonly [path in KnobPath]?: number | readonly [low: number, high: number] | ScaleRange;
};

export function calmSettings(): FaultSettings {
  const settings = {} as FaultSettings;
  for (const path of knobPaths) settings[path] = knobs[path].calm;
  return settings;
}

/**
 * A probability whose range includes 0 is 0 in a quarter of the runs: a run without that fault finds
 * different bugs.
 */
const disabledOneIn = 4;

/**
 * Picks the effective settings of a run (swarm testing: each seed has its own mix of faults).
 * @param overrides take precedence over everything else.
 */
export function drawSettings(
  ranges: FaultRanges,
  random: SeededRandom,
  overrides: Partial<FaultSettings>,
): FaultSettings {
  const settings = calmSettings();
  const stream = random.stream("settings");
  knobPaths.forEach((path, i) => {
    const wanted = overrides[path] ?? ranges[path];
    if (wanted === undefined) return;
    if (typeof wanted === "number") settings[path] = wanted;
    else if ("oneIn" in wanted) {
      if (stream.draw(i * 2) % wanted.oneIn === 0) settings[path] = drawScale(wanted, stream.draw(i * 2 + 1));
    } else settings[path] = drawKnob(knobs[path].unit, wanted, stream.draw(i * 2), stream.draw(i * 2 + 1));
  });
  orderPair(settings, "network.latencyMin", "network.latencyMax");
  orderPair(settings, "disk.writeMin", "disk.writeMax");
  orderPair(settings, "disk.readMin", "disk.readMax");
  orderPair(settings, "disk.syncMin", "disk.syncMax");
  orderPair(settings, "process.downMin", "process.downMax");
  return settings;
}

function drawKnob(
  unit: KnobUnit,
  [low, high]: readonly [number, number],
  which: number,
  draw: number,
): number {
  if (unit !== "probability") return low + (draw % (high - low + 1));
  if (low === 0 && which % disabledOneIn === 0) return 0;
  // Use steps of 1/10,000, so that the printed value is exact.
  const steps = 10_000;
  const lowSteps = Math.round(low * steps);
  return (lowSteps + (draw % (Math.round(high * steps) - lowSteps + 1))) / steps;
}

/** Picks a power of two, then a value between it and the next one. */
function drawScale({ low, high }: ScaleRange, draw: number): number {
  const powers = [low];
  for (let power = low * 2; power * 2 <= high; power *= 2) powers.push(power);
  const from = powers[draw % powers.length] as number;
  return Math.min(high, from + ((draw >>> 8) % (from + 1)));
}

function orderPair(settings: FaultSettings, low: KnobPath, high: KnobPath): void {
  if (settings[low] > settings[high]) settings[high] = settings[low];
}

/** Turns random faults off. Latencies keep their values. */
export function healSettings(settings: FaultSettings): void {
  for (const path of knobPaths) {
    if (knobs[path].unit === "probability" && path !== "disk.survive") settings[path] = 0;
  }
  settings["disk.capacityBytes"] = 0;
  settings["disk.errorBurst"] = 0;
  settings["network.resetBurst"] = 0;
}

/** Formats a value for display, in the syntax that `parseKnob` reads. */
export function formatKnob(path: KnobPath, value: number): string {
  switch (knobs[path].unit) {
    case "time":
      return value === 0 ? "0" : formatMicros(value);
    case "bytes":
      return value >= mebibyte && value % mebibyte === 0 ? `${value / mebibyte}MiB` : `${value}B`;
    case "ppm":
      return `${value}ppm`;
    default:
      return String(value);
  }
}

export function formatMicros(value: Micros): string {
  if (value !== 0 && value % second === 0) return `${value / second}s`;
  if (value !== 0 && value % millisecond === 0) return `${value / millisecond}ms`;
  return `${value}us`;
}

const sizes: { readonly [suffix: string]: number } = {
  "": 1,
  B: 1,
  KiB: 1_024,
  MiB: mebibyte,
  GiB: 1_024 * mebibyte,
};

/** @returns the knob's value, or a description of the valid values. */
export function parseKnob(path: KnobPath, text: string): number | string {
  const { unit, max } = knobs[path];
  let value: number | undefined;
  let allowed: string;
  if (unit === "time") {
    value = text.trim() === "0" ? 0 : parseMicros(text);
    allowed = "a time such as 250us, 5ms or 1.5s, or 0";
  } else if (unit === "bytes") {
    const match = /^(\d+)(B|KiB|MiB|GiB)?$/.exec(text.trim());
    value = match === null ? undefined : Number(match[1]) * (sizes[match[2] ?? ""] as number);
    allowed = "a size such as 65536 or 4MiB";
  } else if (unit === "probability") {
    value = /^(\d+(\.\d+)?|\.\d+)$/.test(text.trim()) ? Number(text) : undefined;
    allowed = "a probability from 0 to 1";
  } else {
    value = /^\d+(ppm)?$/.test(text.trim()) ? Number.parseInt(text, 10) : undefined;
    allowed = "a whole number";
  }
  if (value === undefined || value > max)
    return `${allowed}${unit === "probability" ? "" : `, at most ${formatKnob(path, max)}`}`;
  return value;
}
