import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { membershipFaults } from "./support/changing-members.ts";
import { logScenario } from "./support/log-scenario.ts";

/**
 * Voters permanently lose their disks one after another, each as soon as the previous one has its vote back,
 * until none of the original directories is left. Leaders crash between the entry that removes a vote and the
 * entry that grants it, and old disks are remounted after they have been replaced.
 */
export const lostDisks: Scenario = logScenario({
  name: "lost-disk",
  summary: "every disk is lost in turn, and old ones are remounted",
  nodes: [3, 5],
  faults: {
    ...membershipFaults,
    "process.downMax": [100 * millisecond, 2 * second],
    "log.keepBytes": { oneIn: 2, low: 8 * kibibyte, high: 128 * kibibyte },
  },
  reaches: ["wiped-voter-back", "vote-replaced", "old-disk-back", "changed-by-two-leaders"],
  disturbances: {
    crashLeader: { first: 5 * second, min: 8 * second, max: 20 * second },
    crashNode: { first: 6 * second, min: 8 * second, max: 24 * second },
    partition: {
      first: 5 * second,
      min: 8 * second,
      max: 20 * second,
      last: { min: 300 * millisecond, max: 2 * second },
      kinds: ["old-leader", "halves", "one-way"],
    },
    duplicateProcess: { first: 4 * second, about: 9 * second },
    lostDisk: { first: 3 * second, min: 2 * second, max: 7 * second },
    interruptMembershipChange: { min: 1 * millisecond, max: 1 * millisecond },
  },
});
