import { type Task, wait } from "../../../base/task.ts";
import { kibibyte, mebibyte } from "../../../base/units.ts";
import type { Disk, DiskFile } from "../../../io/disk.ts";
import { unlessUnreadable } from "../store/entry-log.ts";

const chunkBytes = mebibyte;
const sectorBytes = 4 * kibibyte;
const readsMax = 3;

/** Opens a file for the duration of a task. */
export function* withFile<T>(disk: Disk, path: string, task: (file: DiskFile) => Task<T>): Task<T> {
  const file = yield* wait<DiskFile>((done) => disk.open(path, "existing", done));
  try {
    return yield* task(file);
  } finally {
    yield* wait<void>((done) => file.close(done));
  }
}

/** Reads a whole file. Sectors that the disk cannot read become zeros, which fail their checksums. */
export function readCorrupt(disk: Disk, path: string): Task<Uint8Array> {
  return withFile(disk, path, function* (file) {
    const bytes = new Uint8Array(yield* wait<number>((done) => file.size(done)));
    function* copy(from: number, length: number): Task<boolean> {
      const read = yield* unlessUnreadable(wait<Uint8Array>((done) => file.read(from, length, done)));
      if (read !== undefined) bytes.set(read, from);
      return read !== undefined;
    }
    for (let chunk = 0; chunk < bytes.length; chunk += chunkBytes) {
      if (yield* copy(chunk, chunkBytes)) continue;
      for (let at = chunk; at < Math.min(bytes.length, chunk + chunkBytes); at += sectorBytes)
        for (let n = 0; n < readsMax; n++) if (yield* copy(at, sectorBytes)) break;
    }
    return bytes;
  });
}
