import { attempt, Errno } from "../../files/errors.ts";
import { locate } from "../../files/paths.ts";
import { volumeOf } from "../../files/prepare.ts";
import { sizeOf } from "../../files/volume.ts";
import type { Host } from "../../guest.ts";
import { openFlags } from "./c-api.ts";
import type { System } from "./system.ts";

interface Copy {
  readonly ino: number;
  size: number;
  /** Zero beyond `size`. */
  bytes: Uint8Array;
}

function readFile(host: Host, path: string): Uint8Array | undefined {
  const file = attempt(() => locate(volumeOf(host), "/", path, true).inode);
  if (file instanceof Errno || file?.kind !== "file") return undefined;
  return new Uint8Array((file.original ?? file.node).read(0, sizeOf(file)));
}

/** A private copy of a host's disk, on which SQLite can recover a database without affecting the run. */
export function snapshotSystem(host: Host, nowMs: number): System {
  const copies = new Map<string, Copy | undefined>();
  let inodes = 0;
  const store = (path: string, bytes: Uint8Array | undefined): Copy | undefined =>
    copies.set(path, bytes && { ino: ++inodes, size: bytes.length, bytes }).get(path);
  const find = (path: string): Copy | undefined =>
    copies.has(path) ? copies.get(path) : store(path, readFile(host, path));
  return {
    resolve: (path) => path,
    stat: find,
    open(path, flags) {
      const copy = find(path) ?? store(path, flags & openFlags.create ? new Uint8Array() : undefined);
      if (copy === undefined) throw new Errno("ENOENT");
      const resize = (size: number): void => {
        if (size > copy.bytes.length) copy.bytes = Buffer.concat([copy.bytes], 2 * size);
        copy.bytes.fill(0, size, copy.size);
        copy.size = size;
      };
      return {
        stat: () => copy,
        read(into, offset) {
          const part = copy.bytes.subarray(offset, Math.min(copy.size, offset + into.length));
          into.set(part);
          return part.length;
        },
        write(bytes, offset) {
          resize(Math.max(copy.size, offset + bytes.length));
          copy.bytes.set(bytes, offset);
        },
        truncate: resize,
        sync: () => undefined,
        close: () => undefined,
      };
    },
    unlink: (path) => void store(path, undefined),
    syncParent: () => undefined,
    nowMs: () => nowMs,
    sleep: () => undefined,
    fillRandom: (bytes) => void bytes.fill(nowMs),
  };
}
