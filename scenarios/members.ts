import { kibibyte, millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { membershipFaults } from "./support/changing-members.ts";
import { logScenario } from "./support/log-scenario.ts";

const first = 3;

/**
 * A group repeatedly grows from three nodes to five and shrinks back. Some nodes are down during the changes
 * while retention overtakes their logs. Leaders crash in the middle of a change, or are removed.
 */
export const members: Scenario = logScenario({
  name: "members",
  summary: "a group grows and shrinks while some nodes are down",
  nodes: [first],
  joiners: 2,
  faults: {
    ...membershipFaults,
    "process.downMax": [500 * millisecond, 12 * second],
    "log.keepBytes": { oneIn: 1, low: 8 * kibibyte, high: 128 * kibibyte },
  },
  reaches: ["member-added", "member-removed", "start-outran-log"],
  disturbances: {
    crashLeader: { first: 5 * second, min: 8 * second, max: 20 * second },
    crashNode: { first: 4 * second, min: 6 * second, max: 18 * second },
    partition: {
      first: 5 * second,
      min: 8 * second,
      max: 20 * second,
      last: { min: 300 * millisecond, max: 4 * second },
      kinds: ["old-leader", "halves", "one-way"],
    },
    changeMembers: { first: 2 * second, min: 1 * second, max: 5 * second, membersMin: first },
    interruptMembershipChange: { min: 1 * millisecond, max: 1 * millisecond },
    strandEntry: { min: 8 * second, max: 8 * second },
  },
});
