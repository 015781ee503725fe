import { LogError } from "../../../core/base/errors.ts";
import { DiskFault } from "../../../core/io/disk.ts";
import { type DirectorySetting, directoryFault } from "../../platform/ports/directory.ts";

/** Converts a startup failure to an error with a code. */
export function startFault(setting: DirectorySetting, error: Error): LogError {
  if (error instanceof LogError) return error.code === "damaged" ? corruptionFault(setting, error) : error;
  const fault = error instanceof DiskFault ? error.code : "io";
  if (fault === "locked") return new LogError("directory-in-use", error.message, { cause: error });
  const unusable = unusableDirectoryFault(setting, error);
  if (unusable !== undefined) return unusable;
  const message = `directory ${setting.value}: ${error.message}`;
  return new LogError(fault === "full" ? "disk-full" : "disk-error", message, { cause: error });
}

/** The directory's contents are unusable, and a restart will not repair them. */
function corruptionFault({ value }: DirectorySetting, cause: LogError): LogError {
  const advice =
    "restore the file, or give the node an empty directory: it then replicates as `wiped` and is never given a vote automatically";
  const text = `directory ${value}: ${cause.message}; ${advice}`;
  return new LogError("damaged", text, { retry: "never", cause });
}

/** The error for a directory that cannot hold data; undefined for any other failure. */
function unusableDirectoryFault(setting: DirectorySetting, { cause }: Error): LogError | undefined {
  const { code, syscall } = (cause ?? {}) as NodeJS.ErrnoException;
  const refused = code === "EACCES" || code === "EPERM" || code === "EROFS";
  // If the directory exists, a missing or unexpected file is a problem with its contents.
  if (!refused && syscall !== "mkdir") return undefined;
  return directoryFault(setting, cause as NodeJS.ErrnoException);
}
