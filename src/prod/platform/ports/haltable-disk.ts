import type { Done } from "../../../core/base/task.ts";
import type { Disk, DiskFault, DiskFile, DiskLock } from "../../../core/io/disk.ts";
import type { Handles } from "../process/handles.ts";
import { promised } from "../process/promised.ts";

type Close = (done: Done<void>) => void;

/**
 * A disk that stops with `Handles.halt`, as for a killed process: operations in flight finish without a
 * callback, later ones never begin, and files and locks are released without a sync.
 */
export class HaltableDisk implements Disk {
  private readonly disk: Disk;
  private readonly handles: Handles;
  /** The files and locks whose release has not begun, the oldest first. */
  private readonly held = new Set<Close>();
  private inFlight = 0;
  private onIdle: (() => void) | undefined;

  constructor(disk: Disk, handles: Handles) {
    this.disk = disk;
    this.handles = handles;
    handles.add(() => this.releaseAll());
  }

  makeDirectory(path: string, done: Done<void>): void {
    this.run(done, (end) => this.disk.makeDirectory(path, end));
  }

  list(path: string, done: Done<readonly string[]>): void {
    this.run(done, (end) => this.disk.list(path, end));
  }

  open(path: string, mode: "existing" | "new", done: Done<DiskFile>): void {
    this.run(done, (end) =>
      this.disk.open(path, mode, (error, file) => end(error, error === undefined ? this.fileOf(file) : file)),
    );
  }

  rename(from: string, to: string, done: Done<void>): void {
    this.run(done, (end) => this.disk.rename(from, to, end));
  }

  remove(path: string, done: Done<void>): void {
    this.run(done, (end) => this.disk.remove(path, end));
  }

  syncDirectory(path: string, done: Done<void>): void {
    this.run(done, (end) => this.disk.syncDirectory(path, end));
  }

  watch(lost: (fault: DiskFault) => void, except?: readonly string[]): void {
    this.disk.watch(lost, except);
  }

  lock(directory: string, done: Done<DiskLock>): void {
    this.run(done, (end) =>
      this.disk.lock(directory, (error, lock) =>
        end(error, error === undefined ? { release: this.hold(lock.release.bind(lock)) } : lock),
      ),
    );
  }

  private fileOf(file: DiskFile): DiskFile {
    return {
      read: (offset, length, done) => this.run(done, (end) => file.read(offset, length, end)),
      write: (offset, parts, done) => this.run(done, (end) => file.write(offset, parts, end)),
      writeSynced: (offset, parts, done) => this.run(done, (end) => file.writeSynced(offset, parts, end)),
      sync: (done) => this.run(done, (end) => file.sync(end)),
      truncate: (length, done) => this.run(done, (end) => file.truncate(length, end)),
      size: (done) => this.run(done, (end) => file.size(end)),
      close: this.hold((done) => file.close(done)),
    };
  }

  private hold(close: Close): Close {
    this.held.add(close);
    return (done) =>
      this.run(done, (end) => {
        this.held.delete(close);
        close(end);
      });
  }

  private run<T>(done: Done<T>, operation: (end: Done<T>) => void): void {
    if (this.handles.isHalted) return;
    this.inFlight += 1;
    operation((error, value) => {
      this.inFlight -= 1;
      if (!this.handles.isHalted) done(error, value);
      else if (this.inFlight === 0) this.onIdle?.();
    });
  }

  /** The lock was taken first, and so is released last. */
  private async releaseAll(): Promise<void> {
    if (this.inFlight > 0)
      await new Promise<void>((resolve) => {
        this.onIdle = resolve;
      });
    for (const close of [...this.held].reverse()) await promised(close);
  }
}
