import * as fs from "node:fs";
import * as path from "node:path";
import { readApacheFile } from "../../runtime/config/apache-file.ts";
import { apacheDirectory } from "../../servers/metadata/data-directory.ts";

/** Finds a running Apache ZooKeeper through Linux's /proc. */

const serverClass = /^org\.apache\.zookeeper\.server\.(quorum\.QuorumPeerMain|ZooKeeperServerMain)$/;

/** The id of a process that has `file` open. */
export function processWith(file: string): string | undefined {
  return otherProcesses().find((pid) =>
    orNothing(() => fs.readdirSync(`/proc/${pid}/fd`))?.some(
      (fd) => orNothing(() => fs.readlinkSync(`/proc/${pid}/fd/${fd}`)) === file,
    ),
  );
}

/** The process id of a server that keeps its snapshots in `directory`. */
export function serverWithDataIn(directory: string): string | undefined {
  const wanted = orNothing(() => identityOf(directory));
  if (wanted === undefined) return undefined;
  return otherProcesses().find((pid) => orNothing(() => snapshotDirectoryOf(pid)) === wanted);
}

function snapshotDirectoryOf(pid: string): string | undefined {
  const args = fs.readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0").slice(0, -1);
  const at = args.findIndex((arg) => serverClass.test(arg));
  if (at === -1) return undefined;
  // The process may have another working directory or, in a container, another root.
  const asSeen = (file: string): string => `/proc/${pid}/${path.isAbsolute(file) ? "root" : "cwd"}/${file}`;
  // The arguments are either a configuration file, or a port and the data directory.
  const [config = "", given] = args.slice(at + 1);
  const isDataDir = (key: string): boolean => key === "dataDir";
  const dataDir =
    given ??
    readApacheFile(asSeen(config), isDataDir, false).settings.findLast(({ key }) => isDataDir(key))?.value;
  return dataDir === undefined ? undefined : identityOf(`${asSeen(dataDir)}/${apacheDirectory}`);
}

function identityOf(directory: string): string {
  const { dev, ino } = fs.statSync(directory, { bigint: true });
  return `${dev}:${ino}`;
}

function otherProcesses(): readonly string[] {
  const names = orNothing(() => fs.readdirSync("/proc")) ?? [];
  return names.filter((name) => /^\d+$/.test(name) && name !== `${process.pid}`);
}

/** There may be no /proc, and a process may have exited or belong to another user. */
function orNothing<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
