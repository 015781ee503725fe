import * as fs from "node:fs";
import * as path from "node:path";
import type { Done } from "../../../core/base/task.ts";
import { type Disk, DiskFault, type DiskFile, type DiskLock } from "../../../core/io/disk.ts";
import { diskFaultOf } from "./disk.ts";
import { checkUnlocked, lockDirectory } from "./lock.ts";
import { isLockName } from "./socket-lock.ts";

const chunkBytes = 65_536;
const zeros: Uint8Array = new Uint8Array(chunkBytes);

/** A file on disk, with an in-memory overlay of the writes made to it. */
class OverlayFile {
  private readonly found: string | undefined;
  private readonly changed = new Map<number, Uint8Array>();
  private fd: number | undefined;
  /** How much of the base file is still visible. Truncation hides the rest permanently. */
  private baseBytes = 0;
  size = 0;

  /** @param found the path of the base file; undefined for a new file. */
  constructor(found?: string) {
    this.found = found;
    if (found === undefined) return;
    this.baseBytes = fs.statSync(found).size;
    this.size = this.baseBytes;
  }

  open(): void {
    if (this.found !== undefined) this.fd ??= fs.openSync(this.found, "r");
  }

  close(): void {
    if (this.fd !== undefined) fs.closeSync(this.fd);
    this.fd = undefined;
  }

  /** Copies the whole file into memory as it is now. */
  freeze(): void {
    this.open();
    // An appender writes forwards, so by reading backwards we see everything that was written before any data
    // we see.
    for (let chunk = Math.ceil(this.size / chunkBytes) - 1; chunk >= 0; chunk--) {
      const own = new Uint8Array(chunkBytes);
      this.readBase(own, chunk * chunkBytes);
      this.changed.set(chunk, Buffer.compare(own, zeros) === 0 ? zeros : own);
    }
    this.close();
  }

  read(offset: number, length: number): Uint8Array {
    const bytes = new Uint8Array(Math.max(0, Math.min(length, this.size - offset)));
    for (const { chunk, from, to, at } of pieces(offset, bytes.length)) {
      const changed = this.changed.get(chunk);
      if (changed === undefined) this.readBase(bytes.subarray(at, at + to - from), chunk * chunkBytes + from);
      else bytes.set(changed.subarray(from, to), at);
    }
    return bytes;
  }

  write(offset: number, parts: readonly Uint8Array[]): void {
    const bytes = Buffer.concat(parts);
    for (const { chunk, from, to, at } of pieces(offset, bytes.length)) {
      const piece = bytes.subarray(at, at + to - from);
      // A preallocated segment is all zeros.
      if (piece.length === chunkBytes && piece.equals(zeros)) this.changed.set(chunk, zeros);
      else this.writable(chunk).set(piece, from);
    }
    this.size = Math.max(this.size, offset + bytes.length);
  }

  truncate(length: number): void {
    if (length < this.size) {
      this.baseBytes = Math.min(this.baseBytes, length);
      for (const chunk of this.changed.keys()) {
        const kept = length - chunk * chunkBytes;
        if (kept <= 0) this.changed.delete(chunk);
        else if (kept < chunkBytes) this.writable(chunk).fill(0, kept);
      }
    }
    this.size = length;
  }

  private writable(chunk: number): Uint8Array {
    const known = this.changed.get(chunk);
    if (known !== undefined && known !== zeros) return known;
    const own = new Uint8Array(chunkBytes);
    if (known === undefined) this.readBase(own, chunk * chunkBytes);
    this.changed.set(chunk, own);
    return own;
  }

  private readBase(into: Uint8Array, position: number): void {
    const { fd, baseBytes } = this;
    const end = Math.min(into.length, baseBytes - position);
    for (let at = 0; at < end && fd !== undefined;) {
      const read = fs.readSync(fd, into, at, end - at, position + at);
      if (read === 0) return;
      at += read;
    }
  }
}

/**
 * Splits [offset, offset + length) by chunk: [from, to) within the chunk, and `at` within the whole range.
 */
function* pieces(
  offset: number,
  length: number,
): Generator<{ chunk: number; from: number; to: number; at: number }> {
  for (let at = 0; at < length;) {
    const chunk = Math.floor((offset + at) / chunkBytes);
    const from = offset + at - chunk * chunkBytes;
    const to = Math.min(chunkBytes, from + length - at);
    yield { chunk, from, to, at };
    at += to - from;
  }
}

/** Throws if permission is denied, which does not mean that the file is missing. */
function exists(at: string): boolean {
  return fs.statSync(at, { throwIfNoEntry: false }) !== undefined;
}

/** @throws DiskFault in place of the host's error. */
function withDiskFaults<T>(operation: string, act: () => T): T {
  try {
    return act();
  } catch (error) {
    throw diskFaultOf(error as Error, operation);
  }
}

/** Completes asynchronously, never inside the call. */
function later<T>(operation: string, done: Done<T>, act: () => T): void {
  setImmediate(() => {
    let value: T;
    try {
      value = withDiskFaults(operation, act);
    } catch (error) {
      return done(error as DiskFault, undefined as T);
    }
    done(undefined, value);
  });
}

