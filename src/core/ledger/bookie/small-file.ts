import { getU32, putU32 } from "../../base/bytes.ts";
import { crc32c } from "../../base/crc32c.ts";
import { type Task, wait } from "../../base/task.ts";
import { type Disk, DiskFault, type DiskFile } from "../../io/disk.ts";

export function isMissing(error: unknown): boolean {
  return error instanceof DiskFault && error.code === "missing";
}

/** Writes a checksum of the preceding bytes into the last four. */
export function sealed(bytes: Uint8Array): Uint8Array {
  putU32(bytes, bytes.length - 4, crc32c(bytes, 0, bytes.length - 4));
  return bytes;
}

export function isSealed(bytes: Uint8Array): boolean {
  return bytes.length > 4 && getU32(bytes, bytes.length - 4) === crc32c(bytes, 0, bytes.length - 4);
}

/** Replaces a file atomically: a crash leaves either the old or the new content. */
export function* replaceFile(disk: Disk, directory: string, name: string, bytes: Uint8Array): Task<void> {
  const temporary = `${directory}/${name}.new`;
  yield* removeFile(disk, temporary);
  const file = yield* wait<DiskFile>((done) => disk.open(temporary, "new", done));
  try {
    yield* wait<void>((done) => file.write(0, [bytes], done));
    yield* wait<void>((done) => file.sync(done));
  } catch (error) {
    // Callers retry on a full disk, so the descriptor must not leak.
    yield* wait<void>((done) => file.close(() => done(undefined, undefined)));
    throw error;
  }
  yield* wait<void>((done) => file.close(done));
  yield* wait<void>((done) => disk.rename(temporary, `${directory}/${name}`, done));
  yield* wait<void>((done) => disk.syncDirectory(directory, done));
}

/** Ignores a missing file. */
export function* removeFile(disk: Disk, path: string): Task<void> {
  try {
    yield* wait<void>((done) => disk.remove(path, done));
  } catch (error) {
    if (!isMissing(error)) throw error;
  }
}

/** @returns undefined when there is no such file. */
export function* readWholeFile(disk: Disk, path: string): Task<Uint8Array | undefined> {
  let file: DiskFile;
  try {
    file = yield* wait<DiskFile>((done) => disk.open(path, "existing", done));
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw error;
  }
  const size = yield* wait<number>((done) => file.size(done));
  const bytes = yield* wait<Uint8Array>((done) => file.read(0, size, done));
  yield* wait<void>((done) => file.close(done));
  return bytes;
}
