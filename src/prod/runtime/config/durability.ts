import * as path from "node:path";
import { isLoopback } from "../../platform/process/address.ts";
import { canonicalPath, isInMemory, temporaryDirectories } from "../../platform/process/platform.ts";
import type { ReaderOf } from "./reader.ts";

/** @returns why the system may delete a file or directory, or undefined if it is durable. */
export function whyTemporary(file: string): string | undefined {
  const real = canonicalPath(file) + path.sep;
  const temporary = temporaryDirectories().find((one) => real.startsWith(canonicalPath(one) + path.sep));
  if (temporary !== undefined)
    return `is in the temporary directory ${temporary}, which the system may empty`;
  return isInMemory(file) ? "is on a file system in memory, which a reboot empties" : undefined;
}

/**
 * Temporary storage suits a trial on one machine, so it causes a warning on loopback and is refused beyond it.
 * @param locations where the server stores its data, by the key that sets it.
 * @param hosts those that the server listens on, and those under which others know it.
 */
export function checkDurability(
  config: Pick<ReaderOf<object>, "warn" | "problem">,
  locations: Readonly<Record<string, readonly string[]>>,
  hosts: readonly string[],
): void {
  const exposed = hosts.find((host) => !isLoopback(host));
  for (const [key, files] of Object.entries(locations))
    for (const file of files) {
      // An empty path is missing or invalid, which has been reported.
      const why = file === "" ? undefined : whyTemporary(file);
      if (why === undefined) continue;
      const fact = `${path.resolve(file)} (${key}) ${why}`;
      if (exposed === undefined) config.warn(`${fact}. Use it only for data that you can lose.`);
      else
        config.problem(
          `Refusing to serve on ${exposed}: ${fact}. Move any data to a durable directory and set ${key}, or use a loopback address.`,
        );
    }
}
