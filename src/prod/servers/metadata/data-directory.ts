import * as fs from "node:fs";
import * as path from "node:path";
import { type GroupId, groupId, type NodeId, nodeId } from "../../../core/base/brand.ts";
import { LogError } from "../../../core/base/errors.ts";
import { namesIn, readSmallFile } from "../../platform/process/read-file.ts";
import { metadataLogDirectory } from "../../runtime/data-directory/find-log.ts";

/** Our files, within dataLogDir. */
export const ownDirectory = "quorumlog";
/** The Raft group of the servers, and its log within `ownDirectory`. */
export const metadataGroup: GroupId = groupId("metadata");
export const logDirectory: string = metadataLogDirectory;
/** What `quorumlog import zookeeper` is writing, or left behind when it was killed. */
export const unfinishedImport = "import.unfinished";
/** Apache ZooKeeper's files. */
export const apacheDirectory = "version-2";
const apacheFile = /^(snapshot|log)\.[0-9a-f]+(\.\w+)?$/;
export const myidBytesMax = 64;

/**
 * @param members of a group named `metadata`, which is an ordinary log if they have other ids.
 * @throws LogError bad-configuration if no metadata server can have this id.
 */
export function checkServerId(node: string, members: readonly { readonly node: string }[]): void {
  const pattern = /^zk(0|[1-9]\d*)$/;
  if (!pattern.test(node) && members.every((member) => pattern.test(member.node)))
    throw new LogError(
      "bad-configuration",
      `${node} is not the id of a metadata server: server.N has the id zkN`,
    );
}

/** The server that the directory's file `myid` names; undefined if there is no valid one. */
export function serverNamedIn(directory: string): NodeId | undefined {
  try {
    const text = readSmallFile(path.join(directory, "myid"), myidBytesMax).toString("latin1").trim();
    return /^\d{1,3}$/.test(text) ? nodeId(`zk${Number(text)}`) : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Refuses directories that hold a tree which this server would not serve. Clients would otherwise find an empty or outdated one.
 * @throws LogError wrong-directory.
 */
export function refuseUnaccountedData({
  dataDir,
  dataLogDir,
}: {
  readonly dataDir: string;
  readonly dataLogDir: string;
}): void {
  const hasOwn = namesIn(path.join(dataLogDir, ownDirectory)).length > 0;
  const fromLog = dataLogDir === dataDir ? "" : ` --from-log ${dataLogDir}`;
  for (const directory of [dataDir, dataLogDir]) {
    const inner = path.join(directory, apacheDirectory);
    const isApaches = (at: string): boolean => namesIn(at).some((name) => apacheFile.test(name));
    const found = (!hasOwn && fs.existsSync(inner)) || isApaches(inner) ? inner : [directory].find(isApaches);
    if (found !== undefined)
      throw refusal(
        `${found} has data of Apache ZooKeeper, which this server does not read`,
        `To keep that data, run "quorumlog import zookeeper --from ${dataDir}${fromLog} --to NEW_DIRECTORY --last-zxid ZXID". ` +
          "Then set dataDir to the new directory",
      );
    const unfinished = path.join(directory, unfinishedImport);
    if (!hasOwn && fs.existsSync(unfinished))
      throw refusal(
        `${unfinished} is from an import that has not finished`,
        'Run "quorumlog import zookeeper" again',
      );
    const forEnsemble = namesIn(directory).find(
      (name) =>
        fs.existsSync(path.join(directory, name, ownDirectory, logDirectory)) && /^server\.\d+$/.test(name),
    );
    if (!hasOwn && forEnsemble !== undefined)
      throw refusal(
        `${directory} holds imported directories such as ${forEnsemble}`,
        "Set dataDir to the one for this server",
      );
  }
  const former = path.join(dataDir, ownDirectory);
  if (!hasOwn && namesIn(former).length > 0)
    throw refusal(
      `${former} holds this server's data, but dataLogDir (${dataLogDir}) is empty`,
      `Remove the key dataLogDir, or move ${former} into ${dataLogDir}`,
    );
}

function refusal(problem: string, remedy: string): LogError {
  return new LogError("wrong-directory", `${problem}. Nothing was changed. ${remedy}`);
}
