import type { SimulateOptions } from "#simulate/simulate";
import type { BackupResult } from "./support/backup-client.ts";
import { type Append, checkAppends } from "./support/history.ts";
import { checkNoInternalError } from "./support/logs.ts";

const sizes = "--segment-bytes 262144 --reserve-bytes 131072 --uncommitted-bytes-max 65536";
const flags = `--self-id n0 --allow-insecure ${sizes}`.split(" ");

/** A node that is written to and trimmed while its machine takes backups and restores them. */
export const simulation: SimulateOptions<BackupResult, { flags: string[] }> = {
  name: "prod-backup",
  hosts: {
    n0: {
      entry: new URL("./support/command-host.js", import.meta.url),
      args: ["start", "--peers", "n0-n0:40911", ...flags],
      restart: true,
    },
  },
  client: new URL("./support/backup-client.js", import.meta.url),
  data: { flags },
  seconds: 5,
  faults: { crashNode: "5s", fullDisk: "8s", slowDisk: "4s", "disk.ioError": [0, 0.001] },
  check({ appends, restored }, { logs }) {
    checkNoInternalError(logs);
    for (const { backup, acknowledged, trimmedBefore, contents } of restored) {
      const required = new Set(acknowledged);
      // Later appends may be missing. They may also be at another index, if the node lost them and they were retried.
      const asOfBackup = (append: Append): Append =>
        append.outcome === "refused" ||
        (required.has(append.text) && Number(append.position) >= trimmedBefore)
          ? append
          : { ...append, outcome: "unknown" };
      checkAppends(backup, appends.map(asOfBackup), contents);
    }
  },
};
