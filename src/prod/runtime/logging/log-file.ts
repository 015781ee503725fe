import * as fs from "node:fs";

/**
 * The variable in which `quorumlog start` passes each node's log file. It is not a configuration key, so it
 * does not start with QUORUMLOG_.
 */
export const logFileVariable = "_QUORUMLOG_LOG_FILE";

/** At this size the log is rotated to `.1`, replacing the previous one. */
const fileBytesMax = 16 * 1_024 * 1_024;
/** The limit on output buffered before the file is opened. */
const bufferBytesMax = 1_024 * 1_024;

/**
 * A log file of bounded size. Lines are buffered until it is opened, because a node that fails to lock its
 * directory must not write to the log of the node that holds the lock. Lines still buffered at exit go to
 * standard error.
 */
export class LogFile {
  private readonly path: string;
  private readonly bytesMax: number;
  private file: number | undefined;
  private bytes = 0;
  private buffered = "";

  constructor(path: string, bytesMax: number = fileBytesMax) {
    this.path = path;
    this.bytesMax = bytesMax;
    process.once("exit", () => this.flushToStderr());
  }

  /** Idempotent. @throws if the file cannot be opened. */
  open(): void {
    if (this.file !== undefined) return;
    this.file = fs.openSync(this.path, "a");
    this.bytes = fs.fstatSync(this.file).size;
    const { buffered } = this;
    this.buffered = "";
    if (buffered !== "") this.write(buffered);
  }

  /** Ignores a failure, which the next `open` reports. */
  tryOpen(): void {
    try {
      this.open();
    } catch {
      // Keep buffering.
    }
  }

  /** Synchronous, so that a crash loses no lines. A failed write does not stop the node. */
  write(text: string): void {
    if (this.file === undefined) {
      if (this.buffered.length < bufferBytesMax) this.buffered += text;
      return;
    }
    try {
      if (this.bytes > 0 && this.bytes + text.length > this.bytesMax) this.rotate(this.file);
      this.bytes += fs.writeSync(this.file, text);
    } catch {
      // For example, the disk is full.
    }
  }

  /** Reopens the path after the file was moved or removed. */
  reopen(): void {
    const old = this.file;
    // The first `open` will use the new file anyway.
    if (old === undefined) return;
    try {
      this.file = fs.openSync(this.path, "a");
      this.bytes = fs.fstatSync(this.file).size;
      fs.closeSync(old);
    } catch {
      // For example, out of descriptors or the directory is gone. Keep writing to the old file.
    }
  }

  private rotate(old: number): void {
    try {
      fs.renameSync(this.path, `${this.path}.1`);
    } catch (error) {
      // The previous attempt renamed the file, but had no space to create the new one.
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
    this.file = fs.openSync(this.path, "a");
    this.bytes = 0;
    fs.closeSync(old);
  }

  private flushToStderr(): void {
    try {
      if (this.buffered !== "") fs.writeSync(2, this.buffered);
    } catch {
      // Standard error is closed.
    }
  }
}
