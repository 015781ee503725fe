import { type Task, wait, withoutWaiting } from "../base/task.ts";
import { type BackupDestination, BackupReader, backupFilePattern, filesName } from "./backup-reader.ts";
import { BackupFault } from "./fault.ts";
import { generationsOf } from "./generations.ts";
import { notePattern } from "./kept-files.ts";
import type { Manifest } from "./manifest.ts";

/**
 * An empty file. Earlier versions keep only one generation, and would delete the others. They take this name for
 * that of a generation whose manifest is lost, and refuse to write to the directory. They can still read it.
 */
const guardName = "9999999999-0.catalog";

/** Call it before a manifest lists several generations. */
export function* guardGenerations({ disk, path, lease }: BackupDestination): Task<void> {
  const files = `${path}/${filesName}`;
  if ((yield* wait<readonly string[]>((done) => disk.list(files, done))).includes(guardName)) return;
  yield* lease.publish(`${filesName}/${guardName}`, new Uint8Array(0));
  for (const one of [path, files]) yield* wait<void>((done) => disk.syncDirectory(one, done));
}

/** The files of all generations and attempts. */
export function* listFiles({ disk, path }: BackupDestination): Task<readonly string[]> {
  const names = yield* wait<readonly string[]>((done) => disk.list(`${path}/${filesName}`, done));
  return names.filter(
    (name) => name !== guardName && (backupFilePattern.test(name) || notePattern.test(name)),
  );
}

/**
 * Deletes the files that no generation refers to. A backup reuses only the files of the newest generation and of
 * failed attempts, so no successor can need them.
 * @param manifest it is durable.
 * @param kept the files of failed attempts.
 */
export function* removeUnused(
  directory: BackupDestination,
  manifest: Manifest | undefined,
  kept: readonly string[],
): Task<void> {
  // A reader may be using an expired generation. The next backup then deletes it.
  if (yield* directory.lease.hasReaders()) return;
  const unused = new Set(yield* listFiles(directory));
  for (const name of kept) unused.delete(name);
  const generations = manifest === undefined ? [] : generationsOf(manifest);
  for (const { catalog } of generations) unused.delete(catalog.name);
  for (const generation of generations.toReversed()) {
    if (unused.size === 0) return;
    try {
      yield* new BackupReader(directory, generation).forEachItem(
        withoutWaiting(({ files }) => {
          for (const { name } of files) unused.delete(name);
        }),
      );
    } catch (error) {
      if (!(error instanceof BackupFault) || generation === generations.at(-1)) throw error;
      // A corrupt catalog must not stop all later backups. Until it expires, it may refer to any file that is as old.
      for (const name of unused) if (Number.parseInt(name, 10) <= generation.generation) unused.delete(name);
    }
  }
  for (const name of unused) yield* directory.lease.remove(`${filesName}/${name}`);
}
