import type { Cluster } from "../models/log/cluster.ts";
import { DiskOracle } from "../models/log/disk-oracle.ts";
import type { World } from "../world/world.ts";
import type { Report } from "./checker.ts";
import type { WorkloadWorld } from "./scenario.ts";

/** The workload's view of the world. */
export function workloadWorld(world: World, cluster: Cluster, report: Report): WorkloadWorld {
  return {
    nodes: cluster.addresses,
    groups: cluster.groups,
    now: () => world.scheduler.now,
    draw: (stream, key) => world.random.draw(`workload(${stream})`, key),
    client: () => cluster.client(),
    at: (at, act) => {
      world.scheduler.call(at, act);
    },
    clientSpace: (node, group) => new DiskOracle(cluster).clientSpace(node, group, 0),
    fail: (violation) => report.fail(violation),
  };
}
