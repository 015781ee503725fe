import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../../core/base/errors.ts";
import { identityName } from "../../../core/storage/format/identity.ts";

/**
 * The location of a log. A node's directory holds the process lock and a subdirectory for its group's log.
 */
export interface LogLocation {
  /** The node's directory. */
  readonly root: string;
  /** The log's directory within it. */
  readonly name: string;
  /**
   * The path from the directory that the user named to the node's directory. Some services nest it one level
   * deeper.
   */
  readonly below: string;
}

/** The name of a log shows which kind of server wrote it. A log node's has neither of these. */
export const brokerLogDirectory = "log";
export const metadataLogDirectory = "metadata";

/** Matches the directories that `recover` set aside or left unfinished. */
const inactivePattern = /\.(former|unfinished)/;
const isInUse = (name: string): boolean => !inactivePattern.test(name);

/**
 * Finds the log in a directory given by the user: either a configured data directory, or the log's own
 * directory.
 * @param include filters directory names. By default it skips those that were set aside.
 * @returns undefined if there is no log.
 * @throws LogError bad-configuration if there are several, or permission is denied.
 */
export function findLog(
  directory: string,
  include: (name: string) => boolean = isInUse,
): LogLocation | undefined {
  const at = path.resolve(directory);
  if (hasLog(at)) return { root: path.dirname(at), name: path.basename(at), below: "" };
  const found: LogLocation[] = [];
  for (const one of directoriesIn(at, include)) {
    if (hasLog(path.join(at, one))) found.push({ root: at, name: one, below: "" });
    for (const two of directoriesIn(path.join(at, one), include))
      if (hasLog(path.join(at, one, two))) found.push({ root: path.join(at, one), name: two, below: one });
  }
  if (found.length < 2) return found[0];
  const names = found.map(({ root, name }) => path.join(root, name)).join(", ");
  throw new LogError("bad-configuration", `${directory} has several logs: name one of ${names}`);
}

/** The names of the logs directly in a node's directory. */
export function logsIn(root: string): readonly string[] {
  return directoriesIn(root, isInUse).filter((name) => hasLog(path.join(root, name)));
}

function hasLog(directory: string): boolean {
  return fs.existsSync(path.join(directory, identityName));
}

function directoriesIn(directory: string, include: typeof isInUse): string[] {
  try {
    return fs
      .readdirSync(directory, { withFileTypes: true })
      .filter((entry) => entry.isDirectory() && include(entry.name))
      .map(({ name }) => name)
      .sort();
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ENOTDIR") return [];
    const why = code === "EACCES" || code === "EPERM" ? `no permission to read ${directory}` : message;
    throw new LogError("bad-configuration", why, { cause: error });
  }
}
