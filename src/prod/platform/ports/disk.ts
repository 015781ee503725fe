import * as fs from "node:fs";
import * as path from "node:path";
import { assert } from "../../../core/base/assert.ts";
import type { Done } from "../../../core/base/task.ts";
import {
  type Disk,
  DiskFault,
  type DiskFaultCode,
  type DiskFile,
  type DiskLock,
} from "../../../core/io/disk.ts";
import { hostMessage, isOutOfSpace } from "../process/host-error.ts";
import {
  busyRetryMs,
  directorySyncMode,
  isDirectorySyncUnsupported,
  nativePath,
} from "../process/platform.ts";
import type { Turns } from "../process/turn.ts";
import { type DiskMeter, OpenFile } from "./disk-file.ts";
import { lockDirectory } from "./lock.ts";
import { PathWatcher } from "./path-watcher.ts";
import { useSimdCrc } from "./simd-crc.ts";
import { type Answer, isLockName } from "./socket-lock.ts";

const codes: { readonly [errno: string]: DiskFaultCode } = {
  ENOENT: "missing",
  ENOTDIR: "missing",
  EEXIST: "exists",
};

/** Converts a file system error to the fault that core sees. Errors without a specific code become `io`. */
export function diskFaultOf(error: NodeJS.ErrnoException, operation: string): DiskFault {
  if (error instanceof DiskFault) return error;
  const code = isOutOfSpace(error) ? "full" : (codes[error.code ?? ""] ?? "io");
  return new DiskFault(code, `${operation}: ${hostMessage(error)}`, error);
}

/** Other users must not bypass the node's access control by reading its files. */
const ownerOnly = 0o600;
const ownerOnlyDirectory = 0o700;

type HostDone<T> = (error: NodeJS.ErrnoException | null, value: T) => void;

const noop = (): void => undefined;

/** The retry interval when no file descriptor is available. */
const descriptorWaitMs = 100;

function retryWhileBusy(
  call: (done: fs.NoParamCallback) => void,
  done: fs.NoParamCallback,
  retries = 0,
): void {
  call((error) => {
    const waitMs = error === null ? undefined : busyRetryMs(error, retries);
    if (waitMs === undefined) done(error);
    else setTimeout(() => retryWhileBusy(call, done, retries + 1), waitMs);
  });
}

/** A node's directory on the real file system. Every call runs on the thread pool, off the event loop. */
export class FileDisk implements Disk {
  /** Answers other processes' questions to the holder of a lock that is taken after this is set. */
  answer: Answer | undefined;
  private readonly root: string;
  private readonly hasAllDrives: boolean;
  private readonly turns: Turns;
  private readonly meter: DiskMeter | undefined;
  private readonly onStarved: (file: string) => void;
  private pathWatcher: PathWatcher | undefined;
  private unwatched: readonly string[] = [];
  private waitsForDescriptors = true;
  private abandoned = false;
  private waiting = 0;
  /** The oldest first. */
  private readonly operations = new Set<{ readonly startedAt: number }>();

  /**
   * @param root the node's directory. The first `makeDirectory("")` creates it and its parents. With "/",
   * names are those of `posixPath`.
   * @param onStarved is called when a file has to wait for a descriptor.
   */
  constructor(
    root: string,
    turns: Turns,
    meter?: DiskMeter,
    onStarved: (file: string) => void = () => undefined,
  ) {
    // Everything that is stored has a checksum.
    useSimdCrc();
    this.root = path.resolve(root);
    this.hasAllDrives = root === "/";
    this.turns = turns;
    this.meter = meter;
    this.onStarved = onStarved;
  }

  /** Whether an operation is waiting for a file descriptor. */
  get isStarved(): boolean {
    return this.waiting > 0;
  }

  /** The age of the oldest operation in flight. Any may hang, and others may complete on another device meanwhile. */
  get stalledSeconds(): number {
    const [oldest] = this.operations;
    return oldest === undefined ? 0 : (performance.now() - oldest.startedAt) / 1_000;
  }

