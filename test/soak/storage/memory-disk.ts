import { concatBytes } from "#core/base/bytes";
import type { Done } from "#core/base/task";
import { type Disk, DiskFault, type DiskFile, type DiskLock } from "#core/io/disk";
import { type Choose, Inode } from "./memory-inode.ts";

/** One call to the disk, as fault injection and tests see it. */
export interface DiskOperation {
  readonly kind:
    | "read"
    | "write"
    | "sync"
    | "truncate"
    | "open"
    | "rename"
    | "remove"
    | "sync-directory"
    | "other";
  readonly path: string;
  readonly offset: number;
  readonly bytes: number;
}

/** A directory entry change that becomes durable when the directory is synced. */
interface NameChange {
  readonly id: number;
  readonly directory: string;
  readonly gone: string | undefined;
  readonly set: { readonly name: string; readonly inode: Inode } | undefined;
}

function applyChange(change: NameChange, names: Map<string, Inode>): void {
  if (change.gone !== undefined) names.delete(change.gone);
  if (change.set !== undefined) names.set(change.set.name, change.set.inode);
}

/**
 * A deterministic in-memory disk for unit tests. It models the page cache and durable storage separately, by
 * sector. Names are durable only after a directory sync. Calls are queued, and `step` executes them one at a
 * time.
 */
export class MemoryDisk implements Disk {
  /** Capacity for all files together. */
  capacityBytes: number = Number.POSITIVE_INFINITY;
  /** Called as each operation executes. If it returns a fault, the operation fails with it. */
  fault: (operation: DiskOperation) => DiskFault | undefined = () => undefined;
  /** Calls that have been executed. */
  readonly done: DiskOperation[] = [];
  private names = new Map<string, Inode>();
  private durableNames = new Map<string, Inode>();
  private nameChanges: NameChange[] = [];
  private readonly directories = new Set<string>([""]);
  private readonly queue: (() => void)[] = [];
  private version = 0;

  // ---- Test controls

  /** Executes the oldest pending call. @returns false if there is none. */
  step(): boolean {
    const next = this.queue.shift();
    if (next === undefined) return false;
    next();
    return true;
  }

  /**
   * Executes the pending call at the given queue position. Callers have at most one call in flight per file.
   */
  stepAt(position: number): void {
    const [next] = this.queue.splice(position, 1);
    next?.();
  }

  /** Executes calls until none is pending. */
  run(): void {
    while (this.step());
  }

  /** The number of pending calls. */
  get waiting(): number {
    return this.queue.length;
  }

  /** A copy that includes the page cache: the disk as the next process sees it after a kill. */
  killed(): MemoryDisk {
    const copies = new Map<Inode, Inode>();
    const copyOf = (inode: Inode): Inode => {
      return copies.getOrInsertComputed(inode, () => inode.copy());
    };
    const disk = this.sibling();
    for (const [name, inode] of this.names) disk.names.set(name, copyOf(inode));
    for (const [name, inode] of this.durableNames) disk.durableNames.set(name, copyOf(inode));
    for (const { set, ...change } of this.nameChanges) {
      disk.nameChanges.push({ ...change, set: set && { name: set.name, inode: copyOf(set.inode) } });
    }
    disk.version = this.version;
    return disk;
  }

  /** A copy as it may be after a power failure: any legal subset of what was not synced is lost. */
  crashed(choose: Choose): MemoryDisk {
    const disk = this.sibling();
    const names = new Map(this.durableNames);
    for (const change of this.nameChanges) if (choose(2) === 1) applyChange(change, names);
    const inodes = new Map<Inode, Inode>();
    for (const name of [...names.keys()].sort()) {
      const inode = names.get(name) as Inode;
      const after = inodes.getOrInsertComputed(inode, () => inode.crashed(choose));
      disk.names.set(name, after);
      disk.durableNames.set(name, after);
    }
    return disk;
  }

  private sibling(): MemoryDisk {
    const disk = new MemoryDisk();
    disk.capacityBytes = this.capacityBytes;
    for (const directory of this.directories) disk.directories.add(directory);
    return disk;
  }

  /** Paths of all files, sorted. */
  files(): string[] {
    return [...this.names.keys()].sort();
  }

  content(path: string): Uint8Array {
    const inode = this.need(path);
    return inode.cache.slice(0, inode.length);
  }

  /** Replaces the cached bytes of a file with others of the same length, to simulate a bad read. */
  overwrite(path: string, bytes: Uint8Array): void {
    this.need(path).cache.set(bytes);
  }

  /** Creates or replaces a file durably, to inject corruption or files from another directory. */
  putFile(path: string, bytes: Uint8Array): void {
    const inode = new Inode();
    this.version += 1;
    inode.put(0, bytes, this.version);
    inode.persist(this.version);
    this.names.set(path, inode);
    this.durableNames.set(path, inode);
  }

  flip(path: string, offset: number, mask = 1): void {
    const inode = this.need(path);
    inode.corrupt(offset, (inode.cache[offset] ?? 0) ^ mask);
  }

  erase(path: string): void {
    this.names.delete(path);
    this.durableNames.delete(path);
  }

  get usedBytes(): number {
    let bytes = 0;
    for (const inode of this.names.values()) bytes += inode.length;
    return bytes;
  }

