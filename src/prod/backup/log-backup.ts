import { type BackupReader, totalBytes } from "../../core/backup/backup-reader.ts";
import { type BackupWriter, writeBackup } from "../../core/backup/backup-writer.ts";
import { BackupFault, corruptBackup } from "../../core/backup/fault.ts";
import type { LogContents, Manifest } from "../../core/backup/manifest.ts";
import type { BackupFile } from "../../core/backup/record-file.ts";
import { type Entry, endOf, type LogEnd, recordParts } from "../../core/base/entry.ts";
import { LogError } from "../../core/base/errors.ts";
import { type Task, withoutWaiting } from "../../core/base/task.ts";
import { mebibyte } from "../../core/base/units.ts";
import type { StateHeader } from "../../core/storage/state-file.ts";
import { promisedTask } from "../base/promised.ts";
import { withIntactLog } from "../copy/backup.ts";
import { type BaseSnapshot, type LogSource, snapshotBefore } from "../copy/copy-log.ts";
import type { LogLocation } from "../copy/find-log.ts";
import { recoverableLogOf } from "../copy/new-group.ts";
import { type ReadableLog, readBatch } from "../copy/open-to-read.ts";
import { type BackupProgress, withBackupDirectory } from "./directory.ts";
import { copyImportedFile, type FileSource, findImportedFiles } from "./imported-files.ts";

/** Trimmed entries leave the backup a file at a time. */
const fileBytesTarget = 64 * mebibyte;

/** The entries after `start`, up to `end`. */
export interface LogFile extends BackupFile {
  readonly start: LogEnd;
  readonly end: LogEnd;
}

/** The only item in the backup of a log node, a metadata server or a broker. */
export interface LogItem extends Pick<LogSource, "identity" | "start" | "end"> {
  readonly location: Pick<LogLocation, "name" | "below">;
  readonly snapshot: StateHeader | undefined;
  /** The snapshot's file, if there is one, the entries, which may begin before `start`, and imported files. */
  readonly files: readonly BackupFile[];
}

export const isLogFile = (file: BackupFile): file is LogFile => "end" in file;

export function* readLogItem(backup: BackupReader<LogItem>): Task<LogItem> {
  const items: LogItem[] = [];
  yield* backup.forEachItem(
    withoutWaiting((item) => {
      items.push(item);
    }),
  );
  if (items[0] === undefined) throw corruptBackup(backup.manifest.catalog.name, "is empty");
  return items[0];
}

/** Copies what the backup lacks of a node's log. The node may keep running. @throws BackupFault, LogError. */
export function backUpLog(
  data: string,
  to: string,
  progress: BackupProgress,
  commitLog?: string,
): Promise<Manifest> {
  const startedAtMs = Date.now();
  return withIntactLog(data, async (log) => {
    const { cluster } = log.identity;
    if (cluster === "")
      throw new LogError(
        "wrong-directory",
        `${data} is not part of a Raft group. Back up another node or, for bookies, use --namespace or --metadata`,
      );
    const { flaw } = recoverableLogOf(log);
    if (flaw !== undefined) throw new LogError("wrong-directory", `${data}: ${flaw}. Back up another node`);
    const base = await snapshotBefore(log);
    const imported = await findImportedFiles(log.location, commitLog);
    return await withBackupDirectory(to, progress, (directory) =>
      promisedTask(
        writeBackup<LogItem>(directory, { cluster, startedAtMs }, (writer) =>
          copy(log, base, imported, writer),
        ),
      ),
    );
  });
}

function* copy(
  log: ReadableLog,
  base: BaseSnapshot | undefined,
  imported: readonly FileSource[],
  writer: BackupWriter<LogItem>,
): Task<LogContents> {
  const {
    identity,
    location: { name, below },
    recovered: { start, end },
  } = log;
  const { previous } = writer;
  const before = previous && (yield* readLogItem(previous));
  const entries = previous && before ? yield* reusableFiles(log, previous, before) : [];
  for (let copied = entries.at(-1)?.end ?? start; copied.index < end.index; ) {
    const file = yield* copyFile(log, copied, writer);
    entries.push(file);
    copied = file.end;
  }
  const files: BackupFile[] =
    base === undefined
      ? entries
      : [yield* writer.writeFile("snapshot", (records) => records.append(base.chunks)), ...entries];
  for (const source of imported) files.push(yield* copyImportedFile(source, before?.files ?? [], writer));
  yield* writer.add({ identity, location: { name, below }, start, end, snapshot: base?.snapshot, files });
  return { kind: "log", group: identity.group, node: identity.node, first: start.index + 1, last: end.index };
}

/** The files of the previous backup that hold a prefix of the log. Its last entries may have been replaced since. */
function* reusableFiles(log: ReadableLog, previous: BackupReader<LogItem>, before: LogItem): Task<LogFile[]> {
  const { start, end } = log.recovered;
  // Raft §5.4.1: only a log that is at least as up to date is sure to have every committed entry of the other.
  if ((end.term - before.end.term || end.index - before.end.index) < 0)
    throw new BackupFault(
      "wrong-backup",
      `the node's log ends at ${end.index}, and is older than the backup, which ends at ${before.end.index}: back up the leader`,
    );
  const files: LogFile[] = [];
  for (const file of before.files.filter(isLogFile)) {
    const { index, term, chainCrc } = file.end;
    if (index <= start.index) continue;
    if (index > end.index || (files.length === 0 && file.start.index > start.index)) break;
    const [entry] = yield* readBatch(log, index, index);
    if (entry?.term !== term || entry.chainCrc !== chainCrc || !(yield* previous.isIntact(file))) break;
    files.push(file);
  }
  return files;
}

function* copyFile(log: ReadableLog, start: LogEnd, writer: BackupWriter<LogItem>): Task<LogFile> {
  const last = log.recovered.end.index;
  let end = start;
  const file = yield* writer.writeFile("log", function* (records) {
    while (end.index < last && end.pos - start.pos < fileBytesTarget) {
      const entries = yield* readBatch(log, end.index + 1, last);
      const parts = recordParts(entries);
      yield* records.append(parts);
      writer.directory.progress("copied", totalBytes(parts));
      end = endOf(entries.at(-1) as Entry);
    }
  });
  return { ...file, start, end };
}
