import * as fs from "node:fs";
import type { Done } from "../../../core/base/task.ts";
import { DiskFault, type DiskFile } from "../../../core/io/disk.ts";
import { syncedWriteFlag } from "../process/platform.ts";
import { ReadBuffers } from "./read-buffers.ts";

/** Buffers per writev. The system limit is 1,024. */
const partsMax = 512;

/**
 * The limit on concurrent reads in this process. Node.js has four file I/O threads. If reads from a slow disk
 * occupied all of them, no append, term or vote could be written.
 */
const readsMax = 2;
const readsWaiting: (() => void)[] = [];
let reads = 0;
const readBuffers = new ReadBuffers();

function whenReadable(read: () => void): void {
  if (reads === readsMax) return void readsWaiting.push(read);
  reads += 1;
  read();
}

function readDone(): void {
  const next = readsWaiting.shift();
  if (next === undefined) reads -= 1;
  else next();
}

type Complete = <T>(operation: string, done: Done<T>) => Done<T>;

/** Counts file I/O. */
export interface DiskMeter {
  /** A sync has started; `synced` reports its completion. */
  syncing(): void;
  synced(seconds: number): void;
  wrote(bytes: number): void;
  read(bytes: number): void;
}

export interface OpenFileOptions {
  readonly fd: number;
  /** The path at which it was opened. */
  readonly path: string;
  /** For messages. */
  readonly name: string;
  readonly complete: Complete;
  readonly meter: DiskMeter | undefined;
  /** Called before the file is closed. */
  readonly closing?: () => void;
}

/** An open file on the real file system. */
export class OpenFile implements DiskFile {
  private readonly fd: number;
  private readonly path: string;
  /**
   * A second descriptor, opened with O_DSYNC. Undefined if that is unsupported; "unknown" before the first
   * synced write.
   */
  private syncing: number | undefined | "unknown" = "unknown";
  /** Writes waiting for that descriptor to be opened. */
  private readonly waitingForOpen: (() => void)[] = [];
  private readonly name: string;
  private readonly complete: Complete;
  private readonly meter: DiskMeter | undefined;
  private readonly closing: (() => void) | undefined;
  /**
   * Set after a failed write or sync. The kernel may have dropped dirty pages, and would report the next sync
   * as successful.
   */
  private broken: DiskFault | undefined;

  constructor({ fd, path, name, complete, meter, closing }: OpenFileOptions) {
    this.fd = fd;
    this.path = path;
    this.name = name;
    this.complete = complete;
    this.meter = meter;
    this.closing = closing;
  }

  read(offset: number, length: number, done: Done<Uint8Array>): void {
    const answer = this.complete(`read ${this.name}`, done);
    const complete: typeof answer = (error, value) => {
      readDone();
      answer(error, value);
    };
    const bytes = readBuffers.take(length);
    const more = (filled: number): void => {
      fs.read(this.fd, bytes, filled, length - filled, offset + filled, (error, count) => {
        if (error !== null) return complete(error, bytes);
        // Only a read of zero bytes means end of file.
        if (count > 0 && filled + count < length) return more(filled + count);
        this.meter?.read(filled + count);
        complete(undefined, readBuffers.finish(bytes, filled + count));
      });
    };
    whenReadable(() => more(0));
  }

  write(offset: number, parts: readonly Uint8Array[], done: Done<void>): void {
    this.writeTo(this.fd, offset, parts, this.failing(`write ${this.name}`, done));
  }

  /** Writes through O_DSYNC, which takes one system call and one thread-pool job instead of two. */
  writeSynced(offset: number, parts: readonly Uint8Array[], done: Done<void>): void {
    const { syncing, broken } = this;
    if (syncing === "unknown") {
      this.waitingForOpen.push(() => this.writeSynced(offset, parts, done));
      if (this.waitingForOpen.length > 1) return;
      const complete = this.complete<number | undefined>(`open ${this.name}`, (_, fd) => {
        this.syncing = fd;
        for (const opened of this.waitingForOpen.splice(0)) opened();
      });
      openDsync(this.path, this.fd, (fd) => complete(undefined, fd));
      return;
    }
    if (syncing === undefined) {
      this.write(offset, parts, (error) => (error === undefined ? this.sync(done) : done(error, undefined)));
      return;
    }
    const complete = this.failing(`write and sync ${this.name}`, done);
    if (broken !== undefined) {
      setImmediate(() => complete(broken, undefined));
      return;
    }
    const startedAt = performance.now();
    this.meter?.syncing();
    this.writeTo(syncing, offset, parts, (error) => {
      this.meter?.synced((performance.now() - startedAt) / 1_000);
      complete(error ?? this.broken, undefined);
    });
  }

