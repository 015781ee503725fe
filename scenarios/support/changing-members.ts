import { millisecond, second } from "#core/base/units";
import type { FaultRanges } from "#sim/faults/settings";

/** Mild network and disk faults, and crash settings, for groups whose membership changes. */
export const membershipFaults: FaultRanges = {
  "network.latencyMax": [500, 5 * millisecond],
  "network.loss": [0, 0.02],
  "network.duplicate": [0, 0.02],
  // Longer than a restart, so that messages from the former directory arrive after those from the new one.
  "network.duplicateMax": [0, 3 * second],
  "network.reset": [0, 0.0005],
  "disk.slow": [0, 0.01],
  "disk.survive": [0, 1],
  "process.powerLoss": [0, 0.5],
  "process.downMin": 10 * millisecond,
};
