import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import { streamResends } from "#sim/models/stream/resends";

/** Clients lose responses or have requests delayed, and resend after the stream has changed in some way. Wrong clocks must change no result. */
export const streamResend: Scenario = {
  name: "stream-resend",
  summary: "resent records are stored once, or their outcome is unknown",
  nodes: [],
  roles: { bookie: 3, proxy: 2, metadata: [0, 0, 3] },
  createService: streamResends,
  duration: 10 * second,
  // A recoverable run loses messages around its last appends.
  budget: "unrestricted",
  workload: noWorkload,
  disturbances: { metadataLag: { oneIn: 2 }, wrongClock: { every: 100 * millisecond } },
  faults: {
    "network.latencyMax": [200, 2 * millisecond],
    "disk.syncMax": [1 * millisecond, 15 * millisecond],
  },
};
