import { type BackupReader, isIntact, totalBytes } from "../../../core/backup/backup-reader.ts";
import { type BackupWriter, writeBackup } from "../../../core/backup/backup-writer.ts";
import { BackupFault, corruptBackup } from "../../../core/backup/fault.ts";
import { fileBytesTarget } from "../../../core/backup/kept-files.ts";
import {
  freshnessOf,
  type LogContents,
  type Manifest,
  type Retention,
} from "../../../core/backup/manifest.ts";
import type { BackupFile } from "../../../core/backup/record-file.ts";
import { type Entry, endOf, type LogEnd, recordParts } from "../../../core/base/entry.ts";
import { type Task, withoutWaiting } from "../../../core/base/task.ts";
import { describeEntries, type IndexSpan } from "../../../core/storage/entry-range.ts";
import { continues } from "../../../core/storage/scanner.ts";
import type { StateHeader } from "../../../core/storage/state-file.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import { findLog, type LogLocation } from "../../runtime/data-directory/find-log.ts";
import { askSource } from "../../runtime/lifecycle/backup-question.ts";
import { withIntactLog } from "../copy-log/backup.ts";
import { type BaseSnapshot, type LogSource, snapshotBefore } from "../copy-log/copy-log.ts";
import { refuseIncomplete, withoutLostRecords } from "../copy-log/missing-entries.ts";
import { type ReadableLog, readBatch } from "../copy-log/open-to-read.ts";
import { type BackupProgress, withBackupDirectory } from "./directory.ts";
import { copyImportedFile, type FileSource, findImportedFiles } from "./imported-files.ts";
import { judgeSource, refuseUnusableLog, type SourcePolicy } from "./log-source.ts";

const defaultTimeoutMs = 10_000;

export interface LogBackupOptions extends SourcePolicy {
  /** The `storePathCommitLog` of a broker with imported messages. */
  readonly commitLog?: string | undefined;
  /** How long a running node may take to prove that it is current. */
  readonly timeoutMs?: number;
  /** Accept a backup that starts after entries that no member has. */
  readonly allowIncomplete?: boolean | undefined;
  readonly retention?: Retention | undefined;
}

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
export async function backUpLog(
  data: string,
  to: string,
  progress: BackupProgress,
  options: LogBackupOptions = {},
): Promise<Manifest> {
  const startedAtMs = Date.now();
  const location = findLog(data);
  const answer = location && (await askSource(location, options.timeoutMs ?? defaultTimeoutMs));
  return await withIntactLog(
    data,
    async (log) => {
      refuseUnusableLog(data, log);
      const base = await snapshotBefore(log);
      const doubt = await judgeSource(log, base, answer, options);
      const lost = await refuseIncomplete(log, base);
      const imported = await findImportedFiles(log.location, options.commitLog);
      const source = { cluster: log.identity.cluster, startedAtMs, retention: options.retention };
      return await withBackupDirectory(to, progress, (directory) =>
        promisedTask(
          writeBackup<LogItem>(directory, source, function* (writer) {
            const contents = yield* copy(log, { base, imported, lost }, writer, options);
            // The log has every committed entry of the previous backup, so the date of that one still holds.
            const earlier = writer.previous && freshnessOf(writer.previous.manifest).asOfMs;
            return { ...contents, freshness: { asOfMs: doubt === undefined ? startedAtMs : earlier, doubt } };
          }),
        ),
      );
    },
    withoutLostRecords,
  );
}

interface LogParts {
  readonly base: BaseSnapshot | undefined;
  readonly imported: readonly FileSource[];
  readonly lost: IndexSpan | undefined;
}