/**
 * A copy-on-write view of a real directory: writes stay in memory. It lets normal startup recovery run on a
 * read-only disk, or on data that must be preserved as evidence.
 */
export class OverlayDisk implements Disk {
  private readonly root: string;
  /** Every file that has been accessed; undefined if it was removed. */
  private readonly files = new Map<string, OverlayFile | undefined>();
  private readonly createdDirectories = new Set<string>();
  /** The frozen directory listings. */
  private readonly lists = new Map<string, readonly string[]>();

  constructor(root: string) {
    this.root = path.resolve(root);
  }

  /** Freezes a directory's listing, and returns it. */
  freezeList(name: string): readonly string[] {
    const names = withDiskFaults("list", () => fs.readdirSync(path.join(this.root, name)));
    this.lists.set(name, names);
    return names;
  }

  /** Freezes a file's contents in memory, although another process may keep appending to it. */
  freezeFile(name: string): void {
    withDiskFaults("read", () => {
      const contents = new OverlayFile(path.join(this.root, name));
      contents.freeze();
      this.files.set(name, contents);
    });
  }

  makeDirectory(name: string, done: Done<void>): void {
    later("make directory", done, () => {
      for (let at = name; !this.hasDirectory(at); at = path.posix.dirname(at))
        this.createdDirectories.add(at);
    });
  }

  list(name: string, done: Done<readonly string[]>): void {
    later("list", done, () => {
      const found = this.createdDirectories.has(name)
        ? []
        : (this.lists.get(name) ?? fs.readdirSync(path.join(this.root, name)));
      const names = new Set(found.filter((one) => !isLockName(one)));
      const within = (one: string): boolean => path.posix.dirname(one) === name;
      for (const one of [...this.createdDirectories].filter(within)) names.add(path.posix.basename(one));
      for (const [file, contents] of this.files) {
        if (!within(file)) continue;
        if (contents === undefined) names.delete(path.posix.basename(file));
        else names.add(path.posix.basename(file));
      }
      return [...names].sort();
    });
  }

  open(name: string, mode: "existing" | "new", done: Done<DiskFile>): void {
    later("open", done, () => {
      const existing = this.find(name);
      if (mode === "new" && existing !== undefined) throw new DiskFault("exists", `${name} exists`);
      if (existing === undefined && (mode === "existing" || !this.hasDirectory(path.posix.dirname(name))))
        throw new DiskFault("missing", `no file ${name}`);
      const contents = existing ?? new OverlayFile();
      this.files.set(name, contents);
      contents.open();
      return fileOf(contents);
    });
  }

  rename(from: string, to: string, done: Done<void>): void {
    later("rename", done, () => {
      const contents = this.find(from);
      if (contents === undefined) throw new DiskFault("missing", `no file ${from}`);
      this.files.set(from, undefined);
      this.files.set(to, contents);
    });
  }

  remove(name: string, done: Done<void>): void {
    later("remove", done, () => {
      if (this.find(name) === undefined) throw new DiskFault("missing", `no file ${name}`);
      this.files.set(name, undefined);
    });
  }

  syncDirectory(_name: string, done: Done<void>): void {
    later("sync directory", done, () => undefined);
  }

  /** There is nothing to watch: writes never reach the directory. */
  watch(): void {}

  /** Locks out writers if the directory can be locked, and fails if a writer is already running. */
  lock(directory: string, done: Done<DiskLock>): void {
    lockToRead(path.join(this.root, directory)).then(
      (release) =>
        later("lock", done, () => ({
          release: (released) => void release().then(() => later("release lock", released, () => undefined)),
        })),
      (error: Error) =>
        later("lock", done, () => {
          throw error;
        }),
    );
  }

  private hasDirectory(name: string): boolean {
    return this.createdDirectories.has(name) || exists(path.join(this.root, name));
  }

  private find(name: string): OverlayFile | undefined {
    if (this.files.has(name)) return this.files.get(name);
    const found = path.join(this.root, name);
    return exists(found) ? new OverlayFile(found) : undefined;
  }
}

/** @returns a function that releases the lock. */
async function lockToRead(directory: string): Promise<() => Promise<void>> {
  try {
    const lock = await lockDirectory(directory);
    return () => lock.release().catch(() => undefined);
  } catch (error) {
    if (error instanceof DiskFault && error.code === "locked") throw error;
    // We cannot create a socket: the disk is full or read-only, or the directory belongs to another user.
    await checkUnlocked(directory);
    return () => Promise.resolve();
  }
}

function fileOf(contents: OverlayFile): DiskFile {
  const write = (offset: number, parts: readonly Uint8Array[], done: Done<void>): void =>
    later("write", done, () => contents.write(offset, parts));
  return {
    read: (offset, length, done) => later("read", done, () => contents.read(offset, length)),
    write,
    writeSynced: write,
    sync: (done) => later("sync", done, () => undefined),
    truncate: (length, done) => later("truncate", done, () => contents.truncate(length)),
    size: (done) => later("size", done, () => contents.size),
    close: (done) => later("close", done, () => contents.close()),
  };
}
