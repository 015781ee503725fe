import type { Metadata } from "#core/io/metadata";
import { SimEnsemble } from "#sim/models/metadata/ensemble";
import { SimMetadata } from "#sim/models/metadata/sim-metadata";
import type { SimProcess } from "#sim/world/process";
import { seededWorld } from "../sim/support/unrestricted-cluster.ts";
import { metadataSuite } from "./metadata.suite.ts";
import type { MetadataWorld } from "./metadata-world.ts";

const second = 1_000_000;

async function simulated(): Promise<MetadataWorld> {
  const world = seededWorld(1);
  const ensemble = new SimEnsemble(world);
  const processes = new Map<Metadata, SimProcess>();
  return {
    async open() {
      const process = world.process(`c${world.processes.length}`);
      world.begin(process);
      const client = new SimMetadata(ensemble, process, world.clock(process));
      processes.set(client, process);
      return client;
    },
    vanish(client) {
      const process = processes.get(client);
      if (process !== undefined) process.life += 1;
    },
    expiry: 10 * second,
    async settle(until, within = 10 * second) {
      const limit = world.scheduler.now + within;
      while (!until()) if (world.scheduler.run(limit, 1) !== "slice") break;
      if (!until()) throw new Error("it did not happen");
    },
    async dispose() {},
  };
}

describe("metadata in the simulator", () => metadataSuite(simulated));
