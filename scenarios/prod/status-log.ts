import { simulation as cluster } from "./log.ts";
import { type StatusSimulation, statusOptions } from "./status/options.ts";

/** `quorumlog status` and writers, on log nodes. */
export const simulation: StatusSimulation = {
  ...statusOptions,
  name: "prod-status-log",
  hosts: cluster.hosts,
  client: new URL("./status/log-client.js", import.meta.url),
};
