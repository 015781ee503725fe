import fs from "node:fs";
import path from "node:path";
import {
  type BackupReader,
  type CatalogItem,
  isIntact,
  totalBytes,
} from "../../../core/backup/backup-reader.ts";
import type { BackupWriter } from "../../../core/backup/backup-writer.ts";
import type { BackupFile } from "../../../core/backup/record-file.ts";
import { LogError } from "../../../core/base/errors.ts";
import { type Task, wait } from "../../../core/base/task.ts";
import { mebibyte } from "../../../core/base/units.ts";
import type { DiskFile } from "../../../core/io/disk.ts";
import { createEmpty } from "../../../core/io/replace-file.ts";
import { FileDisk } from "../../platform/ports/disk.ts";
import { OverlayDisk } from "../../platform/ports/overlay-disk.ts";
import { Turns } from "../../platform/process/turn.ts";
import type { LogLocation } from "../../runtime/data-directory/find-log.ts";
import { legacyDirectory, readManifest } from "../../servers/broker/import/apache-manifest.ts";
import { dledgerDirectory } from "../../servers/broker/import/commit-log-files.ts";

/** A file that a broker has imported from a RocketMQ master, and still needs beside its log. */
export interface ImportedFileCopy extends BackupFile {
  /** Relative to the data directory. */
  readonly path: readonly string[];
}

export interface FileSource extends Pick<ImportedFileCopy, "path"> {
  readonly file: string;
  readonly isImmutable: boolean;
}

export const isImportedFile = (file: BackupFile): file is ImportedFileCopy => "path" in file;

/** @param commitLog the broker's `storePathCommitLog`. @throws LogError bad-configuration if a file is missing. */
export async function findImportedFiles(
  { root }: LogLocation,
  commitLog: string | undefined,
): Promise<readonly FileSource[]> {
  const [data, old] = [path.dirname(root), path.join(root, legacyDirectory)];
  const manifest = await readManifest(old);
  if (manifest === undefined) return [];
  const inData = (file: string): readonly string[] => path.relative(data, file).split(path.sep);
  const dledger = (await dledgerDirectory(data)) ?? data;
  const messages = manifest.files
    .filter(({ start }) => start >= manifest.keptFrom)
    .map(({ start, isDledger }) => {
      const name = String(start).padStart(20, "0");
      const usual = path.join(isDledger ? dledger : path.join(data, "commitlog"), name);
      const file = isDledger || commitLog === undefined ? usual : path.join(commitLog, name);
      if (fs.existsSync(file)) return { file, path: inData(usual), isImmutable: true };
      throw new LogError(
        "bad-configuration",
        `the imported file ${file} is missing: if the broker has storePathCommitLog, pass it as --commit-log`,
      );
    });
  const state = fs
    .readdirSync(old)
    .filter((name) => !name.endsWith(".new"))
    .map((name) => path.join(old, name));
  return [...state.map((file) => ({ file, path: inData(file), isImmutable: false })), ...messages];
}

/** @param earlier the files of the previous backup, and of failed attempts. */
export function* copyImportedFile<Item extends CatalogItem>(
  source: FileSource,
  earlier: readonly BackupFile[],
  writer: BackupWriter<Item>,
): Task<ImportedFileCopy> {
  for (const known of source.isImmutable ? earlier.filter(isImportedFile) : [])
    if (known.path.join("/") === source.path.join("/") && (yield* isIntact(writer.directory, known)))
      return known;
  const disk = new OverlayDisk(path.dirname(source.file));
  const input = yield* wait<DiskFile>((done) => disk.open(path.basename(source.file), "existing", done));
  try {
    const copy = yield* writer.writeFile("imported", function* (records) {
      for (let at = 0; ; at += mebibyte) {
        const chunk = yield* wait<Uint8Array>((done) => input.read(at, mebibyte, done));
        if (chunk.length === 0) return;
        yield* records.append([chunk]);
        writer.directory.progress("copied", chunk.length);
      }
    });
    const file = { ...copy, path: source.path };
    if (source.isImmutable) yield* writer.kept.add({ key: "imported", file });
    return file;
  } finally {
    yield* wait<void>((done) => input.close(done));
  }
}

export function* restoreImportedFile(backup: BackupReader, copy: ImportedFileCopy, data: string): Task<void> {
  const disk = new FileDisk(data, new Turns());
  const directory = copy.path.slice(0, -1).join("/");
  yield* wait<void>((done) => disk.makeDirectory(directory, done));
  const output = yield* createEmpty(disk, directory, copy.path.at(-1) ?? "");
  try {
    let at = 0;
    yield* backup.read(copy, function* (chunks) {
      yield* wait<void>((done) => output.write(at, chunks, done));
      at += totalBytes(chunks);
      backup.directory.progress("copied", totalBytes(chunks));
    });
    yield* wait<void>((done) => output.sync(done));
  } finally {
    yield* wait<void>((done) => output.close(done));
  }
  yield* wait<void>((done) => disk.syncDirectory(directory, done));
}
