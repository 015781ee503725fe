import type { Done } from "../base/task.ts";
import { type Disk, type DiskFile, isFull } from "../io/disk.ts";

/** How many segments a log keeps open, besides those being read or written. */
export const openSegmentsDefault = 64;

/**
 * An LRU cache of open segment files, which keeps the process within its file descriptor limit. A closed file
 * is reopened on demand.
 */
export class OpenFiles {
  readonly disk: Disk;
  private readonly openMax: number;
  /** Files that are open or being opened, least recently used first. */
  private readonly open = new Set<CachedFile>();
  /** Pinned files: the active segment and the next one. */
  private written: DiskFile | undefined;
  private next: DiskFile | undefined;
  /** The last file of `open`, if it is known. Appends use the same one again and again. */
  private newest: CachedFile | undefined;

  constructor(disk: Disk, openMax: number) {
    this.disk = disk;
    this.openMax = openMax;
  }

  /** Takes over an open file that can be reopened at `path`. */
  adopt(path: string, file: DiskFile): DiskFile {
    const cached = new CachedFile(this, path, file);
    this.touch(cached);
    this.closeIdle();
    return cached;
  }

  /** Pins the active segment, so that appends never depend on opening a file. */
  pin(file: DiskFile): void {
    this.written = file;
  }

  /** Pins the next segment. */
  pinNext(file: DiskFile): void {
    this.next = file;
  }

  isOpen(file: DiskFile): boolean {
    return file instanceof CachedFile && this.open.has(file);
  }

  touch(file: CachedFile): void {
    if (file === this.newest) return;
    this.open.delete(file);
    this.open.add(file);
    this.newest = file;
  }

  closed(file: CachedFile): void {
    this.newest = undefined;
    this.open.delete(file);
  }

  closeIdle(): void {
    let excess = this.open.size - this.openMax;
    if (excess <= 0) return;
    for (const file of this.open) {
      if (file !== this.written && file !== this.next && file.closeIdle()) excess -= 1;
      if (excess === 0) return;
    }
  }
}

/** A file that is opened on demand. */
class CachedFile implements DiskFile {
  private readonly files: OpenFiles;
  private readonly path: string;
  private file: DiskFile | undefined;
  /** Operations waiting for the file to be reopened. */
  private readonly waiting: Done<DiskFile>[] = [];
  private inFlight = 0;
  /** Counts of modifications that need a sync: started, completed and synced. */
  private changes = 0;
  private completed = 0;
  private synced = 0;
  /**
   * After a failed write or sync the file stays open, because a new descriptor would not report the error.
   */
  private broken = false;

  constructor(files: OpenFiles, path: string, file: DiskFile) {
    this.files = files;
    this.path = path;
    this.file = file;
  }

  /** @returns false if the file must stay open: it is in use or has unsynced writes. */
  closeIdle(): boolean {
    const { file } = this;
    if (file === undefined || this.inFlight > 0 || this.broken || this.synced < this.changes) return false;
    this.detach();
    // All writes are durable, so a failed close loses nothing.
    file.close(() => undefined);
    return true;
  }

  read(offset: number, length: number, done: Done<Uint8Array>): void {
    this.use(done, (file, end) => file.read(offset, length, end));
  }

  write(offset: number, parts: readonly Uint8Array[], done: Done<void>): void {
    this.change(done, (file, end) => file.write(offset, parts, end));
  }

  writeSynced(offset: number, parts: readonly Uint8Array[], done: Done<void>): void {
    this.use(this.trackingErrors(done), (file, end) => file.writeSynced(offset, parts, end));
  }

  sync(done: Done<void>): void {
    // Modifications still in flight may not be covered by this sync.
    const covered = this.completed === this.changes ? this.changes : this.synced;
    const watched = this.trackingErrors((error) => {
      if (error === undefined) this.synced = Math.max(this.synced, covered);
      done(error, undefined);
    });
    this.use(watched, (file, end) => file.sync(end));
  }

  truncate(length: number, done: Done<void>): void {
    this.change(done, (file, end) => file.truncate(length, end));
  }

  size(done: Done<number>): void {
    this.use(done, (file, end) => file.size(end));
  }

  /** No method may be called afterwards. Completes synchronously if the file is not open. */
  close(done: Done<void>): void {
    if (!this.files.isOpen(this)) return done(undefined, undefined);
    this.use(done, (file, end) => {
      this.detach();
      file.close(end);
    });
  }

  private detach(): void {
    this.file = undefined;
    this.files.closed(this);
  }

  private change(done: Done<void>, begin: (file: DiskFile, end: Done<void>) => void): void {
    this.changes += 1;
    const watched = this.trackingErrors((error) => {
      this.completed += 1;
      done(error, undefined);
    });
    this.use(watched, begin);
  }

  private trackingErrors(done: Done<void>): Done<void> {
    return (error) => {
      if (error !== undefined && !isFull(error)) this.broken = true;
      done(error, undefined);
    };
  }

  private use<T>(done: Done<T>, begin: (file: DiskFile, end: Done<T>) => void): void {
    this.inFlight += 1;
    const end: Done<T> = (error, value) => {
      this.inFlight -= 1;
      done(error, value);
      this.files.closeIdle();
    };
    this.files.touch(this);
    if (this.file !== undefined) return begin(this.file, end);
    this.reopen((error, file) => (error === undefined ? begin(file, end) : end(error, undefined as never)));
  }

  private reopen(then: Done<DiskFile>): void {
    this.waiting.push(then);
    if (this.waiting.length > 1) return;
    this.files.disk.open(this.path, "existing", (error, file) => {
      if (error === undefined) this.file = file;
      else this.files.closed(this);
      for (const one of this.waiting.splice(0)) one(error, file);
    });
  }
}
