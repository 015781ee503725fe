import { assert } from "../base/assert.ts";
import { type Task, wait, withoutWaiting } from "../base/task.ts";
import { utf8 } from "../base/utf8.ts";
import type { DiskFile } from "../io/disk.ts";
import { replaceFile } from "../io/replace-file.ts";
import { removeFile } from "../ledger/bookie/small-file.ts";
import {
  type BackupDirectory,
  BackupReader,
  backupFilePattern,
  type CatalogItem,
  filesName,
} from "./backup-reader.ts";
import { BackupFault, corruptBackup } from "./fault.ts";
import { encodeManifest, type Manifest, manifestName } from "./manifest.ts";
import { type BackupFile, RecordWriter } from "./record-file.ts";

/** The generation that is being written. */
export interface BackupWriter<Item extends CatalogItem> {
  readonly directory: BackupDirectory;
  /** New items may refer to its files. */
  readonly previous: BackupReader<Item> | undefined;
  /** The file is kept only if an item refers to it. */
  writeFile(kind: string, fill: (writer: RecordWriter) => Task<void>): Task<BackupFile>;
  add(item: Item): Task<void>;
}

/**
 * Writes the next generation of a backup. No file of the previous one is changed, or deleted before the new
 * manifest is durable, so a crash leaves one of the two complete. The caller holds the directory's lock.
 * @throws BackupFault wrong-backup, corrupt-backup.
 */
export function* writeBackup<Item extends CatalogItem>(
  directory: BackupDirectory,
  source: Pick<Manifest, "cluster" | "startedAtMs">,
  fill: (writer: BackupWriter<Item>) => Task<Manifest["contents"]>,
): Task<Manifest> {
  const { disk, path } = directory;
  const files = `${path}/${filesName}`;
  const previous = yield* prepare<Item>(directory, source.cluster);
  const generation = (previous?.manifest.generation ?? 0) + 1;
  const sizes = { bytes: 0, copiedBytes: 0 };
  let fileCount = 0;
  const writeFile: BackupWriter<Item>["writeFile"] = function* (kind, fillFile) {
    const name = `${generation}-${fileCount++}.${kind}`;
    const file = yield* wait<DiskFile>((done) => disk.open(`${files}/${name}`, "new", done));
    try {
      const writer = new RecordWriter(file, name);
      yield* fillFile(writer);
      return yield* writer.finish();
    } finally {
      yield* wait<void>((done) => file.close(done));
    }
  };
  let contents: Manifest["contents"] | undefined;
  const catalog = yield* writeFile("catalog", function* (items) {
    const add = (item: Item): Task<void> => {
      for (const { name, bytes } of item.files) {
        sizes.bytes += bytes;
        if (name.startsWith(`${generation}-`)) sizes.copiedBytes += bytes;
      }
      return items.append([utf8(JSON.stringify(item))]);
    };
    try {
      contents = yield* fill({ directory, previous, writeFile, add });
    } catch (error) {
      yield* removeUnused(directory, previous);
      throw error;
    }
  });
  assert(contents !== undefined, "the catalog has been filled");
  const manifest = { ...source, generation, contents, catalog, ...sizes };
  yield* wait<void>((done) => disk.syncDirectory(files, done));
  yield* replaceFile(disk, path, manifestName, encodeManifest(manifest));
  yield* removeUnused(directory, new BackupReader(directory, manifest));
  return manifest;
}

/** Deletes what an interrupted backup has left. @returns the complete backup in the directory. */
function* prepare<Item extends CatalogItem>(
  directory: BackupDirectory,
  cluster: string,
): Task<BackupReader<Item> | undefined> {
  const { disk, path } = directory;
  const previous = yield* BackupReader.find<Item>(directory);
  // Otherwise a scheduled backup of a new, empty cluster would erase the backup that it is to be restored from.
  if (previous !== undefined && previous.manifest.cluster !== cluster)
    throw new BackupFault("wrong-backup", `${path} holds a backup of another cluster: use a new directory`);
  yield* wait<void>((done) => disk.makeDirectory(`${path}/${filesName}`, done));
  if (previous === undefined) yield* refuseLostManifest(directory);
  // The process that renamed the manifest may have been killed before it synced the name.
  yield* wait<void>((done) => disk.syncDirectory(path, done));
  yield* removeUnused(directory, previous);
  return previous;
}

/** Only a first backup can be interrupted before there is a manifest. Later files belong to one that was complete. */
function* refuseLostManifest({ disk, path }: BackupDirectory): Task<void> {
  const names = yield* wait<readonly string[]>((done) => disk.list(`${path}/${filesName}`, done));
  if (names.some((name) => backupFilePattern.test(name) && !name.startsWith("1-")))
    throw corruptBackup(`${path}/${manifestName}`, "is missing");
}

function* removeUnused({ disk, path }: BackupDirectory, kept: BackupReader | undefined): Task<void> {
  const names = yield* wait<readonly string[]>((done) => disk.list(`${path}/${filesName}`, done));
  const unused = new Set(names.filter((name) => backupFilePattern.test(name)));
  if (kept !== undefined) {
    unused.delete(kept.manifest.catalog.name);
    yield* kept.forEachItem(
      withoutWaiting(({ files }) => {
        for (const { name } of files) unused.delete(name);
      }),
    );
  }
  for (const name of unused) yield* removeFile(disk, `${path}/${filesName}/${name}`);
}