  /** Makes operations fail instead of waiting for a descriptor, which could block a shutdown forever. */
  stopWaitingForDescriptors(): void {
    this.waitsForDescriptors = false;
  }

  /** Suppresses all further callbacks, because the process is about to exit. */
  abandon(): void {
    this.abandoned = true;
  }

  makeDirectory(name: string, done: Done<void>): void {
    const target = this.resolve(name);
    const complete = this.completion("make directory", done);
    // A directory is durable once its parent is synced, so sync the parent of each new one, from the top
    // down. Always do so for the node's own directories: the process that created them may have been killed
    // before its sync.
    const parents: string[] = [];
    for (let at = target; ; at = path.dirname(at)) {
      parents.unshift(at);
      if (path.dirname(at) === at) break;
    }
    const make = (at: number): void => {
      const directory = parents[at];
      if (directory === undefined) {
        complete(undefined, undefined);
        return;
      }
      const sync = (must: boolean): void =>
        this.syncPath(path.dirname(directory), (failed) =>
          failed === null || (!must && failed.code !== "EIO") ? make(at + 1) : complete(failed, undefined),
        );
      const own = directory === this.root || directory.startsWith(`${this.root}${path.sep}`);
      fs.mkdir(directory, own ? ownerOnlyDirectory : undefined, (error) => {
        if (error === null) return sync(true);
        // The directory may already exist, or its parent may be read-only. It only has to exist.
        fs.stat(directory, (missing, stat) => {
          if (missing?.code === "EIO") complete(missing, undefined);
          else if (missing !== null || !stat.isDirectory()) complete(error, undefined);
          // We may lack permission to open the parent of the node's directory.
          else if (own) sync(directory !== this.root);
          else make(at + 1);
        });
      });
    };
    make(0);
  }

  list(name: string, done: Done<readonly string[]>): void {
    const complete = this.completion("list", done);
    const directory = this.resolve(name);
    this.withDescriptor<string[]>(
      directory,
      (done) => fs.readdir(directory, done),
      (error, names) => {
        if (error !== null) return complete(error, []);
        complete(undefined, names.filter((entry) => !isLockName(entry)).sort());
      },
    );
  }

  open(name: string, mode: "existing" | "new", done: Done<DiskFile>): void {
    const file = this.resolve(name);
    const complete = this.completion("open", done);
    const opened = (error: NodeJS.ErrnoException | null, fd: number): void => {
      if (error !== null) return complete(error, undefined as never);
      this.trackPath(fd, file, (closing) =>
        complete(
          undefined,
          new OpenFile({
            fd,
            path: file,
            name,
            meter: this.meter,
            complete: this.completion,
            closing,
          }),
        ),
      );
    };
    this.openWithRetry(file, mode === "new" ? "wx+" : "r+", opened);
  }

  rename(from: string, to: string, done: Done<void>): void {
    const complete = this.completion("rename", done);
    const [source, target] = [this.resolve(from), this.resolve(to)];
    const replaced = this.pathWatcher?.changing(target);
    const moved = this.pathWatcher?.changing(source);
    const rename = (renamed: fs.NoParamCallback): void => fs.rename(source, target, renamed);
    retryWhileBusy(rename, (error) => {
      replaced?.(error === null ? undefined : target);
      moved?.(error === null ? target : source);
      complete(error ?? undefined, undefined);
    });
  }

  remove(name: string, done: Done<void>): void {
    const complete = this.completion("remove", done);
    const file = this.resolve(name);
    const removed = this.pathWatcher?.changing(file);
    const unlink = (unlinked: fs.NoParamCallback): void => fs.unlink(file, unlinked);
    retryWhileBusy(unlink, (error) => {
      removed?.(error === null ? undefined : file);
      complete(error ?? undefined, undefined);
    });
  }

