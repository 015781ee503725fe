/** `node:fs` over the simulated disk. */
import type { Guest, Host } from "../guest.ts";
import { type Binding, errno } from "../internals.ts";
import { attributeCalls } from "./attribute-calls.ts";
import { descriptorCalls } from "./descriptor-calls.ts";
import { directoryCalls, directoryHandleCalls } from "./directory-calls.ts";
import { attempt, Errno, fail, systemError } from "./errors.ts";
import { FileSystem } from "./file-system.ts";
import { fileJobs } from "./jobs.ts";
import { volumeOf } from "./prepare.ts";
import { recursiveCalls } from "./recursive-calls.ts";
import { Requests } from "./requests.ts";
import { unsyncedPhrase } from "./unsynced.ts";
import { fsEventBinding, statWatcherClass } from "./watchers.ts";

/** The files that name Unix sockets. */
export interface SocketFiles {
  /** @returns 0 or a libuv error number. */
  create(path: string, port: number): number;
  portOf(path: string): number | undefined;
  remove(path: string): void;
}

export interface GuestFiles {
  readonly fs: Binding;
  readonly fs_dir: Binding;
  fsEvents(): Binding;
  chdir(path: string): void;
  readonly socketFiles: SocketFiles;
}

/** Creates the system's files, the mounts, the working directory and the program's files. */
export function prepareDisk(host: Host): void {
  volumeOf(host);
}

/** Names what a power loss could undo now, or returns undefined if everything is durable. */
export function describeUnsynced(host: Host): string | undefined {
  return unsyncedPhrase(volumeOf(host));
}

/** The bindings for one start of a process. */
export function fileBindings(guest: Guest): GuestFiles {
  const files = new FileSystem(guest, volumeOf(guest.host));
  const context = { guest, files, requests: new Requests(guest, files) };
  const onDescriptors = descriptorCalls(context);
  return {
    fs: {
      ...onDescriptors,
      ...fileJobs(context, onDescriptors),
      ...attributeCalls(context),
      ...directoryCalls(context),
      ...recursiveCalls(context),
      FSReqCallback: class {},
      StatWatcher: statWatcherClass(guest, files),
    },
    fsEvents: () => fsEventBinding(guest, files),
    fs_dir: directoryHandleCalls(context),
    chdir(path: string): void {
      const found = attempt(() => {
        const location = files.lookUp(path);
        return location.inode.kind === "directory" ? location.path : fail("ENOTDIR");
      });
      if (found instanceof Errno)
        throw systemError(guest, found.code, { syscall: "chdir", path: guest.cwd, dest: path });
      guest.cwd = found;
    },
    socketFiles: socketFiles(guest, files),
  };
}

function socketFiles(guest: Guest, files: FileSystem): SocketFiles {
  const portOf = (path: string): number | undefined => {
    const inode = files.find(path);
    return inode?.kind === "socket" ? inode.port : undefined;
  };
  return {
    portOf,
    create(path: string, port: number): number {
      const result = attempt(() => (guest.alive ? files.makeSocket(path, port) : fail("EIO")));
      if (!(result instanceof Errno)) return 0;
      // libuv reports a missing directory as EACCES.
      return errno({ EEXIST: "EADDRINUSE", ENOENT: "EACCES" }[result.code] ?? result.code);
    },
    remove(path: string): void {
      if (guest.alive && portOf(path) !== undefined) attempt(() => files.unlink(path));
    },
  };
}
