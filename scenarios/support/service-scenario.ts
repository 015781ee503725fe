import { kibibyte, mebibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import type { NemesisPlan, Sometimes } from "#sim/faults/plan";
import { clientRegimeNames, regimeNames } from "#sim/faults/regimes";
import type { FaultRanges } from "#sim/faults/settings";

type Specifics = Pick<Scenario, "name" | "summary" | "roles" | "createService" | "faults" | "disturbances"> &
  Partial<Scenario>;

/** The base of all scenarios for services without the log. */
export function serviceScenario(specifics: Specifics): Scenario {
  return {
    nodes: [],
    duration: 60 * second,
    budget: "recoverable",
    workload: noWorkload,
    regimes: regimeNames,
    ...specifics,
    faults: {
      "network.bytesPerSecond": { oneIn: 4, low: 512 * kibibyte, high: 8 * mebibyte },
      "process.pageSizeMax": { oneIn: 3, low: 2, high: 8 },
      ...specifics.faults,
    },
    disturbances: { ...commonFaults, ...specifics.disturbances },
  };
}

/** The base of scenarios in which the servers are healthy, and the conditions of the clients are bad. */
export function clientScenario(specifics: Specifics): Scenario {
  return {
    nodes: [],
    duration: 20 * second,
    budget: "recoverable",
    workload: noWorkload,
    regimes: clientRegimeNames,
    disturbances: {},
    ...specifics,
  };
}

/**
 * The base of scenarios with bookies. A third of the runs have complete metadata servers, unless `roles` says
 * otherwise. The others share one tree, which is cheaper to simulate.
 */
export function bookieScenario({ roles, rolesMin, ...specifics }: Specifics): Scenario {
  return serviceScenario({
    clientRoles: ["writer", "reader"],
    ...specifics,
    roles: { ...roles, metadata: roles?.["metadata"] ?? [0, 0, 3] },
    rolesMin: { ...rolesMin, metadata: 0 },
    disturbances: {
      metadataOutage: sometimes(2),
      race: sometimes(0.3),
      bookieWithoutBatches: { oneIn: 3 },
      metadataLag: { oneIn: 2 },
      metadataBreak: { oneIn: [0, 50, 400] },
      metadataPartition: { every: 4_500 * millisecond },
      ...specifics.disturbances,
    },
  });
}

/** The base of scenarios with one group of three brokers, under mild faults and the brokers' own. */
export function brokerScenario({ faults, disturbances, ...specifics }: Specifics): Scenario {
  return serviceScenario({
    roles: { broker: 3, names: 1 },
    rolesMin: { broker: 1 },
    duration: 10 * second,
    ...specifics,
    faults: { ...mildFaults, ...faults },
    disturbances: { ...brokerFaults, ...disturbances },
  });
}

const sometimes = (seconds: number): Sometimes => ({ first: 1 * second, about: seconds * second });

/** Faults for every service. Those from `crashLeader` on apply if the run has a Raft group. */
const commonFaults: NemesisPlan = {
  interruptHandOver: { first: 1 * second, min: 1 * second, max: 8 * second },
  interleave: { about: 1 * second },
  secondFault: sometimes(10),
  laneLag: sometimes(2),
  crashLeader: sometimes(25),
  reelectLeader: sometimes(2),
  aimedCrash: sometimes(25),
  freezeLeader: sometimes(25),
  snapshotCrash: sometimes(12),
  diskError: sometimes(30),
  corruptSnapshots: sometimes(12),
  stepError: sometimes(2),
};

/** The faults that brokers inject into their own ports and files. */
export const brokerFaults: NemesisPlan = {
  indexAccident: { every: [0, 2 * second] },
  brokerReadError: { oneIn: [0, 150] },
  brokerBufferFull: { oneIn: [0, 100] },
  brokerClockError: { oneIn: [0, 1, 1, 1] },
  brokerDiskLimit: { oneIn: 4 },
};

/** Mild network, disk and clock faults. */
export const mildFaults: FaultRanges = {
  "network.latencyMax": [500, 5 * millisecond],
  "network.slow": [0, 0.02],
  "network.reset": [0, 0.0005],
  "network.halfOpen": [0, 0.5],
  "disk.slow": [0, 0.02],
  "disk.syncMax": [1 * millisecond, 10 * millisecond],
  "disk.survive": [0, 1],
  "clock.driftMax": [0, 10_000],
};
