import { kibibyte, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { EventService } from "#sim/models/events/event-service";
import { program } from "./program.ts";

/**
 * The clients of events under the faults of `program`, and with lost and corrupt disks. Retention is on, so nodes
 * restart from snapshots, but it must delete nothing.
 */
export const events: Scenario = {
  ...program,
  name: "events",
  summary: "versions have no gaps, and a projection equals the state",
  createService: (world) => new EventService(world),
  duration: 15 * second,
  faults: { ...program.faults, "log.keepBytes": { oneIn: 2, low: 64 * kibibyte, high: 128 * kibibyte } },
  disturbances: {
    ...program.disturbances,
    wipe: { min: 4 * second, max: 15 * second },
    corruptLog: { min: 4 * second, max: 15 * second },
  },
  reaches: ["session-evicted", "started-from-snapshot", "started-from-checkpoint"],
};
