import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";
import type { HostOptions, SimulateOptions } from "#simulate/options";
import { checkHistory } from "./brokers/check.ts";
import { brokers, cluster, nameServers, portOf } from "./brokers/cluster.ts";
import { checkDepartures, type Probe } from "./brokers/departures/check.ts";
import type { History } from "./brokers/history.ts";
import { checkNoInternalError } from "./support/logs.ts";
import { command } from "./support/programs.ts";

try {
  createRequire(import.meta.url).resolve("rocketmq-client-nodejs");
} catch (cause) {
  throw new Error(
    'This scenario needs RocketMQ\'s client, which is not installed. Run "npm install rocketmq-client-nodejs@1.0.8".',
    { cause },
  );
}

const namesrvAddr = nameServers.map((name) => `${name}:${portOf.nameServer}`).join(";");

function server(role: string, settings: Readonly<Record<string, string | number>>): HostOptions {
  const lines = Object.entries({ ...settings, allowInsecure: true }).map((pair) => `${pair.join("=")}\n`);
  return {
    entry: command("quorumlog"),
    args: ["serve", role, "--config", "server.conf"],
    files: { "server.conf": lines.join("") },
  };
}

const broker = (name: string, n: number, peers = brokers): HostOptions =>
  server("broker", {
    brokerClusterName: cluster,
    brokerIP1: name,
    namesrvAddr,
    storePathRootDir: "/srv/store",
    dLegerPeers: peers.map((peer, id) => `n${id}-${peer}:${portOf.raft}`).join(";"),
    dLegerSelfId: `n${n}`,
    transactionTimeOut: 1_000,
    transactionCheckInterval: 2_000,
    transactionCheckMax: 1_000,
  });

/** Replaces the native addon of RocketMQ's client. */
export const clientEnvironment: Readonly<Record<string, string>> = {
  NAPI_RS_NATIVE_LIBRARY_PATH: fileURLToPath(new URL("brokers/crc32.js", import.meta.url)),
};

/** The real commands of two name servers, three brokers and the gRPC proxy, under RocketMQ's clients. */
export const simulation: SimulateOptions<History> = {
  name: "prod-brokers",
  hosts: {
    ...Object.fromEntries(nameServers.map((name) => [name, server("name-server", { bindAddress: name })])),
    ...Object.fromEntries(brokers.map((name, n) => [name, broker(name, n)])),
    proxy: server("broker-proxy", { bindAddress: "proxy", namesrvAddr }),
  },
  client: {
    entry: new URL("brokers/client.js", import.meta.url),
    env: clientEnvironment,
  },
  check(history, { logs }) {
    checkNoInternalError(logs);
    checkHistory(history);
  },
  seconds: 10,
  timeoutSeconds: 200,
  faults: {
    crashNode: "5s",
    powerLoss: "9s",
    gracefulRestart: "6s",
    pause: "5s",
    partition: "5s",
    clog: "6s",
    "network.reset": [0, 0.01],
    "network.halfOpen": [0, 0.5],
    "process.pauseMax": "4s",
  },
};

/** Only the consumers that leave, with one broker and without faults. */
export const departures: SimulateOptions<readonly Probe[]> = {
  name: "prod-brokers-departures",
  hosts: {
    ...Object.fromEntries(Object.entries(simulation.hosts).filter(([name]) => !brokers.includes(name))),
    broker0: broker("broker0", 0, ["broker0"]),
  },
  client: { entry: new URL("brokers/departures/client.js", import.meta.url) },
  check(probes, { logs }) {
    checkNoInternalError(logs);
    checkDepartures(probes);
  },
  timeoutSeconds: 100,
};
