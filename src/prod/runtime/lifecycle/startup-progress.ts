import type { Logger } from "pino";
import type { Group } from "../../../core/node/group.ts";
import type { Opening } from "../../../core/node/status.ts";

/** How often a slow startup logs its progress. */
const progressIntervalMs = 5_000;

/** Startup progress, such as `it has read 1.2 of 3.4 GiB of its log`. */
export function progressText({ readBytes, bytes }: Opening): string {
  if (bytes === 0) return "it is opening its log";
  const [unit, name] = bytes < 2 ** 30 ? [2 ** 20, "MiB"] : [2 ** 30, "GiB"];
  return `it has read ${(readBytes / unit).toFixed(1)} of ${(bytes / unit).toFixed(1)} ${name} of its log`;
}

export interface ProgressOptions {
  /** Called before each progress line. */
  readonly slow?: (() => void) | undefined;
  readonly everyMs?: number;
}

/** Logs each group's progress every few seconds during startup, because a large log takes long to read. */
export async function withStartupProgress(
  node: { readonly groups: ReadonlyMap<string, Pick<Group, "group" | "status">> },
  logger: Pick<Logger, "info">,
  start: () => Promise<void>,
  { slow, everyMs = progressIntervalMs }: ProgressOptions = {},
): Promise<void> {
  const logProgress = (): void => {
    for (const group of node.groups.values()) {
      const { opening } = group.status();
      // Until reading begins, another process may hold the directory.
      if (opening === undefined || opening.bytes === 0) continue;
      slow?.();
      logger.info({ group: group.group, ...opening }, `still starting: ${progressText(opening)}`);
    }
  };
  const timer = setInterval(logProgress, everyMs);
  try {
    await start();
  } finally {
    clearInterval(timer);
  }
}
