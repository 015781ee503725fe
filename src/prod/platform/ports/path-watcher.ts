import * as fs from "node:fs";
import * as os from "node:os";
import { DiskFault } from "../../../core/io/disk.ts";

/** An open file, and the path at which it must be found. */
export interface WatchedFile {
  /** Undefined while the node itself is renaming or removing it. */
  path: string | undefined;
  readonly device: number;
  readonly inode: number;
}

const checkIntervalMs = 1_000;
/** Files are checked round-robin, this many at a time, so that a long log costs no more than a short one. */
const filesPerCheckMax = 256;

/**
 * Periodically checks that open files are still at their paths. If a directory is removed, replaced or
 * mounted over, writes to its open files still succeed, but the data is lost when the process exits.
 */
export class PathWatcher {
  private readonly files = new Set<WatchedFile>();
  private readonly onLost: (fault: DiskFault) => void;
  private checking = false;
  private reported = false;

  /** @param onLost is called at most once. */
  constructor(onLost: (fault: DiskFault) => void) {
    this.onLost = onLost;
  }

  /** @returns a function to call before the file is closed. */
  opened(file: WatchedFile): () => void {
    this.files.add(file);
    this.scheduleCheck();
    return () => void this.files.delete(file);
  }

  /**
   * Announces a rename or removal. @returns a function to call with the resulting path, or undefined if there
   * is none.
   */
  changing(path: string): (now: string | undefined) => void {
    const changed = [...this.files].filter((file) => file.path === path);
    for (const file of changed) file.path = undefined;
    return (now) => {
      for (const file of changed) file.path = now;
    };
  }

  private scheduleCheck(): void {
    if (this.checking || this.reported || this.files.size === 0) return;
    this.checking = true;
    setTimeout(() => this.check([...this.files].slice(0, filesPerCheckMax)), checkIntervalMs).unref();
  }

  /** Checks one file at a time, so that a hung disk blocks only one Node.js thread. */
  private check([file, ...rest]: readonly WatchedFile[]): void {
    if (file === undefined) {
      this.checking = false;
      return this.scheduleCheck();
    }
    const { path } = file;
    if (path === undefined || !this.files.delete(file)) return this.check(rest);
    // Move it to the back of the queue.
    this.files.add(file);
    fs.stat(path, (error, found) => {
      const gone = error === null ? !isSame(file, found) : isGone(error);
      // The node may have closed, renamed or removed the file in the meantime.
      if (!gone || file.path !== path || !this.files.has(file)) return this.check(rest);
      this.reported = true;
      const how = error === null ? "has been replaced" : "has been deleted";
      this.onLost(
        new DiskFault("missing", `${path} ${how}, although this process has it open`, error ?? undefined),
      );
    });
  }
}

function isSame({ device, inode }: WatchedFile, { dev, ino }: fs.Stats): boolean {
  return dev === device && ino === inode;
}

/** After any other error the file may still exist. */
function isGone({ code, errno }: NodeJS.ErrnoException): boolean {
  // A file that another machine removed from a shared file system gives ESTALE, which Node.js has no name
  // for.
  return code === "ENOENT" || code === "ENOTDIR" || errno === -os.constants.errno.ESTALE;
}
