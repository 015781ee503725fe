import { type LogGroup, startLogGroup } from "#harness/servers/log-group";
import { Processes } from "#harness/servers/processes";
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
  context: SoakContext,
  { name, flags = [] }: OnCluster,
  run: (cluster: LogGroup) => Promise<T>,
): Promise<T> {
  return await withProcesses(context, name, async (processes) =>
    run(await startLogGroup(processes, { flags })),
  );
}

/** Runs `work` in a new directory under `--dir`, and then stops its processes. The logs are kept if it throws. */
export async function withProcesses<T>(
  { values, onStop, progress }: SoakContext,
  name: string,
  work: (processes: Processes) => Promise<T>,
): Promise<T> {
  const processes = Processes.temporary(name, typeof values["dir"] === "string" ? values["dir"] : undefined);
  onStop(() => void processes.stop());
  let keepsLogs = false;
  try {
    return await work(processes);
  } catch (error) {
    keepsLogs = !progress.stopped && processes.all.length > 0;
    if (keepsLogs && error instanceof Error) error.message += `; the logs are in ${processes.directory}`;
    throw error;
  } finally {
    await (keepsLogs ? processes.stop() : processes.dispose());
  }
}
