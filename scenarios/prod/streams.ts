import type { HostOptions, SimulateOptions } from "#simulate/simulate";
import { checkAppends, checkSame } from "./support/history.ts";
import { checkNoInternalError } from "./support/logs.ts";
import { command } from "./support/programs.ts";
import type { Cluster, Sequence } from "./support/streams-client.ts";

const metadataIds = [1, 2, 3];
const bookieIds = [1, 2, 3, 4];
const zkServers = metadataIds.map((id) => `zk${id}:2181`).join(",");
const ledgersRoot = "/ledgers";
const namespace = `distributedlog://${zkServers}/streams`;
/** Shorter than the longest pauses and partitions, so that sessions expire. */
const zkTimeoutMs = 2_000;

function server(
  role: string,
  settings: object,
  { args = [], files }: Partial<HostOptions> = {},
): HostOptions {
  const lines = Object.entries({ ...settings, allowInsecure: true }).map(
    ([key, value]) => `${key}=${value}\n`,
  );
  return {
    entry: command("quorumlog"),
    args: ["serve", role, "--config", "server.conf", ...args],
    files: { ...files, "server.conf": lines.join("") },
    restart: true,
  };
}

function metadataServer(id: number): HostOptions {
  const servers = Object.fromEntries(metadataIds.map((one) => [`server.${one}`, `zk${one}:2888:3888`]));
  const settings = { dataDir: "/srv/data", clientPortAddress: "0.0.0.0", tickTime: 500, ...servers };
  return server("metadata", settings, { files: { "data/myid": `${id}\n` } });
}

function bookie(id: number): HostOptions {
  return server("bookie", {
    zkServers,
    zkTimeout: zkTimeoutMs,
    zkLedgersRootPath: ledgersRoot,
    advertisedAddress: `bookie${id}`,
    journalDirectory: "/srv/journal",
    ledgerDirectories: "/srv/ledgers",
    flushInterval: 2_000,
  });
}

function writeProxy(id: number): HostOptions {
  const settings = {
    listenHost: `proxy${id}`,
    zkSessionTimeoutSeconds: zkTimeoutMs / 1_000,
    maxLogSegmentBytes: 8_192,
  };
  return server("write-proxy", settings, { args: ["--namespace", namespace, "--shard", `${id}`] });
}

/** Three metadata servers, four bookies and two write proxies, with clients of streams and of ledgers. */
export const simulation: SimulateOptions<readonly Sequence[], Cluster> = {
  name: "prod-streams",
  hosts: Object.fromEntries([
    ...metadataIds.map((id) => [`zk${id}`, metadataServer(id)]),
    ...bookieIds.map((id) => [`bookie${id}`, bookie(id)]),
    ...[1, 2].map((id) => [`proxy${id}`, writeProxy(id)]),
  ]),
  client: new URL("./support/streams-client.js", import.meta.url),
  data: { zkServers, ledgersRoot, namespace, zkTimeoutMs, bookies: bookieIds.length },
  seconds: 15,
  timeoutSeconds: 60,
  faults: {
    crashNode: "3s",
    powerLoss: "15s",
    gracefulRestart: "4s",
    pause: "2s",
    partition: "4s",
    fullDisk: "15s",
    "process.powerLoss": 0.5,
    "process.pauseMax": "5s",
    "network.reset": [0, 0.002],
    // No disk.ioError: a metadata server then stays `failed` until an operator restarts it.
  },
  check(sequences, { logs }) {
    checkNoInternalError(logs);
    for (const { name, appends, tailed, contents } of sequences) {
      checkAppends(name, appends, contents);
      checkSame(`the tail of ${name}`, tailed, contents);
    }
  },
};
