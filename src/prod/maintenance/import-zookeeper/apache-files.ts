import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../../core/base/errors.ts";
import { corrupt } from "../../../core/metadata/import/input.ts";
import { startOfEpoch } from "../../../core/metadata/import/zxid.ts";
import { readSmallFile, whyUnreadable } from "../../platform/process/read-file.ts";
import { apacheDirectory } from "../../servers/metadata/data-directory.ts";
import { processWith, serverWithDataIn } from "./apache-processes.ts";

/** A snapshot or a transaction log. */
export interface ApacheFile {
  readonly path: string;
  /** From its name: the last transaction before a snapshot began, or the first of a log. */
  readonly zxid: number;
  readonly bytes: number;
  readonly modifiedMs: number;
}

/** The files of one server of Apache ZooKeeper. Both lists are in ascending order. */
export interface ApacheFiles {
  readonly snapshots: readonly ApacheFile[];
  readonly logs: readonly ApacheFile[];
  /** The last epoch that a member of an ensemble joined; undefined for a standalone server. */
  readonly epoch: number | undefined;
}

/** The values of ZooKeeper's keys of these names. Each may also name the `version-2` within. */
export interface ApacheDirectories {
  readonly dataDir: string;
  readonly dataLogDir: string;
}

const snapshotName = /^snapshot\.([0-9a-f]+)(?:\.gz|\.snappy)?$/;
const logName = /^log\.([0-9a-f]+)$/;
const epochBytesMax = 64;

/** @throws LogError bad-configuration, damaged. */
export function findApacheFiles({ dataDir, dataLogDir }: ApacheDirectories): ApacheFiles {
  const [snapshotsAt, logsAt] = [dataDir, dataLogDir].map(innerDirectory) as [string, string];
  const snapshots = filesIn(snapshotsAt, snapshotName);
  const logs = filesIn(logsAt, logName);
  if (snapshots.length + logs.length === 0)
    throw new LogError(
      "bad-configuration",
      `${snapshotsAt} has no snapshot or log of Apache ZooKeeper. Set --from to the dataDir in its zoo.cfg`,
    );
  return { snapshots, logs, epoch: epochIn(snapshotsAt) };
}

function innerDirectory(directory: string): string {
  const inner = path.resolve(directory, apacheDirectory);
  return fs.existsSync(inner) ? inner : path.resolve(directory);
}

function filesIn(directory: string, pattern: RegExp): readonly ApacheFile[] {
  const files: ApacheFile[] = [];
  for (const name of reading(directory, () => fs.readdirSync(directory))) {
    const [, hex] = pattern.exec(name) ?? [];
    if (hex === undefined) continue;
    const [file, zxid] = [path.join(directory, name), Number.parseInt(hex, 16)];
    if (!Number.isSafeInteger(zxid)) throw corrupt(`${file}: zxids above 2^53 - 1 are not supported`);
    const stat = reading(file, () => fs.statSync(file));
    if (!stat.isFile()) throw new LogError("bad-configuration", `${file} is not a regular file`);
    files.push({ path: file, zxid, bytes: stat.size, modifiedMs: stat.mtimeMs });
  }
  return files.sort((a, b) => a.zxid - b.zxid);
}

function epochIn(directory: string): number | undefined {
  const file = path.join(directory, "currentEpoch");
  if (!fs.existsSync(file)) return undefined;
  const text = reading(file, () => readSmallFile(file, epochBytesMax))
    .toString("latin1")
    .trim();
  if (/^\d+$/.test(text) && Number.isSafeInteger(startOfEpoch(Number(text) + 1))) return Number(text);
  throw corrupt(`${file} contains ${JSON.stringify(text)}, which is not a supported epoch`);
}

function reading<T>(file: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw unreadable(file, error);
  }
}

export function unreadable(file: string, cause: unknown): LogError {
  const why = whyUnreadable(cause as NodeJS.ErrnoException);
  return new LogError("bad-configuration", `cannot read ${file}: ${why}`, { cause });
}

/**
 * ZooKeeper does not lock its directory. A running server is recognized by a file that has changed since
 * `before`, or, on Linux, by a visible process. A server that has not written since its start has no log open.
 * @throws LogError directory-in-use.
 */
export function checkStopped(directories: ApacheDirectories, before: ApacheFiles): void {
  const inUse = (why: string): LogError =>
    new LogError("directory-in-use", `${why}. Stop ZooKeeper first, or its later writes would be lost`);
  if (JSON.stringify(findApacheFiles(directories)) !== JSON.stringify(before))
    throw inUse(`the files in ${directories.dataLogDir} changed during the import`);
  const last = before.logs.at(-1);
  const pid = last && processWith(fs.realpathSync(last.path));
  if (pid !== undefined) throw inUse(`process ${pid} has ${last?.path} open`);
  const server = serverWithDataIn(innerDirectory(directories.dataDir));
  if (server !== undefined)
    throw inUse(`process ${server} is a ZooKeeper server that uses ${directories.dataDir}`);
}
