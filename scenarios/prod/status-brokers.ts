import { clientEnvironment, simulation as cluster } from "./brokers.ts";
import { type StatusSimulation, statusOptions } from "./status/options.ts";

/** `quorumlog status` and writers, on name servers, brokers and the gRPC proxy. */
export const simulation: StatusSimulation = {
  ...statusOptions,
  name: "prod-status-brokers",
  hosts: cluster.hosts,
  client: { entry: new URL("./status/brokers-client.js", import.meta.url), env: clientEnvironment },
};
