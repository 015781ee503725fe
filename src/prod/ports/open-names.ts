import * as fs from "node:fs";
import * as os from "node:os";
import { DiskFault } from "../../core/io/disk.ts";

/** An open file, and the path at which it must be found. */
export interface NamedFile {
  /** Undefined while the node itself is renaming or removing it. */
  path: string | undefined;
  readonly device: number;
  readonly inode: number;
}

const lookMs = 1_000;
/** Files are checked round-robin, this many at a time, so that a long log costs no more than a short one. */
const filesOfLookMax = 256;

/**
 * Periodically checks that open files are still at their paths. If a directory is removed, replaced or
 * mounted over, writes to its open files still succeed, but the data is lost when the process exits.
 */
export class OpenNames {
  private readonly files = new Set<NamedFile>();
  private readonly lost: (fault: DiskFault) => void;
  private looking = false;
  private told = false;

  /** @param onLost is called at most once. */
  constructor(lost: (fault: DiskFault) => void) {
    this.lost = lost;
  }

  /** @returns a function to call before the file is closed. */
  opened(file: NamedFile): () => void {
    this.files.add(file);
    this.lookSoon();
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

  private lookSoon(): void {
    if (this.looking || this.told || this.files.size === 0) return;
    this.looking = true;
    setTimeout(() => this.look([...this.files].slice(0, filesOfLookMax)), lookMs).unref();
  }

  /** Checks one file at a time, so that a hung disk blocks only one Node.js thread. */
  private look([file, ...rest]: readonly NamedFile[]): void {
    if (file === undefined) {
      this.looking = false;
      return this.lookSoon();
    }
    const { path } = file;
    if (path === undefined || !this.files.delete(file)) return this.look(rest);
    // Move it to the back of the queue.
    this.files.add(file);
    fs.stat(path, (error, found) => {
      const gone = error === null ? !isSame(file, found) : isGone(error);
      // The node may have closed, renamed or removed the file in the meantime.
      if (!gone || file.path !== path || !this.files.has(file)) return this.look(rest);
      this.told = true;
      const how = error === null ? "has been replaced" : "has been deleted";
      this.lost(
        new DiskFault("missing", `${path} ${how}, although this process has it open`, error ?? undefined),
      );
    });
  }
}

function isSame({ device, inode }: NamedFile, { dev, ino }: fs.Stats): boolean {
  return dev === device && ino === inode;
}

/** After any other error the file may still exist. */
function isGone({ code, errno }: NodeJS.ErrnoException): boolean {
  // A file that another machine removed from a shared file system gives ESTALE, which Node.js has no name
  // for.
  return code === "ENOENT" || code === "ENOTDIR" || errno === -os.constants.errno.ESTALE;
}