  syncDirectory(name: string, done: Done<void>): void {
    const complete = this.completion("sync directory", done);
    this.syncPath(this.resolve(name), (error) => complete(error ?? undefined, undefined));
  }

  lock(directory: string, done: Done<DiskLock>): void {
    const complete = this.completion("lock", done);
    lockDirectory(this.resolve(directory), this.answer).then(
      (lock) =>
        complete(undefined, {
          release: (released) => {
            const onReleased = this.completion("release lock", released);
            lock.release().then(
              () => onReleased(undefined, undefined),
              (error: Error) => onReleased(error, undefined),
            );
          },
        }),
      (error: Error) => complete(error, undefined as never),
    );
  }

  watch(lost: (fault: DiskFault) => void, except: readonly string[] = []): void {
    this.unwatched = except.map((name) => this.resolve(name));
    this.pathWatcher = new PathWatcher((fault) => {
      if (this.abandoned) return;
      this.turns.enter();
      lost(fault);
    });
  }

  /**
   * Records which file the path refers to. @param done receives a function to call before the file is closed.
   */
  private trackPath(fd: number, file: string, done: (closing: () => void) => void): void {
    const { pathWatcher } = this;
    if (pathWatcher === undefined || this.unwatched.includes(path.dirname(file))) return done(noop);
    fs.fstat(fd, (error, stat) => {
      // If fstat fails, reads and writes of the file will report the problem.
      if (error !== null) return done(noop);
      done(pathWatcher.opened({ path: file, device: stat.dev, inode: stat.ino }));
    });
  }

  /**
   * Runs each completion in its own turn, and converts errors to faults. Open files share this function
   * instead of a closure created in `open`, which would retain the opener's callback and its captured data
   * for as long as the file is open.
   */
  private readonly completion = <T>(operation: string, done: Done<T>): Done<T> => {
    const inFlight = { startedAt: performance.now() };
    this.operations.add(inFlight);
    return (error, value) => {
      this.operations.delete(inFlight);
      if (this.abandoned) return;
      this.turns.enter();
      if (error === undefined) done(undefined, value);
      else done(diskFaultOf(error, operation), value);
    };
  };

  private resolve(name: string): string {
    if (name === "" || name === ".") return this.root;
    const inside = name.split("/").every((part) => part !== "" && part !== "." && part !== "..");
    assert(inside && !/[\\\0]/.test(name), "a path must stay inside the node's directory");
    return this.hasAllDrives ? nativePath(`/${name}`) : path.join(this.root, name);
  }

  private openWithRetry(file: string, flags: string, done: HostDone<number>): void {
    this.withDescriptor<number>(file, (opened) => fs.open(file, flags, ownerOnly, opened), done);
  }

  /**
   * Retries an operation until a file descriptor is available. Clients may have used them all, on every node
   * at once. The failed attempt had no effect, and the disk is healthy.
   */
  private withDescriptor<T>(file: string, call: (done: HostDone<T>) => void, done: HostDone<T>): void {
    let isWaiting = false;
    const attempt = (): void =>
      call((error, value) => {
        const missing = error?.code === "EMFILE" || error?.code === "ENFILE";
        if (!missing || !this.waitsForDescriptors) {
          if (isWaiting) this.waiting -= 1;
          return done(error, value);
        }
        if (!isWaiting) {
          this.waiting += 1;
          this.onStarved(file);
        }
        isWaiting = true;
        setTimeout(attempt, descriptorWaitMs);
      });
    attempt();
  }

  /** Syncs a directory, which makes its entries durable. */
  private syncPath(directory: string, done: (error: NodeJS.ErrnoException | null) => void): void {
    const finish: typeof done = (error) =>
      done(error !== null && isDirectorySyncUnsupported(error) ? null : error);
    this.openWithRetry(directory, directorySyncMode(), (error, fd) => {
      if (error !== null) return finish(error);
      fs.fsync(fd, (failed) => fs.close(fd, (closed) => finish(failed ?? closed ?? null)));
    });
  }
}
