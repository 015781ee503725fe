import { kibibyte, millisecond, second } from "#core/base/units";
import { metadataClients } from "#sim/metadata/participants";
import type { Scenario } from "#sim/scenario";
import { mildFaults, serviceScenario } from "./support/service-scenario.ts";

/**
 * Metadata servers fail and restart while clients use sessions, watches, and ephemeral and sequential znodes.
 */
export const metadata: Scenario = serviceScenario({
  name: "metadata",
  summary: "metadata servers fail while clients use sessions and watches",
  roles: { server: [1, 3, 3, 3, 5] },
  rolesMin: { server: 1 },
  createService: metadataClients,
  faults: {
    ...mildFaults,
    "clock.skewMax": [0, 3_600 * second],
    "process.powerLoss": [0, 0.8],
    "process.downMax": [200 * millisecond, 8 * second],
    "process.pauseMax": [200 * millisecond, 10 * second],
    "log.keepBytes": { oneIn: 1, low: 8 * kibibyte, high: 128 * kibibyte },
  },
  disturbances: {
    crashNode: { first: 1 * second, min: 1 * second, max: 6 * second },
    powerLoss: { min: 8 * second, max: 30 * second },
    orderlyRestart: { min: 4 * second, max: 15 * second },
    pause: { min: 3 * second, max: 10 * second },
    partition: { min: 4 * second, max: 12 * second, last: { min: 500 * millisecond, max: 12 * second } },
    clockJump: { min: 5 * second, max: 20 * second },
    slowDisk: { min: 5 * second, max: 20 * second },
    rot: { min: 8 * second, max: 25 * second },
    wipe: { min: 20 * second, max: 60 * second },
  },
});
