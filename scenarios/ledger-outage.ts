import { second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import type { FaultControls } from "#sim/faults/fault-controls";
import { ledgerScenario } from "./support/ledger-scenario.ts";

/** Begins when there are ledgers to repair, and lasts until repair has had time to act. */
function firstOutage(world: FaultControls): void {
  const kind = "bookie-outage";
  world.after(7 * second, () => {
    const bookies = world.machines.filter((node) => node.startsWith("bookie") && world.isUp(node));
    const chosen = world.decide({ kind, key: kind }, () => bookies[world.draw(kind, 0) % bookies.length]);
    const node = bookies.find((one) => one === chosen);
    if (node !== undefined) world.crash(node, { how: "kill", downFor: 18 * second });
  });
}

/** Bookies stay down until they count as lost. With three there is no spare, and repair must leave open ledgers alone. */
export const ledgerOutage: Scenario = ledgerScenario({
  name: "ledger-outage",
  summary: "bookies have long outages, with and without a spare",
  roles: { bookie: [3, 4], writer: 2, reader: 1 },
  duration: 40 * second,
  faults: { "process.downMax": [15 * second, 30 * second] },
  disturbances: {
    crashNode: { first: 16 * second, min: 3 * second, max: 8 * second },
    failedRecovery: { oneIn: 2 },
    diskAccident: { every: 0 },
  },
  nemesis: firstOutage,
});
