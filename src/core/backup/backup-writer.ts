import { assert } from "../base/assert.ts";
import { type Task, wait, withoutWaiting } from "../base/task.ts";
import { utf8 } from "../base/utf8.ts";
import { DiskFault, type DiskFile } from "../io/disk.ts";
import { asFault } from "../io/faults.ts";
import {
  type BackupDestination,
  type BackupDirectory,
  BackupReader,
  backupFilePattern,
  type CatalogItem,
  filesName,
} from "./backup-reader.ts";
import { BackupFault, corruptBackup } from "./fault.ts";
import { KeptFiles, notePattern } from "./kept-files.ts";
import { encodeChecked, isManifestName, type Manifest, manifestName, ownManifestName } from "./manifest.ts";
import { type BackupFile, RecordWriter } from "./record-file.ts";

/** The generation that is being written. */
export interface BackupWriter<Item extends CatalogItem> {
  readonly directory: BackupDirectory;
  /** New items may refer to its files. */
  readonly previous: BackupReader<Item> | undefined;
  /** New items may also refer to the files of failed attempts. */
  readonly kept: Pick<KeptFiles, "all" | "add" | "discard">;
  /** The file is deleted unless an item refers to it or, if the backup fails, it was added to `kept`. */
  writeFile(kind: string, fill: (writer: RecordWriter) => Task<void>): Task<BackupFile>;
  add(item: Item): Task<void>;
}

type Fill<Item extends CatalogItem> = (writer: BackupWriter<Item>) => Task<Manifest["contents"]>;

/**
 * Writes the next generation of a backup. No file of the previous one is changed, or deleted before the new
 * manifest is durable, so a crash leaves one of the two complete.
 * @throws BackupFault wrong-backup, corrupt-backup, lock-lost.
 */
export function* writeBackup<Item extends CatalogItem>(
  directory: BackupDestination,
  source: Pick<Manifest, "cluster" | "startedAtMs">,
  fill: Fill<Item>,
): Task<Manifest> {
  const previous = yield* findPrevious<Item>(directory, source.cluster);
  const generation = (previous?.manifest.generation ?? 0) + 1;
  const kept = yield* KeptFiles.begin(directory, source.cluster, generation);
  yield* removeUnused(directory, previous, kept.names);
  let manifest: Manifest;
  try {
    manifest = { ...source, generation, ...(yield* writeFiles(directory, generation, previous, kept, fill)) };
  } catch (error) {
    yield* keepProgress(directory, previous, kept);
    throw error;
  }
  yield* commit(directory, manifest);
  // A reader may be using the previous generation. The next backup then deletes it.
  if (!(yield* directory.lease.hasReaders()))
    yield* removeUnused(directory, new BackupReader(directory, manifest), []);
  return manifest;
}

function* writeFiles<Item extends CatalogItem>(
  directory: BackupDestination,
  generation: number,
  previous: BackupReader<Item> | undefined,
  kept: KeptFiles,
  fill: Fill<Item>,
): Task<Pick<Manifest, "contents" | "catalog" | "bytes" | "copiedBytes">> {
  const { disk, path } = directory;
  const sizes = { bytes: 0, copiedBytes: 0 };
  const written = new Set<string>();
  const writeFile: BackupWriter<Item>["writeFile"] = function* (kind, fillFile) {
    const name = `${generation}-${kept.firstNumber + written.size}.${kind}`;
    written.add(name);
    const file = yield* wait<DiskFile>((done) => disk.open(`${path}/${filesName}/${name}`, "new", done));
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
        if (written.has(name)) sizes.copiedBytes += bytes;
      }
      return items.append([utf8(JSON.stringify(item))]);
    };
    contents = yield* fill({ directory, previous, kept, writeFile, add });
  });
  assert(contents !== undefined, "the catalog has been filled");
  yield* wait<void>((done) => disk.syncDirectory(`${path}/${filesName}`, done));
  return { contents, catalog, ...sizes };
}

/** @throws BackupFault lock-lost, which explains the failure. Other faults would only hide it. */
function* keepProgress(
  directory: BackupDestination,
  previous: BackupReader | undefined,
  kept: KeptFiles,
): Task<void> {
  try {
    yield* directory.lease.check();
    // On a full disk, this makes space for the note.
    yield* removeUnused(directory, previous, kept.names);
    yield* kept.flush();
  } catch (error) {
    if (asFault(error).code === "lock-lost") throw error;
  }
}

/**
 * Commits under a new name, because some mounts cannot replace a file, or not atomically. The manifest then replaces
 * `backup.json` where that is possible.
 */
function* commit({ disk, path, lease }: BackupDestination, manifest: Manifest): Task<void> {
  const bytes = encodeChecked(manifest);
  const sync = (): Task<void> => wait<void>((done) => disk.syncDirectory(path, done));
  const others = (yield* wait<readonly string[]>((done) => disk.list(path, done))).filter(
    (name) => isManifestName(name) && name !== manifestName,
  );
  const own = ownManifestName(lease.token);
  yield* lease.publish(own, bytes);
  yield* sync();
  try {
    yield* lease.publish(manifestName, bytes);
    yield* sync();
    others.push(own);
  } catch (error) {
    if (!(error instanceof DiskFault)) throw error;
  }
  for (const name of others) yield* lease.remove(name);
}

/** @returns the complete backup in the directory. */
function* findPrevious<Item extends CatalogItem>(
  directory: BackupDirectory,
  cluster: string,
): Task<BackupReader<Item> | undefined> {
  const { disk, path } = directory;
  const previous = yield* BackupReader.find<Item>(directory);
  // Otherwise a scheduled backup of a new, empty cluster would erase the backup that it is to be restored from.
  if (previous !== undefined && previous.manifest.cluster !== cluster)
    throw new BackupFault("wrong-backup", `${path} holds a backup of another cluster: use a new directory`);
  yield* wait<void>((done) => disk.makeDirectory(`${path}/${filesName}`, done));
  yield* refuseLostManifest(directory, previous?.manifest.generation ?? 0);
  // The process that renamed the manifest may have been killed before it synced the name.
  yield* wait<void>((done) => disk.syncDirectory(path, done));
  return previous;
}

/** An interrupted backup leaves files of the next generation. Later files belong to one that was complete. */
function* refuseLostManifest({ disk, path }: BackupDirectory, generation: number): Task<void> {
  const names = yield* wait<readonly string[]>((done) => disk.list(`${path}/${filesName}`, done));
  if (names.some((name) => backupFilePattern.test(name) && Number.parseInt(name, 10) > generation + 1))
    throw corruptBackup(`${path}/${manifestName}`, generation === 0 ? "is missing" : "is outdated");
}

function* removeUnused(
  { disk, path, lease }: BackupDestination,
  backup: BackupReader | undefined,
  kept: readonly string[],
): Task<void> {
  const names = yield* wait<readonly string[]>((done) => disk.list(`${path}/${filesName}`, done));
  const unused = new Set(names.filter((name) => backupFilePattern.test(name) || notePattern.test(name)));
  for (const name of kept) unused.delete(name);
  if (backup !== undefined) {
    unused.delete(backup.manifest.catalog.name);
    yield* backup.forEachItem(
      withoutWaiting(({ files }) => {
        for (const { name } of files) unused.delete(name);
      }),
    );
  }
  for (const name of unused) yield* lease.remove(`${filesName}/${name}`);
}
