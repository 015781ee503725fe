import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../../core/base/errors.ts";
import { isOutOfSpace } from "../process/host-error.ts";
import { busyRetryMs, directorySyncMode, isDirectorySyncUnsupported } from "../process/platform.ts";

/**
 * Creates a directory and any missing parents, durably if their parents can be opened. Node's `recursive`
 * option loops forever on a file system that rejects a name in an existing directory, as /proc does.
 * @throws the file system's error, with a `code`.
 */
export function makeDirectories(directory: string): void {
  const missing: string[] = [];
  for (let at = path.resolve(directory); !isDirectory(at); at = path.dirname(at)) {
    missing.push(at);
    if (path.dirname(at) === at) break;
  }
  for (const one of missing.reverse()) {
    try {
      fs.mkdirSync(one);
      syncDirectory(path.dirname(one));
    } catch (error) {
      // Another process may have created it, or its parent cannot be opened. It only has to exist.
      // After an I/O error, though, it could vanish in a power loss.
      if ((error as NodeJS.ErrnoException).code === "EIO" || !isDirectory(one)) throw error;
    }
  }
}

/** Makes a directory's entries durable. */
export function syncDirectory(directory: string): void {
  let fd: number | undefined;
  try {
    fd = fs.openSync(directory, directorySyncMode());
    fs.fsyncSync(fd);
  } catch (error) {
    if (!isDirectorySyncUnsupported(error as Error)) throw error;
  } finally {
    if (fd !== undefined) fs.closeSync(fd);
  }
}

/** Blocks the thread while another program is in the way, so it is not for a server that is serving. */
export function renameWhenFree(from: string, to: string, retries = 0): void {
  try {
    fs.renameSync(from, to);
  } catch (error) {
    const waitMs = busyRetryMs(error as Error, retries);
    if (waitMs === undefined) throw error;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, waitMs);
    renameWhenFree(from, to, retries + 1);
  }
}

/** Replaces a file atomically and durably, for tools that have no `Disk`. */
export function replaceFileSync(file: string, content: string | Uint8Array, mode: number): void {
  const temporary = `${file}.new`;
  fs.rmSync(temporary, { force: true });
  try {
    fs.writeFileSync(temporary, content, { mode, flag: "wx", flush: true });
    renameWhenFree(temporary, file);
  } catch (error) {
    // A full disk would leave part of the content behind, which may be a key.
    fs.rmSync(temporary, { force: true });
    throw error;
  }
  syncDirectory(path.dirname(file));
}

function isDirectory(at: string): boolean {
  try {
    return fs.statSync(at).isDirectory();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ENOTDIR") return false;
    throw error;
  }
}

/** The setting that named a directory. */
export interface DirectorySetting {
  /** The configuration key that names it; by default `storePathRootDir`. */
  readonly key?: string;
  readonly value: string;
  /** For example `flag --data`. */
  readonly origin: string;
}

/**
 * Converts a failure to create or write a data directory into a configuration error.
 * @returns undefined for a disk failure, where choosing another directory would not help.
 */
export function directoryFault(
  { key = "storePathRootDir", value, origin }: DirectorySetting,
  error: NodeJS.ErrnoException,
): LogError | undefined {
  if (error.code === undefined || error.code === "EIO" || isOutOfSpace(error)) return undefined;
  const text = `${key} is ${JSON.stringify(value)} (${origin}), which cannot hold data: ${reason(error)}; specify a directory that this user can create and write to`;
  return new LogError("bad-configuration", text, { cause: error });
}

function reason({ code, message, path: at = "" }: NodeJS.ErrnoException): string {
  switch (code) {
    case "EEXIST":
      return `${at} exists and is not a directory`;
    case "ENOTDIR":
      return `a parent of ${at} is not a directory`;
    case "ENOENT":
      return `nothing can be created in ${path.dirname(at)}`;
    case "EACCES":
    case "EPERM":
      return `no permission to write ${at}`;
    case "EROFS":
      return `the file system of ${at} is read-only`;
    default:
      return message;
  }
}
