import { assert } from "../base/assert.ts";
import { type Task, wait } from "../base/task.ts";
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
import { generationsOf, withoutExpired } from "./generations.ts";
import { KeptFiles } from "./kept-files.ts";
import {
  encodeChecked,
  isManifestName,
  type Manifest,
  manifestName,
  ownManifestName,
  type Retention,
} from "./manifest.ts";
import { type BackupFile, RecordWriter } from "./record-file.ts";
import { guardGenerations, listFiles, removeUnused } from "./unused-files.ts";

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

export interface BackupRequest extends Pick<Manifest, "cluster" | "startedAtMs"> {
  /** Changes the directory's retention. */
  readonly retention?: Retention | undefined;
}

/**
 * Writes the next generation of a backup, and deletes those that have expired. No file is changed, or deleted while a
 * durable manifest may refer to it, so a crash leaves every listed generation complete.
 * @throws BackupFault wrong-backup, corrupt-backup, lock-lost.
 */
export function* writeBackup<Item extends CatalogItem>(
  directory: BackupDestination,
  { cluster, startedAtMs, retention: changes }: BackupRequest,
  fill: Fill<Item>,
): Task<Manifest> {
  const found = yield* findPrevious(directory, cluster);
  const generation = (found?.generation ?? 0) + 1;
  const retention = { ...found?.retention, ...changes };
  const kept = yield* KeptFiles.begin(directory, cluster, generation);
  yield* removeUnused(directory, found, kept.names);
  const before = found && (yield* applyRetention(directory, { ...found, retention }, kept));
  let manifest: Manifest;
  try {
    const previous = before && new BackupReader<Item>(directory, before);
    const written = yield* writeFiles(directory, generation, previous, kept, fill);
    const earlier = before === undefined ? [] : generationsOf(before);
    manifest = withoutExpired({ cluster, startedAtMs, generation, ...written, retention, earlier });
  } catch (error) {
    yield* keepProgress(directory, before, kept);
    throw error;
  }
  yield* commit(directory, manifest);
  yield* removeUnused(directory, manifest, []);
  return manifest;
}

/** A retention that the user has shortened applies before anything is copied, so that it can free a full disk. */
function* applyRetention(directory: BackupDestination, manifest: Manifest, kept: KeptFiles): Task<Manifest> {
  const pruned = withoutExpired(manifest);
  if (generationsOf(pruned).length === generationsOf(manifest).length) return manifest;
  try {
    yield* commit(directory, pruned);
  } catch (error) {
    if (!(error instanceof DiskFault && error.code === "full")) throw error;
    // The files of failed attempts have taken the last space.
    yield* kept.discard(() => true);
    yield* commit(directory, pruned);
  }
  yield* removeUnused(directory, pruned, kept.names);
  return pruned;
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
  previous: Manifest | undefined,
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
function* commit(directory: BackupDestination, manifest: Manifest): Task<void> {
  const { disk, path, lease } = directory;
  if (generationsOf(manifest).length > 1) yield* guardGenerations(directory);
  const bytes = encodeChecked(manifest);
  const sync = (): Task<void> => wait<void>((done) => disk.syncDirectory(path, done));
  const others = (yield* wait<readonly string[]>((done) => disk.list(path, done))).filter(
    (name) => isManifestName(name) && name !== manifestName,
  );
  const own = ownManifestName(lease.newToken());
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

/** @returns the manifest of the directory, which is then durable. */
function* findPrevious(directory: BackupDestination, cluster: string): Task<Manifest | undefined> {
  const { disk, path } = directory;
  const previous = (yield* BackupReader.find(directory))?.manifest;
  // Otherwise a scheduled backup of a new, empty cluster would erase the backup that it is to be restored from.
  if (previous !== undefined && previous.cluster !== cluster)
    throw new BackupFault("wrong-backup", `${path} holds a backup of another cluster: use a new directory`);
  yield* wait<void>((done) => disk.makeDirectory(`${path}/${filesName}`, done));
  yield* refuseLostManifest(directory, previous?.generation ?? 0);
  // The process that renamed the manifest may have been killed before it synced the name.
  yield* wait<void>((done) => disk.syncDirectory(path, done));
  return previous;
}

/** An interrupted backup leaves files of the next generation. Later files belong to one that was complete. */
function* refuseLostManifest(directory: BackupDestination, generation: number): Task<void> {
  const names = yield* listFiles(directory);
  if (names.some((name) => backupFilePattern.test(name) && Number.parseInt(name, 10) > generation + 1))
    throw corruptBackup(`${directory.path}/${manifestName}`, generation === 0 ? "is missing" : "is outdated");
}
