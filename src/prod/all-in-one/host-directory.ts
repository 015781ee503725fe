import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../core/base/errors.ts";
import { DiskFault } from "../../core/io/disk.ts";
import { directoryFault, makeDirectories } from "../platform/ports/directory.ts";
import { lockDirectory } from "../platform/ports/lock.ts";
import { hostMessage, isOutOfSpace } from "../platform/process/host-error.ts";
import { devPortsFile } from "../servers/one-machine/services.ts";

/** Empty services beside that data would look like its loss. @throws LogError wrong-directory. */
export function refuseDevDirectory(directory: string): void {
  if (fs.existsSync(path.join(directory, devPortsFile)))
    throw new LogError(
      "wrong-directory",
      `${directory} holds the data of \`quorumlog dev\`, which \`serve all\` does not read: use another directory`,
    );
}

/** Creates and locks a data directory. @returns a function that releases it. @throws LogError */
export async function claimDirectory(directory: string): Promise<() => Promise<void>> {
  try {
    makeDirectories(directory);
    const lock = await lockDirectory(directory);
    return () => lock.release();
  } catch (error) {
    throw directoryError(directory, error);
  }
}

/** Converts an error of the file system to a LogError, and returns any other unchanged. */
export function directoryError(directory: string, error: unknown, key = "dataDir"): unknown {
  if (error instanceof DiskFault && error.code === "locked")
    return new LogError("directory-in-use", error.message, { cause: error });
  const failed = (error instanceof DiskFault ? error.cause : error) as NodeJS.ErrnoException | undefined;
  if (failed?.syscall === undefined) return error;
  const code = isOutOfSpace(failed) ? "disk-full" : "disk-error";
  return (
    directoryFault({ key, value: directory, origin: "configuration" }, failed) ??
    new LogError(code, `directory ${directory}: ${hostMessage(failed)}`, { cause: error })
  );
}