  private writeTo(fd: number, offset: number, parts: readonly Uint8Array[], complete: Done<void>): void {
    let bytes = 0;
    for (const part of parts) bytes += part.length;
    if (bytes === 0) return void setImmediate(complete, undefined, undefined);
    const now = parts.length > partsMax ? rest(parts, 0).slice(0, partsMax) : parts;
    fs.writev(fd, now, offset, (error, count) => {
      if (error !== null) return complete(error, undefined);
      // A write of zero bytes without an error would otherwise be retried forever.
      if (count === 0)
        return complete(new DiskFault("io", `write ${this.name}: nothing was written`), undefined);
      this.meter?.wrote(count);
      if (count === bytes) complete(undefined, undefined);
      else this.writeTo(fd, offset + count, rest(parts, count), complete);
    });
  }

  sync(done: Done<void>): void {
    const complete = this.failing(`sync ${this.name}`, done);
    const { broken } = this;
    if (broken !== undefined) setImmediate(() => complete(broken, undefined));
    else {
      const startedAt = performance.now();
      this.meter?.syncing();
      fs.fdatasync(this.fd, (error) => {
        this.meter?.synced((performance.now() - startedAt) / 1_000);
        complete(error ?? this.broken, undefined);
      });
    }
  }

  truncate(length: number, done: Done<void>): void {
    const complete = this.failing(`truncate ${this.name}`, done);
    fs.ftruncate(this.fd, length, (error) => complete(error ?? undefined, undefined));
  }

  size(done: Done<number>): void {
    const complete = this.complete(`size of ${this.name}`, done);
    fs.fstat(this.fd, (error, stat) => complete(error ?? undefined, stat?.size ?? 0));
  }

  close(done: Done<void>): void {
    const complete = this.complete(`close ${this.name}`, done);
    this.closing?.();
    const { syncing } = this;
    this.syncing = undefined;
    const closeOwn = (failed: NodeJS.ErrnoException | null): void =>
      fs.close(this.fd, (error) => complete(failed ?? error ?? undefined, undefined));
    if (typeof syncing === "number") fs.close(syncing, (error) => closeOwn(error ?? null));
    else closeOwn(null);
  }

  /**
   * A completion that marks the file as broken on failure. A full disk does not: the write was rejected and
   * the file is intact.
   */
  private failing(operation: string, done: Done<void>): Done<void> {
    return this.complete<void>(operation, (error) => {
      if (error instanceof DiskFault && error.code !== "full") this.broken ??= error;
      done(error, undefined);
    });
  }
}

/** Opens a file again with O_DSYNC. @param done receives undefined if that is not possible. */
function openDsync(path: string, fd: number, done: (fd: number | undefined) => void): void {
  const flag = syncedWriteFlag();
  if (flag === undefined) return done(undefined);
  fs.open(path, fs.constants.O_WRONLY | flag, (error, syncing) => {
    // The file has been renamed.
    const link = `/proc/self/fd/${fd}`;
    if (error?.code === "ENOENT" && path !== link) return openDsync(link, fd, done);
    if (error !== null) return done(undefined);
    fs.fstat(fd, (_error, known) =>
      fs.fstat(syncing, (_failed, again) => {
        // The path may refer to a different file by now.
        if (known?.ino === again?.ino && known?.dev === again?.dev && known !== undefined)
          return done(syncing);
        fs.close(syncing, () => done(undefined));
      }),
    );
  });
}

/** The remainder of `parts` after the first `count` bytes. It does not start with an empty part. */
function rest(parts: readonly Uint8Array[], count: number): Uint8Array[] {
  let at = 0;
  while (at < parts.length && count >= (parts[at] as Uint8Array).length) {
    count -= (parts[at] as Uint8Array).length;
    at += 1;
  }
  const left = parts.slice(at);
  if (count > 0 && left[0] !== undefined) left[0] = left[0].subarray(count);
  return left;
}
