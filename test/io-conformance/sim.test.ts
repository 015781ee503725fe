import { calmSettings } from "#sim/faults/settings";
import { DiskWorld, SimDisk } from "#sim/world/disk";
import { World } from "#sim/world/world";
import { clockSuite } from "./clock.suite.ts";
import { diskSuite } from "./disk.suite.ts";
import { networkSuite } from "./network.suite.ts";
import { simulatedTime } from "./sim-time.ts";
import type { IoHost, IoWorld } from "./world.ts";

async function simulated(): Promise<IoWorld> {
  const world = new World({ seed: 1, settings: calmSettings() });
  const process = world.process("n0");
  const otherProcess = world.process("n1");
  world.begin(process);
  world.begin(otherProcess);
  const address = "10.0.0.1:1";
  world.network.assignAddress(address, process);
  const diskWorld = new DiskWorld(world.scheduler, process, world);
  const hostOf = (which: typeof process): IoHost => ({
    clock: world.clock(which),
    disk: new SimDisk(diskWorld),
    network: world.networkPort(which),
  });
  return {
    host: hostOf(process),
    other: hostOf(otherProcess),
    address,
    silentAddress: "10.0.0.9:1",
    ...simulatedTime(world),
    removeAll: (directory) => diskWorld.deleteExternally(directory),
    async dispose() {},
  };
}

describe("io-conformance: simulated", () => {
  clockSuite(simulated);
  diskSuite(simulated);
  networkSuite(simulated);
});
