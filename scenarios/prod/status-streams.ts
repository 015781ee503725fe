import { type StatusSimulation, statusOptions } from "./status/options.ts";
import { simulation as cluster } from "./streams.ts";

/** `quorumlog status` and writers, on metadata servers, bookies and write proxies. */
export const simulation: StatusSimulation = {
  ...statusOptions,
  name: "prod-status-streams",
  hosts: cluster.hosts,
  client: new URL("./status/streams-client.js", import.meta.url),
};