function* copy(
  log: ReadableLog,
  { base, imported, lost }: LogParts,
  writer: BackupWriter<LogItem>,
  { allowIncomplete }: LogBackupOptions,
): Task<LogContents> {
  const {
    identity,
    location: { name, below },
    recovered: { end },
  } = log;
  const { previous } = writer;
  const before = previous && (yield* readLogItem(previous));
  if (before !== undefined) refuseOlderLog(end, before.end);
  const earlier = [...(before?.files ?? []), ...writer.kept.all.map(({ file }) => file)];
  const entries = yield* reusableFiles(log, earlier.filter(isLogFile), writer);
  const onlyCopy =
    before && lost && before.start.index < lost.last && before.end.index >= lost.first ? before : undefined;
  if (onlyCopy !== undefined) entries.unshift(...filesBefore(log, entries[0], onlyCopy));
  const { start } = onlyCopy ?? log.recovered;
  const lacks = lost !== undefined && lost.first <= start.index && { first: lost.first, last: start.index };
  if (lacks && !allowIncomplete)
    throw new BackupFault(
      "not-whole",
      `the backup would lack ${describeEntries([lacks])}, because no member has some or all of them. Keep any earlier backup, and specify --allow-incomplete until the log is trimmed past them`,
    );
  yield* writer.kept.discard(({ file }) => isLogFile(file) && !entries.includes(file));
  for (let copied = entries.at(-1)?.end ?? start; copied.index < end.index;) {
    const file = yield* copyFile(log, copied, writer);
    entries.push(file);
    yield* writer.kept.add({ key: "log", file });
    copied = file.end;
  }
  // A broker needs the snapshot before those entries too.
  const [earlierBase] = onlyCopy?.snapshot === undefined ? [] : onlyCopy.files;
  const keepsBase =
    onlyCopy !== undefined && (earlierBase === undefined || (yield* isIntact(writer.directory, earlierBase)));
  const files: BackupFile[] = [...entries];
  if (keepsBase && earlierBase !== undefined) files.unshift(earlierBase);
  else if (!keepsBase && base !== undefined)
    files.unshift(yield* writer.writeFile("snapshot", (records) => records.append(base.chunks)));
  const snapshot = keepsBase ? onlyCopy.snapshot : base?.snapshot;
  for (const source of imported) files.push(yield* copyImportedFile(source, earlier, writer));
  yield* writer.add({ identity, location: { name, below }, start, end, snapshot, files });
  const { group, node } = identity;
  return { kind: "log", group, node, first: start.index + 1, last: end.index, ...(lacks && { lacks }) };
}

/** The files of the previous backup with entries that the group has lost since. They must lead to the node's log. */
function filesBefore(log: ReadableLog, next: LogFile | undefined, previous: LogItem): LogFile[] {
  const from = next?.start ?? log.recovered.start;
  const files = previous.files.filter(isLogFile).filter(({ end }) => end.index <= from.index);
  const last = files.at(-1);
  if (last === undefined ? from.index <= previous.start.index : continues(last.end, from)) return files;
  throw new BackupFault(
    "wrong-backup",
    `this backup holds entries up to ${previous.end.index}, which the group has lost. Keep it, and back up to another directory`,
  );
}

/** Raft §5.4.1: only a log that is at least as up to date is sure to have every committed entry of the other. */
function refuseOlderLog(end: LogEnd, backedUp: LogEnd): void {
  if ((end.term - backedUp.term || end.index - backedUp.index) < 0)
    throw new BackupFault(
      "wrong-backup",
      `the node's log ends at ${end.index}, and is older than the backup, which ends at ${backedUp.index}: back up the leader`,
    );
}

/**
 * The files that hold a prefix of the log. Its last entries may have been replaced since they were copied.
 * @param earlier each follows the one that it continues.
 */
function* reusableFiles(
  log: ReadableLog,
  earlier: readonly LogFile[],
  { directory }: BackupWriter<LogItem>,
): Task<LogFile[]> {
  const { start, end } = log.recovered;
  const files: LogFile[] = [];
  for (const file of earlier) {
    const { index, term, chainCrc } = file.end;
    const last = files.at(-1)?.end.index;
    const isNext = last === undefined ? file.start.index <= start.index : file.start.index === last;
    if (!isNext || index <= start.index || index > end.index) continue;
    const [entry] = yield* readBatch(log, index, index);
    if (entry?.term === term && entry.chainCrc === chainCrc && (yield* isIntact(directory, file)))
      files.push(file);
  }
  return files;
}

/** Trimmed entries leave the backup a file at a time. */
function* copyFile(log: ReadableLog, start: LogEnd, writer: BackupWriter<LogItem>): Task<LogFile> {
  const last = log.recovered.end.index;
  const bytesMax = fileBytesTarget(start.pos - log.recovered.start.pos);
  let end = start;
  const file = yield* writer.writeFile("log", function* (records) {
    while (end.index < last && end.pos - start.pos < bytesMax) {
      const entries = yield* readBatch(log, end.index + 1, last);
      const parts = recordParts(entries);
      yield* records.append(parts);
      writer.directory.progress("copied", totalBytes(parts));
      end = endOf(entries.at(-1) as Entry);
    }
  });
  return { ...file, start, end };
}
