/** The file operations of SQLite, on the disk of a simulated process. */
import { posix } from "node:path";
import { openFlags } from "./c-api.ts";
import type { System, SystemFile } from "./system.ts";

/**
 * @param fs the `node:fs` of that process.
 * @param opened called with the path of each database that is opened.
 */
export function fileSystem(
  fs: typeof import("node:fs"),
  opened: (path: string) => void,
): Omit<System, "nowMs" | "sleep" | "fillRandom"> {
  function open(path: string, flags: number): SystemFile {
    const { O_RDWR, O_CREAT, O_EXCL } = fs.constants;
    const { readWrite, create, exclusive } = openFlags;
    const fd = fs.openSync(
      path,
      (flags & readWrite && O_RDWR) | (flags & create && O_CREAT) | (flags & exclusive && O_EXCL),
      0o644,
    );
    if (flags & openFlags.database) opened(path);
    return {
      stat: () => fs.fstatSync(fd),
      read: (into, offset) => fs.readSync(fd, into, 0, into.length, offset),
      write(bytes, offset) {
        for (let done = 0; done < bytes.length;)
          done += fs.writeSync(fd, bytes, done, bytes.length - done, offset + done);
      },
      truncate: (length) => fs.ftruncateSync(fd, length),
      sync: () => fs.fsyncSync(fd),
      close: () => fs.closeSync(fd),
    };
  }

  return {
    resolve: (path) =>
      fs.existsSync(path)
        ? fs.realpathSync(path)
        : posix.join(fs.realpathSync(posix.dirname(path)), posix.basename(path)),
    stat: (path) => fs.statSync(path, { throwIfNoEntry: false }),
    open,
    unlink: (path) => fs.unlinkSync(path),
    syncParent(path) {
      const directory = open(posix.dirname(path), openFlags.readOnly);
      try {
        directory.sync();
      } finally {
        directory.close();
      }
    },
  };
}
