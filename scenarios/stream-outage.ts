import { millisecond, second } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import type { FaultControls } from "#sim/faults/fault-controls";
import { streamsWithPatientClients } from "#sim/models/stream/streams";
import { bookieScenario } from "./support/service-scenario.ts";

/**
 * Lasts until the bookie counts as lost, and streams have rolled and changed their owners without it. In most
 * runs a second bookie restarts meanwhile, and writers must take that one back.
 */
function bookieOutage(world: FaultControls): void {
  const kind = "bookie-outage";
  world.after(2 * second, () => {
    const bookies = world.machines.filter((node) => node.startsWith("bookie") && world.isUp(node));
    const chosen = world.decide({ kind, key: kind }, () => bookies[world.draw(kind, 0) % bookies.length]);
    const node = bookies.find((one) => one === chosen);
    if (node !== undefined) world.crash(node, { how: "kill", downFor: 16 * second });
    world.after(4 * second, () => {
      const other = bookies.find((bookie) => bookie !== node && world.isUp(bookie));
      const restarted = world.decide({ kind, key: `${kind}#restart` }, () =>
        world.draw(kind, 1) % 4 !== 0 ? other : undefined,
      );
      if (other !== undefined && restarted === other)
        world.crash(other, { how: "kill", downFor: 500 * millisecond });
    });
  });
}

/** One of three bookies stays down, and streams must keep accepting records on the other two. In some runs one is read-only. */
export const streamOutage: Scenario = bookieScenario({
  name: "stream-outage",
  summary: "streams continue while one of three bookies is down",
  roles: { bookie: 3, proxy: 2, writer: 2, reader: 1 },
  rolesMin: { bookie: 3, proxy: 1, writer: 1, reader: 1 },
  createService: streamsWithPatientClients,
  duration: 24 * second,
  faults: {
    "network.latencyMax": [500, 5 * millisecond],
    "disk.syncMax": [1 * millisecond, 10 * millisecond],
    "process.downMax": [100 * millisecond, 500 * millisecond],
  },
  disturbances: {
    interruptHandOver: { first: 14 * second, min: 4 * second, max: 10 * second },
    metadataOutage: { first: 14 * second, min: 4 * second, max: 10 * second },
    interleave: { first: 14 * second, about: 1 * second },
    race: { first: 14 * second, about: 1 * second },
    stepError: { first: 14 * second, about: 2 * second },
    readOnlyBookie: { oneIn: [0, 0, 1] },
    laneLag: { min: 10 * second, max: 40 * second },
  },
  nemesis: bookieOutage,
});
