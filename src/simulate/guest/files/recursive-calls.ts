/**
 * The parts of `fs.rmSync` and `fs.cpSync` that Node.js implements natively. They are built from single calls, so a
 * crash or an error can interrupt them.
 */
import type * as NodeFs from "node:fs";
import { posix } from "node:path";
import type { Binding } from "../internals.ts";
import type { Context } from "./descriptor-calls.ts";
import { isWithin } from "./mounts.ts";
import { type PathArgument, pathText } from "./values.ts";

export function recursiveCalls({ guest, files, requests }: Context): Binding {
  const fs = (): typeof NodeFs => guest.builtin("fs");
  const reject = (code: string, message: string): never => {
    throw Object.assign(new guest.realm.Error(message), { code });
  };

  const remove = (path: string): void => {
    const inode = files.find(path, false);
    if (inode === undefined) return;
    const isDirectory = inode.kind === "directory";
    if (isDirectory) for (const [name] of files.list(path)) remove(`${path}/${name}`);
    requests.now(() => ({
      syscall: "rm",
      path,
      work: "write",
      tolerates: ["ENOENT"],
      run: () => (isDirectory ? files.rmdir(path) : files.unlink(path)),
    }));
  };

  return {
    rmSync: (path: PathArgument) => remove(pathText(path)),

    cpSyncCheckPaths(from: PathArgument, to: PathArgument, dereference: boolean, isRecursive: boolean): void {
      const [src, dest] = [pathText(from), pathText(to)];
      const isDirectory = (dereference ? fs().statSync(src) : fs().lstatSync(src)).isDirectory();
      const source = files.find(src, dereference);
      const target = files.find(dest, dereference);
      if (source === target) reject("ERR_FS_CP_EINVAL", `src and dest cannot be the same ${dest}`);
      if (isDirectory && target !== undefined && target.kind !== "directory")
        reject("ERR_FS_CP_DIR_TO_NON_DIR", `Cannot overwrite non-directory ${src} with directory ${dest}`);
      if (!isDirectory && target?.kind === "directory")
        reject("ERR_FS_CP_NON_DIR_TO_DIR", `Cannot overwrite directory ${dest} with non-directory ${src}`);
      if (isDirectory && isWithin(posix.resolve(guest.cwd, dest), posix.resolve(guest.cwd, src)))
        reject("ERR_FS_CP_EINVAL", `Cannot copy ${src}/ to a subdirectory of self ${dest}`);
      if (isDirectory && !isRecursive)
        reject("ERR_FS_EISDIR", `Recursive option not enabled, cannot copy a directory: ${src}/`);
      if (source?.kind === "socket") reject("ERR_FS_CP_SOCKET", `Cannot copy a socket file: ${dest}`);
      if (files.find(posix.dirname(dest)) === undefined)
        fs().mkdirSync(posix.dirname(dest), { recursive: true });
    },

    cpSyncOverrideFile(src: string, dest: string, mode: number, preserveTimestamps: boolean): void {
      fs().unlinkSync(dest);
      fs().copyFileSync(src, dest, mode);
      if (!preserveTimestamps) return;
      const { atime, mtime } = fs().statSync(src);
      fs().utimesSync(dest, atime, mtime);
    },

    cpSyncCopyDir(src: string, dest: string, ...flags: boolean[]): void {
      const [force, dereference, errorOnExist, verbatimSymlinks, preserveTimestamps] = flags;
      const options = { force, dereference, errorOnExist, verbatimSymlinks, preserveTimestamps };
      // With a filter, Node.js walks the directory in JavaScript.
      fs().cpSync(src, dest, { ...options, recursive: true, filter: () => true } as NodeFs.CopySyncOptions);
    },
  };
}
