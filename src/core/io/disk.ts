import { type Done, type Task, wait } from "../base/task.ts";

/** Disk error codes. `io` is a failed read, write or sync, after which the file's state is unknown. */
export type DiskFaultCode = "missing" | "exists" | "full" | "io" | "locked";

/** The error of a failed operation of a `Disk` or a `DiskFile`. Callers branch on the code. */
export class DiskFault extends Error {
  override readonly name = "DiskFault";
  readonly code: DiskFaultCode;

  constructor(code: DiskFaultCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
  }
}

/** Whether a write failed because the disk is full. Existing data is unaffected. */
export function isFull(error: unknown): error is DiskFault {
  return error instanceof DiskFault && error.code === "full";
}

/** Whether a call failed because its file does not exist. */
export function isMissing(error: unknown): error is DiskFault {
  return error instanceof DiskFault && error.code === "missing";
}

/**
 * An open file. Calls are submitted immediately and complete later through `done`, never synchronously, and
 * in any order unless stated otherwise. Errors are `DiskFault`s.
 *
 * Durability: a write is guaranteed to survive a crash once a `sync` submitted after its completion has
 * completed. Until then, each of its 512-byte sectors may independently hold old or new content, and the file
 * length may be old or new. A new file survives only once its directory has been synced. A failed sync leaves
 * the file in an unknown state, so it must not simply be retried.
 */
export interface DiskFile {
  /**
   * Reads up to `length` bytes; a short read occurs only at the end of the file. The caller may retain the
   * bytes, which later writes do not affect, but must not modify them.
   */
  read(offset: number, length: number, done: Done<Uint8Array>): void;
  /**
   * Writes the parts contiguously at `offset`, extending the file if needed. The caller must not modify them
   * until `done`.
   */
  write(offset: number, parts: readonly Uint8Array[], done: Done<void>): void;
  /**
   * A write that is durable on completion, including the new file length. It is cheaper than a write and a
   * sync, but does not make other writes to the file durable.
   */
  writeSynced(offset: number, parts: readonly Uint8Array[], done: Done<void>): void;
  /** fdatasync: content and length. */
  sync(done: Done<void>): void;
  /** Sets the length; durable after the next sync. */
  truncate(length: number, done: Done<void>): void;
  size(done: Done<number>): void;
  close(done: Done<void>): void;
}

/** Locks other processes out of a directory until it is released or this process exits. */
export interface DiskLock {
  release(done: Done<void>): void;
}

/**
 * A file system. Paths are relative to the node's root and separated by `/`. Creating, renaming or removing a
 * file is durable only after a subsequent `syncDirectory`; until then a crash may undo it.
 */
export interface Disk {
  /** Creates the directory and its parents, and syncs each parent. Succeeds if it already exists. */
  makeDirectory(path: string, done: Done<void>): void;
  /** Names in a directory, sorted by code unit. `missing` when there is no such directory. */
  list(path: string, done: Done<readonly string[]>): void;
  /**
   * `existing` fails if the file is missing, `new` if it exists. Files are opened for reading and writing.
   */
  open(path: string, mode: "existing" | "new", done: Done<DiskFile>): void;
  /** On Windows it waits until the file that it replaces is closed, and fails after some seconds. */
  rename(from: string, to: string, done: Done<void>): void;
  remove(path: string, done: Done<void>): void;
  syncDirectory(path: string, done: Done<void>): void;
  /**
   * Calls `lost` once, with a `missing` fault, when a file opened after this call can no longer be found at
   * its path: another process removed or replaced it or a parent directory, or mounted a file system over it.
   * Writes to such a file succeed but are lost when the process exits. Loss of a whole directory is detected
   * within five seconds; one file among thousands takes longer. Files renamed, removed or closed through this
   * port do not count as lost.
   * @param except directories whose files can be rebuilt, and so are not watched.
   */
  watch(lost: (fault: DiskFault) => void, except?: readonly string[]): void;
  /**
   * Fails with `locked` if another process holds the lock. The lock is released when its process exits or is
   * killed.
   */
  lock(directory: string, done: Done<DiskLock>): void;
}

/** Ignores a missing file. */
export function* removeFile(disk: Disk, path: string): Task<void> {
  try {
    yield* wait<void>((done) => disk.remove(path, done));
  } catch (error) {
    if (!isMissing(error)) throw error;
  }
}
