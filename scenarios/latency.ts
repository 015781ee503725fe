import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import { measuredServices } from "#sim/models/system/latency/latency-service";

/**
 * No faults. The seed picks one latency for all links and one for all syncs, over several orders of magnitude,
 * so that an extra round trip, an extra sync and a wait for a timer each stand out in some runs.
 */
export const latency: Scenario = {
  name: "latency",
  summary: "without faults, every operation meets its latency budget",
  nodes: [],
  roles: { log: 3, metadata: 3, bookie: 3, proxy: 1, broker: 3, names: 1 },
  createService: measuredServices,
  duration: 10 * second,
  // A recoverable run loses messages around its last appends.
  budget: "unrestricted",
  workload: noWorkload,
  faults: {
    // A maximum is raised to its minimum.
    "network.latencyMin": { oneIn: 1, low: 100, high: 7 * millisecond },
    "network.latencyMax": 0,
    "disk.syncMin": { oneIn: 1, low: 200, high: 13 * millisecond },
    "disk.syncMax": 0,
    "disk.readMin": 1,
    "disk.readMax": 1,
    "disk.writeMin": 1,
    "disk.writeMax": 1,
  },
};
