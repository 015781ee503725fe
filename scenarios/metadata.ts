import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import type { NemesisPlan } from "#sim/faults/plan";
import { metadataClients } from "#sim/models/metadata/participants";
import { mildFaults, serviceScenario } from "./support/service-scenario.ts";

export const metadataServerFaults: NemesisPlan = {
  crashNode: { first: 2 * second, min: 4 * second, max: 16 * second },
  powerLoss: { min: 20 * second, max: 60 * second },
  gracefulRestart: { min: 8 * second, max: 30 * second },
  pause: { min: 6 * second, max: 25 * second },
  partition: { min: 5 * second, max: 16 * second, last: { min: 500 * millisecond, max: 7 * second } },
  interruptHandOver: { first: 2 * second, min: 3 * second, max: 16 * second },
  wrongClock: { every: [0, 3 * second, 12 * second] },
  reuseAddresses: { first: 2 * second, about: 15 * second },
  slowDisk: { min: 10 * second, max: 30 * second },
  fullDisk: { first: 5 * second, about: 30 * second },
  corruptLog: { min: 8 * second, max: 25 * second },
  wipe: { first: 4 * second, min: 8 * second, max: 25 * second },
};

/** Metadata servers fail and restart while clients use the whole ZooKeeper API. */
export const metadata: Scenario = serviceScenario({
  name: "metadata",
  summary: "metadata servers fail while clients use their whole API",
  roles: { server: [1, 3, 3, 3, 3, 5] },
  rolesMin: { server: 1 },
  createService: metadataClients,
  duration: 30 * second,
  faults: {
    ...mildFaults,
    "network.bufferBytes": { oneIn: 3, low: kibibyte, high: 4 * kibibyte },
    "network.bufferFrames": { oneIn: 3, low: 4, high: 16 },
    "disk.syncMax": [1 * millisecond, 25 * millisecond],
    "clock.skewMax": { oneIn: 2, low: 1 * second, high: 3_600 * second },
    "process.powerLoss": [0, 0.8],
    "process.downMax": [200 * millisecond, 5 * second],
    "process.pauseMax": [200 * millisecond, 5 * second],
    "log.keepBytes": { oneIn: 1, low: 16 * kibibyte, high: 64 * kibibyte },
  },
  disturbances: {
    crashDuringRestore: { oneIn: 32 },
    ...metadataServerFaults,
  },
});
