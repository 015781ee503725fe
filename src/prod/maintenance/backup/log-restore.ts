import path from "node:path";
import { type BackupReader, totalBytes } from "../../../core/backup/backup-reader.ts";
import { BackupFault, corruptBackup } from "../../../core/backup/fault.ts";
import type { NodeId } from "../../../core/base/brand.ts";
import { decodeEntry, type Entry, endOf } from "../../../core/base/entry.ts";
import { LogError } from "../../../core/base/errors.ts";
import { type Task, withoutWaiting } from "../../../core/base/task.ts";
import { readSnapshot } from "../../../core/commitlog/log-snapshot.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import { findLog } from "../../runtime/data-directory/find-log.ts";
import { awaited } from "../../servers/bookie/cluster-tools.ts";
import { checkServerId, metadataGroup, serverNamedIn } from "../../servers/metadata/data-directory.ts";
import type { BaseSnapshot, LogSource } from "../copy-log/copy-log.ts";
import { makeNewGroup } from "../copy-log/new-group.ts";
import { holdsBackup } from "./directory.ts";
import { isImportedFile, restoreImportedFile } from "./imported-files.ts";
import { isLogFile, type LogItem, readLogItem } from "./log-backup.ts";

/**
 * Creates the directory of a new group's first node.
 * @returns that node. @throws BackupFault not-empty; LogError as `makeNewGroup`.
 */
export async function restoreLog(
  backup: BackupReader<LogItem>,
  data: string,
  selfId: NodeId | undefined,
): Promise<NodeId> {
  if (findLog(data) !== undefined)
    throw new BackupFault("not-empty", `${data} already has a log: restore into an empty directory`);
  await promisedTask(backup.verify());
  const item = await promisedTask(readLogItem(backup));
  const { identity, location, end } = item;
  const imported = item.files.filter(isImportedFile);
  if (
    [location.name, location.below, ...imported.flatMap((file) => file.path)].some(
      (name) => name === ".." || name !== path.basename(name),
    )
  )
    throw corruptBackup(backup.manifest.catalog.name, "names an invalid directory");
  const node = selfId ?? identity.node;
  if (identity.group === metadataGroup) checkServerId(node, [identity]);
  checkTarget(data, identity.group, node);
  const source: LogSource = {
    ...item,
    location: { ...location, root: "" },
    readBase: () => promisedTask(readBase(backup, item)),
    async forEachBatch(visit) {
      await promisedTask(readBatches(backup, item, visit));
      // The unfinished log keeps a broker from starting with only some of them.
      for (const file of imported) await promisedTask(restoreImportedFile(backup, file, data));
    },
  };
  await makeNewGroup(source, { data, node, last: end.index });
  return node;
}

/** The id never comes from `myid`: the same command would then succeed on every server, and split the ensemble. */
function checkTarget(data: string, group: string, node: NodeId): void {
  const refusal = (text: string): LogError => new LogError("wrong-directory", text);
  if (holdsBackup(data)) throw refusal(`${data} holds a backup: restore into an empty directory`);
  const named = serverNamedIn(data);
  if (named === undefined) return;
  if (group !== metadataGroup)
    throw refusal(`${data} has the myid of a metadata server, but the backup is of group ${group}`);
  if (named !== node)
    throw refusal(
      `${data} has the myid of ${named}, not of ${node}. Restore only one server, and start the others with empty directories. If this is that one, specify --self-id ${named}`,
    );
}

function* readBase(
  backup: BackupReader,
  { snapshot, files: [file] }: LogItem,
): Task<BaseSnapshot | undefined> {
  if (snapshot === undefined || file === undefined) return undefined;
  const chunks: Uint8Array[] = [];
  yield* backup.read(
    file,
    withoutWaiting((records) => {
      for (const record of records) chunks.push(record);
    }),
  );
  return { snapshot, chunks, state: readSnapshot(chunks).state };
}

function* readBatches(
  backup: BackupReader,
  { start, files }: LogItem,
  visit: (entries: readonly Entry[]) => Promise<void>,
): Task<void> {
  for (const file of files.filter(isLogFile)) {
    let end = file.start;
    yield* backup.read(file, function* (parts) {
      const entries: Entry[] = [];
      for (const part of parts)
        for (let at = 0; at < part.length;) {
          const entry = decodeEntry(part, at, part.length, end);
          if (typeof entry === "string")
            throw corruptBackup(file.name, `lacks a valid entry ${end.index + 1}`);
          if (entry.index > start.index) entries.push(entry);
          end = endOf(entry);
          at += entry.size;
        }
      if (entries.length > 0) yield* awaited(visit(entries));
      backup.directory.progress("copied", totalBytes(parts));
    });
  }
}