  private need(path: string): Inode {
    const inode = this.names.get(path);
    if (inode === undefined) throw new DiskFault("missing", `${path} is missing`);
    return inode;
  }

  // ---- The port

  private submit<T>(
    operation: DiskOperation,
    done: Done<T>,
    execute: () => T,
    failed: () => void = () => undefined,
  ): void {
    this.queue.push(() => {
      this.done.push(operation);
      let value: T;
      try {
        const fault = this.fault(operation);
        if (fault !== undefined) {
          failed();
          throw fault;
        }
        value = execute();
      } catch (error) {
        if (!(error instanceof DiskFault)) throw error;
        done(error, undefined as never);
        return;
      }
      done(undefined, value);
    });
  }

  private call<T>(kind: DiskOperation["kind"], path: string, done: Done<T>, execute: () => T): void {
    this.submit({ kind, path, offset: 0, bytes: 0 }, done, execute);
  }

  makeDirectory(path: string, done: Done<void>): void {
    this.call("other", path, done, () => {
      this.directories.add(path);
    });
  }

  list(path: string, done: Done<readonly string[]>): void {
    this.call("other", path, done, () => {
      if (!this.directories.has(path)) throw new DiskFault("missing", `${path} is missing`);
      const prefix = `${path}/`;
      return this.files()
        .filter((name) => name.startsWith(prefix))
        .map((name) => name.slice(prefix.length));
    });
  }

  private change(path: string, gone: string | undefined, set: NameChange["set"]): void {
    this.version += 1;
    const change = { id: this.version, directory: directoryOf(path), gone, set };
    applyChange(change, this.names);
    this.nameChanges.push(change);
  }

  open(path: string, mode: "existing" | "new", done: Done<DiskFile>): void {
    this.call("open", path, done, () => {
      const known = this.names.get(path);
      if (mode === "existing") return this.fileOf(path, this.need(path));
      if (known !== undefined) throw new DiskFault("exists", `${path} exists`);
      const inode = new Inode();
      this.change(path, undefined, { name: path, inode });
      return this.fileOf(path, inode);
    });
  }

  rename(from: string, to: string, done: Done<void>): void {
    this.call("rename", from, done, () => {
      const inode = this.need(from);
      this.change(to, from, { name: to, inode });
    });
  }

  remove(path: string, done: Done<void>): void {
    this.call("remove", path, done, () => {
      this.need(path);
      this.change(path, path, undefined);
    });
  }

  syncDirectory(path: string, done: Done<void>): void {
    const submitted = this.version;
    this.call("sync-directory", path, done, () => {
      const covered = (change: NameChange): boolean => change.directory === path && change.id <= submitted;
      for (const change of this.nameChanges) if (covered(change)) applyChange(change, this.durableNames);
      this.nameChanges = this.nameChanges.filter((change) => !covered(change));
    });
  }

  /** A no-op: no other process can delete files from this disk. */
  watch(): void {}

  lock(directory: string, done: Done<DiskLock>): void {
    this.call("other", directory, done, () => ({ release: (released) => released(undefined, undefined) }));
  }

  private fileOf(path: string, inode: Inode): DiskFile {
    let closed = false;
    const at = (kind: DiskOperation["kind"], offset: number, bytes: number): DiskOperation => {
      if (closed) throw new Error(`${path} is used after it was closed`);
      return { kind, path, offset, bytes };
    };
    const write = (offset: number, parts: readonly Uint8Array[], done: Done<void>): void => {
      const bytes = parts.reduce((sum, part) => sum + part.length, 0);
      this.submit(at("write", offset, bytes), done, () => {
        if (this.usedBytes + Math.max(0, offset + bytes - inode.length) > this.capacityBytes) {
          throw new DiskFault("full", "no space left");
        }
        this.version += 1;
        inode.put(offset, concatBytes(parts), this.version);
      });
    };
    /** Syncs the whole file if `bytes` is 0. */
    const syncRange = (submitted: number, offset: number, bytes: number, done: Done<void>): void => {
      const end = bytes === 0 ? Number.POSITIVE_INFINITY : offset + bytes;
      this.submit(
        at("sync", offset, bytes),
        done,
        () => inode.persist(submitted, offset, end),
        () => inode.lose(submitted, offset, end),
      );
    };
    return {
      read: (offset, length, done) =>
        this.submit(at("read", offset, length), done, () =>
          inode.cache.slice(offset, Math.min(offset + length, inode.length)),
        ),
      write,
      // Two steps, so that a crash can also occur between them.
      writeSynced: (offset, parts, done) =>
        write(offset, parts, (error) => {
          if (error !== undefined) return done(error, undefined);
          const submitted = this.version;
          const bytes = parts.reduce((sum, part) => sum + part.length, 0);
          syncRange(submitted, offset, bytes, done);
        }),
      sync: (done) => syncRange(this.version, 0, 0, done),
      truncate: (length, done) =>
        this.submit(at("truncate", length, 0), done, () => {
          this.version += 1;
          inode.setLength(length, this.version);
        }),
      size: (done) => this.submit(at("other", 0, 0), done, () => inode.length),
      close: (done) => {
        this.submit(at("other", 0, 0), done, () => undefined);
        closed = true;
      },
    };
  }
}

function directoryOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/"));
}
