import { millisecond, second } from "#core/base/units";
import { noWorkload, type Scenario } from "#sim/engine/scenario";
import { leaseHolders } from "#sim/models/metadata/lease-holders";
import { mildFaults } from "./support/service-scenario.ts";

/**
 * A follower that is cut off still answers clients of which the leader hears nothing. There are few other faults,
 * because each election restarts all timeouts, and so hides an expiry that would have been early.
 */
export const leases: Scenario = {
  name: "leases",
  summary: "sessions move and fall silent, and their reports are late",
  nodes: [],
  roles: { server: 3 },
  rolesMin: { server: 2 },
  createService: leaseHolders,
  workload: noWorkload,
  budget: "recoverable",
  duration: 30 * second,
  faults: mildFaults,
  reaches: ["stepped-down-without-quorum"],
  disturbances: {
    lateReport: { oneIn: [2, 2, 4] },
    partition: {
      min: 4 * second,
      max: 6 * second,
      last: { min: 1_500 * millisecond, max: 4 * second },
      kinds: ["halves"],
    },
    crashLeader: { first: 2 * second, about: 5 * second },
  },
  // Most partitions would otherwise isolate the leader.
  restrictFault: (fault, controls) =>
    fault === "partition" ? Object.create(controls, { leader: { value: () => undefined } }) : controls,
};
