import type { SimulateOptions } from "#simulate/simulate";
import type { Sequence } from "./support/all-client.ts";
import { checkAppends } from "./support/history.ts";
import { checkNoInternalError } from "./support/logs.ts";
import { command } from "./support/programs.ts";

const hosts = ["a", "b", "c"];
const args = ["serve", "all", "--data=/srv/data", `--hosts=${hosts}`, "--allow-insecure", "--console-port=0"];

/** Three `quorumlog serve all` processes, with writers of the log, of events and of a stream. */
export const simulation: SimulateOptions<readonly Sequence[], { hosts: string[] }> = {
  name: "prod-all",
  hosts: Object.fromEntries(
    hosts.map((host, self) => [
      host,
      { entry: command("quorumlog"), args: [...args, `--self=${self}`], restart: true },
    ]),
  ),
  client: new URL("./support/all-client.js", import.meta.url),
  data: { hosts },
  seconds: 8,
  timeoutSeconds: 120,
  faults: { crashNode: "4s", gracefulRestart: "8s", pause: "4s", partition: "4s", "process.powerLoss": 0.5 },
  check(sequences, { logs }) {
    checkNoInternalError(logs);
    for (const { name, appends, contents } of sequences) checkAppends(name, appends, contents);
  },
};
