/** The functions of Node's `fs` and `fs_dir` bindings that read and change directories. */
import { constants } from "../constants.ts";
import type { Binding } from "../internals.ts";
import type { Context } from "./descriptor-calls.ts";
import { fail } from "./errors.ts";
import type { Call, Request } from "./requests.ts";
import { checkInteger, direntType, type Encoding, encoded, type PathArgument, pathText } from "./values.ts";

export function directoryCalls({ guest, files, requests }: Context): Binding {
  const onPath = (
    syscall: string,
    work: Call["work"],
    name: PathArgument,
    request: Request,
    run: (path: string) => unknown,
  ): unknown => {
    const path = pathText(name);
    return requests.perform(request, () => ({ syscall, path, work, run: () => run(path) }));
  };
  const onPaths = (
    syscall: string,
    from: PathArgument,
    to: PathArgument,
    request: Request,
    run: (path: string, dest: string) => void,
  ): unknown => {
    const [path, dest] = [pathText(from), pathText(to)];
    return requests.perform(request, () => ({
      syscall,
      path,
      dest,
      work: "write",
      run: () => run(path, dest),
    }));
  };

  return {
    mkdir: (name: PathArgument, mode: number, isRecursive: boolean, request: Request) =>
      onPath("mkdir", "write", name, request, (path) =>
        isRecursive ? files.mkdirRecursive(path, mode) : files.mkdir(path, mode),
      ),
    mkdtemp: (prefix: PathArgument, encoding: Encoding, request: Request) =>
      onPath("mkdtemp", "write", `${pathText(prefix)}XXXXXX`, request, () => {
        const path = files.temporaryPath(pathText(prefix));
        files.mkdir(path, 0o700);
        return encoded(guest, path, encoding);
      }),
    rmdir: (name: PathArgument, request: Request) =>
      onPath("rmdir", "write", name, request, (path) => files.rmdir(path)),
    unlink: (name: PathArgument, request: Request) =>
      onPath("unlink", "write", name, request, (path) => files.unlink(path)),
    rename: (from: PathArgument, to: PathArgument, request: Request) =>
      onPaths("rename", from, to, request, (path, dest) => files.rename(path, dest)),
    link: (from: PathArgument, to: PathArgument, request: Request) =>
      onPaths("link", from, to, request, (path, dest) => files.link(path, dest)),
    symlink: (target: PathArgument, to: PathArgument, _type: number, request: Request) =>
      onPaths("symlink", target, to, request, (path, dest) => files.symlink(path, dest)),
    copyFile: (from: PathArgument, to: PathArgument, mode: unknown, request: Request) => {
      const isExclusive = (checkInteger(guest, mode ?? 0, "mode", 7) & constants.COPYFILE_EXCL) !== 0;
      return onPaths("copyfile", from, to, request, (path, dest) => files.copyFile(path, dest, isExclusive));
    },
    readlink: (name: PathArgument, encoding: Encoding, request: Request) =>
      onPath("readlink", "read", name, request, (path) => {
        const { inode } = files.lookUp(path, false);
        return inode.kind === "symlink" ? encoded(guest, inode.target, encoding) : fail("EINVAL");
      }),
    realpath: (name: PathArgument, encoding: Encoding, request: Request) =>
      onPath("realpath", "read", name, request, (path) => encoded(guest, files.lookUp(path).path, encoding)),
    readdir: (name: PathArgument, encoding: Encoding, withTypes: boolean, request: Request) =>
      onPath("scandir", "read", name, request, (path) => {
        const { Array: GuestArray } = guest.realm;
        const entries = files.list(path);
        const names = GuestArray.from(entries, ([entry]) => encoded(guest, entry, encoding));
        return withTypes
          ? GuestArray.of<unknown>(
              names,
              GuestArray.from(entries, ([, inode]) => direntType(inode)),
            )
          : names;
      }),
    readdirRecursive: (name: PathArgument, encoding: Encoding, withTypes: boolean, request: Request) =>
      onPath("scandir", "read", name, request, (root) => {
        const names = new guest.realm.Array<unknown>();
        const types: number[] = [];
        const counts: number[] = [];
        const directories = [""];
        for (const directory of directories) {
          const entries = files.list(directory === "" ? root : `${root}/${directory}`);
          counts.push(entries.length);
          for (const [entry, inode] of entries) {
            const relative = directory === "" ? entry : `${directory}/${entry}`;
            names.push(encoded(guest, withTypes ? entry : relative, encoding));
            types.push(direntType(inode));
            if (files.find(`${root}/${relative}`)?.kind === "directory") directories.push(relative);
          }
        }
        return withTypes
          ? [names, types, counts, directories.map((path) => encoded(guest, path, encoding))]
          : names;
      }),
  };
}

/** A directory handle returns the entries that existed when it was opened. */
export function directoryHandleCalls({ guest, files, requests }: Context): Binding {
  const handle = (path: string): object => {
    const entries = files.list(path);
    let position = 0;
    const next = (encoding: Encoding, count: number): unknown[] | null => {
      const batch = entries.slice(position, position + count);
      position += batch.length;
      if (batch.length === 0) return null;
      return guest.realm.Array.from(
        batch.flatMap(([name, inode]) => [encoded(guest, name, encoding), direntType(inode)]),
      );
    };
    return {
      read: (encoding: Encoding, count: number, request: Request) =>
        requests.perform(request, () => ({
          syscall: "readdir",
          work: undefined,
          run: () => next(encoding, count),
        })),
      close: (request: Request) =>
        requests.perform(request, () => ({ syscall: "closedir", work: undefined, run: () => undefined })),
    };
  };
  const opendir = (name: PathArgument, _encoding?: Encoding, request?: Request): unknown => {
    const path = pathText(name);
    return requests.perform(request, () => ({
      syscall: "opendir",
      path,
      work: "read",
      run: () => handle(path),
    }));
  };
  return { opendir, opendirSync: opendir };
}
