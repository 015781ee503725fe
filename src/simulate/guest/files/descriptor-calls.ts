/** The functions of Node's `fs` binding that open, read, write and sync. */
import { constants } from "../constants.ts";
import type { Guest } from "../guest.ts";
import type { Binding } from "../internals.ts";
import type { Descriptor } from "./descriptors.ts";
import { fail } from "./errors.ts";
import type { FileSystem } from "./file-system.ts";
import { type Call, type Request, type Requests, usePromises } from "./requests.ts";
import {
  bytesOf,
  checkInteger,
  type Encoding,
  encoded,
  type PathArgument,
  pathText,
  positionOf,
} from "./values.ts";
import { sizeOf } from "./volume.ts";

const { O_CREAT, O_EXCL, O_RDWR, O_TRUNC } = constants;

/** What the parts of the binding share. */
export interface Context {
  readonly guest: Guest;
  readonly files: FileSystem;
  readonly requests: Requests;
}

/** The descriptor is looked up on submission, so closing it does not affect a call in flight. */
export function onDescriptor<Value>(
  { guest, files }: Context,
  syscall: string,
  fd: unknown,
  describe: (descriptor: Descriptor) => Pick<Call<Value>, "work" | "bytes" | "run">,
): Call<Value> {
  const descriptor = files.descriptors.find(checkInteger(guest, fd, "fd"));
  if (descriptor === undefined) return { syscall, work: undefined, run: () => fail("EBADF") };
  return { syscall, descriptor, ...describe(descriptor) };
}

export function descriptorCalls(context: Context): Binding {
  const { guest, files, requests } = context;

  const open = (name: PathArgument, flags: number, mode: number): Call<number> => {
    const path = pathText(name);
    const changes = (flags & O_TRUNC) !== 0 || ((flags & O_CREAT) !== 0 && files.find(path) === undefined);
    return {
      syscall: "open",
      path,
      work: changes ? "write" : "read",
      run: () => files.open(path, flags, mode),
    };
  };
  const close = (fd: unknown): Call<void> => {
    const number = checkInteger(guest, fd, "fd");
    return { syscall: "close", work: undefined, run: () => files.descriptors.close(number) };
  };
  const read = (fd: unknown, parts: readonly Uint8Array[], position: unknown): Call<number> =>
    onDescriptor(context, "read", fd, (descriptor) => ({
      work: "read",
      bytes: Math.min(lengthOf(parts), sizeOf(descriptor.inode)),
      run: () => descriptor.read(parts, positionOf(position)),
    }));
  const write = (fd: unknown, parts: readonly Uint8Array[], position: unknown): Call<number> =>
    onDescriptor(context, "write", fd, (descriptor) => ({
      work: descriptor.syncsWrites ? "sync" : "write",
      bytes: lengthOf(parts),
      run: (fails) => descriptor.write(parts, positionOf(position), fails),
    }));
  const sync = (syscall: string) => (fd: unknown, request: Request) =>
    requests.perform(request, () =>
      onDescriptor(context, syscall, fd, (descriptor) => ({ work: "sync", run: descriptor.startSync() })),
    );

  /** Runs `use` with a descriptor, which is opened and closed unless the caller passed one. */
  const withFile = <Value>(
    file: PathArgument | number,
    flags: number,
    mode: number,
    use: (fd: number) => Value,
  ): Value => {
    if (typeof file === "number") return use(file);
    const fd = requests.now(() => open(file, flags, mode));
    try {
      return use(fd);
    } finally {
      files.descriptors.close(fd);
    }
  };

  const fileHandle = (fd: number): object => ({
    fd,
    close: () => requests.perform(usePromises, () => close(fd)),
    getAsyncId: () => 0,
    readStart: () => guest.refuse("FileHandle.readableWebStream"),
  });

  return {
    open: (path: PathArgument, flags: number, mode: number, request: Request) =>
      requests.perform(request, () => open(path, flags, mode)),
    openFileHandle: (path: PathArgument, flags: number, mode: number, request: Request) =>
      requests.perform(request, () => {
        const call = open(path, flags, mode);
        return { ...call, run: () => fileHandle(call.run(false)) };
      }),
    // Node.js calls it with `new`.
    FileHandle: function FileHandle(fd: number) {
      return fileHandle(fd);
    },
    mkstemp: (prefix: PathArgument, encoding: Encoding, request: Request) =>
      requests.perform(request, () => ({
        syscall: "mkstemp",
        path: `${pathText(prefix)}XXXXXX`,
        work: "write",
        run: () => {
          const path = files.temporaryPath(pathText(prefix));
          const fd = files.open(path, O_CREAT | O_EXCL | O_RDWR, 0o600);
          return [encoded(guest, path, encoding), request === usePromises ? fileHandle(fd) : fd];
        },
      })),
    close: (fd: unknown, request: Request) => requests.perform(request, () => close(fd)),

    read: (
      fd: unknown,
      into: ArrayBufferView,
      offset: number,
      length: number,
      position: number | bigint,
      request: Request,
    ) =>
      requests.perform(request, () =>
        read(
          fd,
          [bytesOf(into).subarray(offset, offset + length)],
          typeof position === "bigint" ? Number(position) : position,
        ),
      ),
    readBuffers: (fd: unknown, into: readonly ArrayBufferView[], position: unknown, request: Request) =>
      requests.perform(request, () => read(fd, into.map(bytesOf), position)),
    readFileUtf8: (file: PathArgument | number, flags: number) =>
      withFile(file, flags, 0o666, (fd) => {
        const inode = files.descriptors.find(fd)?.inode;
        if (inode?.kind === "device" && (inode.device === "zero" || inode.device === "random"))
          guest.refuse("reading an endless device to its end");
        const bytes = new Uint8Array(inode === undefined ? 0 : sizeOf(inode));
        return pathText(
          bytes.subarray(
            0,
            requests.now(() => read(fd, [bytes], undefined)),
          ),
        );
      }),

    writeBuffer: (
      fd: unknown,
      from: ArrayBufferView,
      offset: unknown,
      length: unknown,
      position: unknown,
      request: Request,
    ) =>
      requests.perform(request, () => {
        const rest = bytesOf(from).subarray(positionOf(offset));
        return write(fd, [rest.subarray(0, positionOf(length))], position);
      }),
    writeBuffers: (fd: unknown, from: readonly ArrayBufferView[], position: unknown, request: Request) =>
      requests.perform(request, () => write(fd, from.map(bytesOf), position)),
    writeString: (fd: unknown, text: string, position: unknown, encoding: unknown, request: Request) =>
      requests.perform(request, () => {
        const known = typeof encoding === "string" && Buffer.isEncoding(encoding) ? encoding : "utf8";
        return write(fd, [bytesOf(Buffer.from(text, known))], position);
      }),
    writeFileUtf8: (file: PathArgument | number, text: string, flags: number, mode: number) =>
      withFile(file, flags, mode, (fd) => {
        for (let rest = bytesOf(Buffer.from(text)); rest.length > 0;)
          rest = rest.subarray(requests.now(() => write(fd, [rest], undefined)));
      }),

    ftruncate: (fd: unknown, length: number, request: Request) =>
      requests.perform(request, () =>
        onDescriptor(context, "ftruncate", fd, (descriptor) => ({
          work: "write",
          run: () => descriptor.truncate(length),
        })),
      ),
    fsync: sync("fsync"),
    fdatasync: sync("fdatasync"),
  };
}

function lengthOf(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, part) => sum + part.length, 0);
}
