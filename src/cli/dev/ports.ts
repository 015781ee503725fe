import { type PortName, portOf } from "../../prod/platform/process/hosts.ts";
import type { LogServiceName, ServiceName } from "../../prod/servers/one-machine/services.ts";
import type { BrokerPorts, LogPorts, StreamPorts } from "../../prod/servers/one-machine/stacks.ts";

export type DevPorts = { readonly [service in LogServiceName]: LogPorts } & {
  readonly streams: StreamPorts;
  readonly brokers: Required<BrokerPorts>;
};

const three = [0, 1, 2];
const proxyHttpPort = 5_181;

/** The first server of each kind has the port that it has in `quorumlog serve all`, so the same clients find it. */
export function devPorts(basePort: number | undefined): DevPorts {
  const port = (name: PortName, n = 0): number => portOf({ basePort }, name, n);
  return {
    log: three.map((n) => [port("log", n), port("http", n)]),
    events: three.map((n) => [port("events", n), 0]),
    jobs: three.map((n) => [port("jobs", n), 0]),
    streams: {
      metadata: [[port("metadata")]],
      bookies: three.map((n) => port("bookie", n)),
      proxies: [[port("write-proxy"), basePort === undefined ? proxyHttpPort : port("metadata-peers")]],
    },
    brokers: {
      nameServer: port("name-server"),
      members: three.map((n) => [port("broker", n), port("broker-peers", n)]),
      proxy: port("broker-proxy"),
    },
  };
}

export function portsOf(ports: DevPorts, service: ServiceName): readonly number[] {
  const { streams, brokers } = ports;
  const all = {
    ...ports,
    metadata: streams.metadata,
    streams: [streams.bookies, streams.proxies],
    brokers: [brokers.nameServer, brokers.members],
    "broker-proxy": [brokers.proxy],
  };
  return (all[service] as readonly unknown[]).flat(2).filter((port): port is number => Boolean(port));
}
