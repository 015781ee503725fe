/** The services that `quorumlog serve all`, `quorumlog dev` and `startCluster` can run. */
export const serviceNames = [
  "log",
  "events",
  "jobs",
  "metadata",
  "streams",
  "brokers",
  "broker-proxy",
] as const;

export type ServiceName = (typeof serviceNames)[number];

/** Each is a Raft group of log nodes. The last two have the program, and the group name, of the service. */
export const logServices = ["log", "events", "jobs"] as const;

export type LogServiceName = (typeof logServices)[number];

/** Records the ports of a data directory of `quorumlog dev`: the stored group members and bookie ids contain them. */
export const devPortsFile = "dev.json";

const needs: { readonly [service in ServiceName]?: ServiceName } = {
  streams: "metadata",
  "broker-proxy": "brokers",
};

/** The chosen services and those that they need, in the order of `serviceNames`. */
export function withNeeded(chosen: readonly ServiceName[]): readonly ServiceName[] {
  return serviceNames.filter((service) => chosen.some((one) => one === service || needs[one] === service));
}
