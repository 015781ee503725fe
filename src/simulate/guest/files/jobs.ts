/**
 * Node.js 26 runs a whole `readFile`, `writeFile` or `cp` as one job of the thread pool. Here each is built from
 * single calls, so a crash or an error can interrupt it.
 */
import type * as NodeFs from "node:fs";
import { type Binding, nodeSources } from "../internals.ts";
import type { Context } from "./descriptor-calls.ts";
import { systemError } from "./errors.ts";
import { bytesOf, type PathArgument } from "./values.ts";
import { sizeOf } from "./volume.ts";

type Done = (error: Error | null, ...results: unknown[]) => void;

/** At first the job read any kind of file itself, and its error named the path. Only Node's source shows which. */
const readsDirectories = !nodeSources["fs"]?.includes("non-regular files");

/** The class of a job whose constructor takes `args`. */
function jobClass<Args extends unknown[]>(start: (done: Done, ...args: Args) => void): unknown {
  return class {
    ondone: Done | undefined;
    readonly run: () => void;

    constructor(...args: Args) {
      this.run = () => void start((...outcome) => this.ondone?.(...outcome), ...args);
    }
  };
}

/** @param calls the binding's functions on descriptors. A program may have replaced those of `node:fs`. */
export function fileJobs({ guest, files }: Context, calls: Binding): Binding {
  const call = (name: string, args: unknown[], oncomplete: (error: Error | null, value: number) => void) =>
    Reflect.apply(calls[name] as () => void, calls, [...args, { oncomplete }]);

  const writeAndClose = (fd: number, bytes: Uint8Array, done: Done): void => {
    if (bytes.length === 0) call("close", [fd], done);
    else
      call("writeBuffers", [fd, [bytes], null], (error, count) =>
        error ? call("close", [fd], () => done(error)) : writeAndClose(fd, bytes.subarray(count), done),
      );
  };

  return {
    // Given a descriptor instead of the contents, as for a large file, Node.js reads it in JavaScript.
    ReadFileJob: jobClass((done, path: PathArgument, flags: number) =>
      call("open", [path, flags, 0o666], (error, fd) => {
        if (error) return done(error);
        const inode = files.descriptors.find(fd)?.inode;
        if (inode?.kind === "directory" && readsDirectories)
          return call("close", [fd], () =>
            done(systemError(guest, "EISDIR", { syscall: "read", path: String(path) })),
          );
        done(null, undefined, fd, inode?.kind === "file" ? sizeOf(inode) : 0);
      }),
    ),
    WriteFileJob: jobClass((done, path: PathArgument, flags: number, mode: number, data: ArrayBufferView) =>
      call("open", [path, flags, mode], (error, fd) =>
        error ? done(error) : writeAndClose(fd, bytesOf(data), done),
      ),
    ),
    CpDirJob: jobClass((done, src: string, dest: string, ...flags: unknown[]) => {
      const [force, dereference, errorOnExist, verbatimSymlinks, preserveTimestamps, mode] = flags;
      const options = { force, dereference, errorOnExist, verbatimSymlinks, preserveTimestamps, mode };
      // With a filter, Node.js walks the directory in JavaScript.
      const walking = { ...options, recursive: true, filter: () => true } as NodeFs.CopyOptions;
      guest.builtin<typeof NodeFs>("fs").cp(src, dest, walking, done);
    }),
  };
}
