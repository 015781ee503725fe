import { mebibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import type { NemesisPlan } from "#sim/faults/plan";
import type { FaultRanges } from "#sim/faults/settings";
import type { CreateLoadedService } from "#sim/models/system/overload/loaded-service";
import { type LoadCase, underLoad } from "#sim/models/system/overload/overload-service";

export const bursts: readonly LoadCase[] = [
  ["burst", "disk", 1],
  ["burst", "link", 12],
  ["burst", "disk", 12],
  ["burst", "link", 1],
  ["burst", "CPU", 1],
];
export const batches: readonly LoadCase[] = [
  ["batch", "disk", 24],
  ["batch", "link", 1],
];
export const largeWrites: LoadCase = ["large writes", "10 Mbit/s", 2];
export const catchUp: LoadCase = ["catch-up", "link", 1];
export const reader: LoadCase = ["reader", "link", 1];
const duringFaults: readonly LoadCase[] = [
  ["bursts during faults", "link", 2],
  ["bursts during faults", "disk", 8, "shared"],
  ["bursts during faults", "disk", 1],
  ["bursts during faults", "link", 8],
];

/** Production's send buffers. All frames take equally long, so that they arrive in order, as they do over TCP. */
const network: FaultRanges = {
  "network.bufferBytes": 16 * mebibyte,
  "network.bufferFrames": 16_384,
  "network.latencyMin": { oneIn: 1, low: 200, high: 25 * millisecond },
  "network.latencyMax": 0,
};

const first = 4 * second;
const failovers: NemesisPlan = {
  crashLeader: { first, min: 3 * second, max: 10 * second },
  crashNode: { first, min: 3 * second, max: 10 * second },
  gracefulRestart: { first, about: 8 * second },
  powerLoss: { first, about: 30 * second },
  pause: { first, about: 6 * second },
  partition: { first, min: 3 * second, max: 10 * second, last: { min: 500 * millisecond, max: 4 * second } },
};

type Specifics = Pick<Scenario, "name" | "summary" | "roles">;

// A recoverable run adds faults around its last appends.
const common = { nodes: [], budget: "unrestricted", workload: noWorkload } as const;

/** Without faults, so that all checkers apply. A run lasts for as long as its case needs. */
export function overloadScenario(
  specifics: Specifics,
  service: CreateLoadedService,
  cases: readonly LoadCase[],
): Scenario {
  return {
    ...common,
    ...specifics,
    createService: underLoad(service, cases),
    duration: 10 * second,
    faults: network,
  };
}

/** Failovers while the queues are full. Nothing may be lost, duplicated, reordered or leaked. */
export function overloadWithFaults(specifics: Specifics, service: CreateLoadedService): Scenario {
  return {
    ...common,
    ...specifics,
    createService: underLoad(service, duringFaults),
    duration: 20 * second,
    faults: {
      ...network,
      "network.latencyMax": [0, 5 * millisecond],
      "network.reset": [0, 0.0005],
      "disk.survive": [0, 1],
      "process.powerLoss": [0, 0.5],
      "process.downMax": [200 * millisecond, 3 * second],
    },
    disturbances: failovers,
  };
}
