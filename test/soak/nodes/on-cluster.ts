import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { LogCluster } from "#bench/support/cluster";
import type { SoakContext } from "../support/soak.ts";

export interface OnCluster {
  /** The soak test's name, used in directory names. */
  readonly name: string;
  readonly flags?: readonly string[];
}

/**
 * Runs a soak test on three new nodes under `--dir`. Afterwards it stops them and deletes their directories.
 */
export async function onCluster<T>(
  { values, onStop }: Pick<SoakContext, "values" | "onStop">,
  { name, flags = [] }: OnCluster,
  run: (cluster: LogCluster) => Promise<T>,
): Promise<T> {
  const base = typeof values["dir"] === "string" ? values["dir"] : os.tmpdir();
  const directory = fs.mkdtempSync(path.join(base, `quorumlog-${name}-`));
  const cluster = await LogCluster.start({ directory, logLevel: "info", flags });
  onStop(() => void cluster.stop());
  try {
    return await run(cluster);
  } finally {
    await cluster.stop();
    fs.rmSync(directory, { recursive: true, force: true });
  }
}
