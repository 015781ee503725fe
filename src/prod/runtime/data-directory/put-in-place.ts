import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../../core/base/errors.ts";
import { identityName } from "../../../core/storage/format/identity.ts";
import { renameWhenFree, syncDirectory } from "../../platform/ports/directory.ts";
import { findLog, type LogLocation, logsIn } from "./find-log.ts";

const unfinished = ".unfinished";

/** A log gets its final name only once it is durable, so that name never refers to a partial log. */
export function unfinishedName({ name }: Pick<LogLocation, "name">): string {
  return `${name}${unfinished}`;
}

/**
 * Finds an unfinished log where there is no finished one: a crash occurred between the two renames of
 * `putInPlace`, or earlier.
 */
export function findNameless(directory: string): LogLocation | undefined {
  if (findLog(directory) !== undefined) return undefined;
  const found = findLog(directory, (name) => !/\.former/.test(name));
  return found?.name.endsWith(unfinished)
    ? { ...found, name: found.name.slice(0, -unfinished.length) }
    : undefined;
}

/**
 * Where a copy goes in the user's directory: in place of the log that is there, or else at the same relative
 * path as the source.
 */
export function locationFor(directory: string, source: LogLocation): LogLocation {
  const { name, below } = source;
  return findLog(directory) ?? { root: path.resolve(directory, below), name, below };
}

/** A node must not start with an empty log in place of one that was being restored. @throws LogError wrong-directory. */
export function refuseUnfinishedLog(root: string, name: string): void {
  const copy = path.join(root, unfinishedName({ name }));
  if (!fs.existsSync(copy) || fs.existsSync(path.join(root, name, identityName))) return;
  const remedy =
    "Run `quorumlog restore` or `quorumlog recover` again, or delete it to start with an empty log";
  throw new LogError("wrong-directory", `${copy} is from a restore that has not finished. ${remedy}`);
}

/**
 * Nor must it start with an empty log beside that of another kind of server, as after the restore of a wrong backup.
 * @param names the node's own logs. @throws LogError wrong-directory.
 */
export function refuseOtherLog(root: string, names: readonly string[]): void {
  const logs = logsIn(root);
  const [other] = logs;
  if (other === undefined || logs.some((name) => names.includes(name))) return;
  throw new LogError(
    "wrong-directory",
    `${path.join(root, other)} is the log of another kind of server, and this one would start empty. Restore its own backup, or use another directory`,
  );
}

/** Deletes the remains of an interrupted copy. */
export function removeUnfinished(location: LogLocation): void {
  fs.rmSync(path.join(location.root, unfinishedName(location)), { recursive: true, force: true });
}

/** Renames a complete log to its final name. Any existing log is renamed to `former`. */
export function putInPlace(location: LogLocation, former: string | undefined): void {
  const { root, name } = location;
  try {
    if (former !== undefined) renameWhenFree(path.join(root, name), path.join(root, former));
    renameWhenFree(path.join(root, unfinishedName(location)), path.join(root, name));
    syncDirectory(root);
  } catch (error) {
    throw new LogError("disk-error", `${root}: ${(error as Error).message}`, { cause: error });
  }
}
