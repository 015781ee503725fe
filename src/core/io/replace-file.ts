import { type Task, wait } from "../base/task.ts";
import { type Disk, DiskFault, type DiskFile, isFull } from "./disk.ts";

/** Creates a file, in place of any that an interrupted attempt left under that name. */
export function* createEmpty(disk: Disk, directory: string, name: string): Task<DiskFile> {
  const path = `${directory}/${name}`;
  const names = yield* wait<readonly string[]>((done) => disk.list(directory, done));
  if (names.includes(name)) yield* wait<void>((done) => disk.remove(path, done));
  return yield* wait<DiskFile>((done) => disk.open(path, "new", done));
}

interface ReplaceOptions {
  readonly temporary?: string;
  /** Closes the old file, if the caller has it open: Windows cannot replace an open file. */
  readonly beforeRename?: Task<void>;
}

/**
 * Replaces a file atomically and durably: a crash leaves either the old or the new content.
 * @throws DiskFault, whose code is "full" only if the old content is still in place.
 */
export function* replaceFile(
  disk: Disk,
  directory: string,
  name: string,
  bytes: Uint8Array,
  { temporary = `${name}.new`, beforeRename }: ReplaceOptions = {},
): Task<void> {
  const file = yield* createEmpty(disk, directory, temporary);
  try {
    yield* wait<void>((done) => file.write(0, [bytes], done));
    yield* wait<void>((done) => file.sync(done));
  } catch (error) {
    // Do not leak the descriptor: on a full disk the caller retries repeatedly.
    file.close(() => undefined);
    throw error;
  }
  yield* wait<void>((done) => file.close(done));
  if (beforeRename !== undefined) yield* beforeRename;
  yield* wait<void>((done) => disk.rename(`${directory}/${temporary}`, `${directory}/${name}`, done));
  try {
    yield* wait<void>((done) => disk.syncDirectory(directory, done));
  } catch (error) {
    throw isFull(error) ? new DiskFault("io", `${error.message}, after replacing ${name}`, error) : error;
  }
}
