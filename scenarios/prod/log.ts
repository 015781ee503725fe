import type { SimulateOptions } from "#simulate/simulate";
import { checkAppends, checkSame } from "./support/history.ts";
import type { LogResult } from "./support/log-client.ts";
import { checkNoInternalError } from "./support/logs.ts";
import { command } from "./support/programs.ts";

const nodes = ["n0", "n1", "n2"];
const peers = nodes.map((node) => `${node}-${node}:40911`).join(";");
/** Small segments and a small reserve, because zero-filling the defaults would dominate a run. */
const sizes = "--segment-bytes 1048576 --reserve-bytes 524288 --uncommitted-bytes-max 262144";
const flags = `--peers ${peers} --allow-insecure ${sizes}`.split(" ");

/** Three `quorumlog start` processes, with two writers and a reader. */
export const simulation: SimulateOptions<LogResult, { peers: string; nodes: string[] }> = {
  name: "prod-log",
  hosts: Object.fromEntries(
    nodes.map((node) => [
      node,
      // A node exits if its disk fails during startup.
      { entry: command("quorumlog"), args: ["start", "--self-id", node, ...flags], restart: true },
    ]),
  ),
  client: new URL("./support/log-client.js", import.meta.url),
  data: { peers, nodes },
  seconds: 8,
  faults: {
    crashNode: "4s",
    powerLoss: "7s",
    gracefulRestart: "5s",
    pause: "4s",
    partition: "4s",
    fullDisk: "8s",
    "process.powerLoss": 0.5,
    "process.pauseMax": "2s",
    "network.reset": [0, 0.003],
    "disk.ioError": [0, 0.001],
  },
  check({ appends, tailed, contents }, { logs }) {
    checkNoInternalError(logs);
    checkAppends("the log", appends, contents);
    checkSame("the tail", tailed, contents);
  },
};
