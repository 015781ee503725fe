import { getU32, putU32 } from "../base/bytes.ts";
import { crc32c } from "../base/crc32c.ts";
import { type Task, wait } from "../base/task.ts";
import { type Disk, type DiskFile, isMissing } from "./disk.ts";

/** Writes a checksum of the preceding bytes into the last four. */
export function sealed(bytes: Uint8Array): Uint8Array {
  putU32(bytes, bytes.length - 4, crc32c(bytes, 0, bytes.length - 4));
  return bytes;
}

export function isSealed(bytes: Uint8Array): boolean {
  return bytes.length > 4 && getU32(bytes, bytes.length - 4) === crc32c(bytes, 0, bytes.length - 4);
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
  try {
    const size = yield* wait<number>((done) => file.size(done));
    return yield* wait<Uint8Array>((done) => file.read(0, size, done));
  } finally {
    yield* wait<void>((done) => file.close(done));
  }
}
