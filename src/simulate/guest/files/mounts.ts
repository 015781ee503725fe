/** The only access to the real file system. It reads, and only through paths under the mounts. */
import * as fs from "node:fs";
import { posix } from "node:path";
import { nativePath, posixPath } from "../../../prod/platform/process/platform.ts";
import { orUndefined } from "../or-undefined.ts";

export type RealEntry =
  | { readonly kind: "directory" }
  | { readonly kind: "file"; readonly size: number; readonly isExecutable: boolean }
  | { readonly kind: "symlink"; readonly target: string };

export function isWithin(path: string, directory: string): boolean {
  return path === directory || path.startsWith(directory.endsWith("/") ? directory : `${directory}/`);
}

/**
 * Describes a path under a mount. A symbolic link that leaves the mounts appears as the file or directory that
 * it refers to, because its target does not exist on the simulated disk.
 * @returns undefined if the path is missing, is inaccessible, or is a device, socket or pipe.
 */
export function realEntry(path: string, mounts: readonly string[]): RealEntry | undefined {
  let stats = orUndefined(() => fs.lstatSync(nativePath(path), { throwIfNoEntry: false }));
  if (stats?.isSymbolicLink()) {
    const target = posixPath(fs.readlinkSync(nativePath(path)));
    const resolved = posix.resolve(posix.dirname(path), target);
    stats = orUndefined(() => fs.statSync(nativePath(path)));
    const staysInside =
      mounts.some((mount) => isWithin(resolved, mount)) &&
      orUndefined(
        () => fs.realpathSync.native(nativePath(resolved)) === fs.realpathSync.native(nativePath(path)),
      );
    if (stats === undefined || staysInside) return { kind: "symlink", target };
  }
  if (stats?.isDirectory()) return { kind: "directory" };
  if (stats?.isFile()) return { kind: "file", size: stats.size, isExecutable: (stats.mode & 0o100) !== 0 };
  return undefined;
}

export function realNames(directory: string): string[] {
  return orUndefined(() => fs.readdirSync(nativePath(directory)).sort()) ?? [];
}

/** Reads without `Buffer`'s pool, which guests share. @returns undefined if the file cannot be read. */
export function realBytes(path: string, offset: number, length: number): Uint8Array | undefined {
  return orUndefined(() => {
    const bytes = new Uint8Array(length);
    const fd = fs.openSync(nativePath(path), "r");
    try {
      return bytes.subarray(0, fs.readSync(fd, bytes, 0, length, offset));
    } finally {
      fs.closeSync(fd);
    }
  });
}
