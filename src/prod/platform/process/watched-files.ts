import * as fs from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { LogError } from "../../../core/base/errors.ts";

const pollIntervalMs = 500;

export interface FileWatcher<T> {
  changed?(value: T, previous: T): void;
  /** Called after each poll. If no watcher has it, a fault becomes a warning of the process. */
  checked?(fault: LogError | undefined): void;
}

/** Paths, by the name of their setting. */
export type NamedFiles = Readonly<Record<string, string>>;

const versionOf = ({ ino, size, mtimeMs, ctimeMs }: fs.Stats): string =>
  `${ino} ${size} ${mtimeMs} ${ctimeMs}`;
const unreadable = "unreadable";

/**
 * A value that follows its files, and keeps the last valid version. It polls while it has watchers, because file events
 * miss a replaced symbolic link, as in a Kubernetes secret. Without watchers, it checks the files at each use.
 */
export class WatchedFiles<T> {
  readonly files: NamedFiles;
  /** Why the files on disk are not in use. */
  fault: LogError | undefined;
  private readonly read: (previous?: T) => T;
  private readonly watchers = new Set<FileWatcher<T>>();
  private value: T;
  private timer: NodeJS.Timeout | undefined;
  private isPolling = false;
  /** The files' version at the previous poll, and the one that `value` came from. */
  private seen: string;
  private loaded: string;

  /** @param read throws LogError if the files are invalid. The constructor passes that on. */
  constructor(files: NamedFiles, read: (previous?: T) => T) {
    this.files = files;
    this.read = read;
    this.loaded = this.versionNow();
    this.seen = this.loaded;
    this.value = read();
  }

  get current(): T {
    if (this.watchers.size === 0) this.load(this.versionNow());
    return this.value;
  }

  /** @returns a function that stops watching. */
  watch(watcher: FileWatcher<T>): () => void {
    if (this.watchers.size === 0) this.timer = setInterval(() => void this.poll(), pollIntervalMs).unref();
    this.watchers.add(watcher);
    return () => {
      if (this.watchers.delete(watcher) && this.watchers.size === 0) clearInterval(this.timer);
    };
  }

  async poll(): Promise<void> {
    // A hung mount must not occupy the threads that sync the log, so there is one call at a time.
    if (this.isPolling) return;
    this.isPolling = true;
    const versions: string[] = [];
    for (const file of Object.values(this.files))
      versions.push(await fs.promises.stat(file).then(versionOf, () => unreadable));
    this.isPolling = false;
    const version = versions.join();
    // A file that is still being written may lack a CA or a DENY entry, so wait until it stays the same.
    if (version === this.seen) this.load(version);
    this.seen = version;
    for (const watcher of this.watchers) watcher.checked?.(this.fault);
  }

  private versionNow(): string {
    const versions = Object.values(this.files).map((file) => {
      try {
        return versionOf(fs.statSync(file));
      } catch {
        return unreadable;
      }
    });
    return versions.join();
  }

  /** Invalid files are read again each time, because a certificate can become valid without a change. */
  private load(version: string): void {
    if (version === this.loaded && this.fault === undefined) return;
    const previous = this.value;
    try {
      const value = this.read(previous);
      // A write began after the poll.
      if (version !== this.versionNow()) return;
      this.value = value;
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      return this.fail(error);
    }
    this.loaded = version;
    this.fault = undefined;
    // Operators wait for the report of a change, and Kubernetes replaces all files of a secret when one changes.
    if (isDeepStrictEqual(this.value, previous)) return;
    for (const watcher of [...this.watchers]) watcher.changed?.(this.value, previous);
  }

  private fail({ code, message }: LogError): void {
    const fault = new LogError(code, `${message}. The last valid version stays in force.`);
    if (fault.message !== this.fault?.message && ![...this.watchers].some(({ checked }) => checked))
      process.emitWarning(fault.message, { code: "QUORUMLOG_RELOAD_FAILED" });
    this.fault = fault;
  }
}

/** Kept beside the values, because settings are plain data that programs may also build or copy themselves. */
const sources = new WeakMap<object, unknown>();

/** Reads a value from files. `sourceOf` and `latest` find its later versions. @throws what `read` throws. */
export function readWatched<T extends object>(files: NamedFiles, read: (previous?: T) => T): T {
  if (Object.keys(files).length === 0) return read();
  const source = new WatchedFiles(files, read);
  const initial = source.current;
  sources.set(initial, source);
  return initial;
}

/** @returns undefined for a value that did not come from files. */
export function sourceOf<T extends object>(initial: T | undefined): WatchedFiles<T> | undefined {
  return initial && (sources.get(initial) as WatchedFiles<T> | undefined);
}

export function latest<T extends object>(initial: T): T {
  return sourceOf(initial)?.current ?? initial;
}
