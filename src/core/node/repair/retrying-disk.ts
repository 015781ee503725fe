import { type Done, runTask, type Task, wait } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import type { Disk, DiskFault, DiskFile, DiskLock } from "../../io/disk.ts";
import { readWithRetries } from "../../storage/retrying-read.ts";
import { retrying } from "./read-retry-budget.ts";

/**
 * Retries directory listings. A log must list its directory before creating or removing files, and a brief
 * disk reset would otherwise fail the node. Gives up when the retry budget is spent.
 */
export class RetryingDisk implements Disk {
  private readonly disk: Disk;
  private readonly clock: Clock;
  private readonly interval: Micros;

  constructor(disk: Disk, clock: Clock, interval: Micros) {
    this.disk = disk;
    this.clock = clock;
    this.interval = interval;
  }

  list(path: string, done: Done<readonly string[]>): void {
    const read = (): Task<readonly string[]> => wait((names) => this.disk.list(path, names));
    runTask(readWithRetries(read, retrying(this.clock, this.interval)), (error, names = []) =>
      done(error, names),
    );
  }

  makeDirectory(path: string, done: Done<void>): void {
    this.disk.makeDirectory(path, done);
  }

  open(path: string, mode: "existing" | "new", done: Done<DiskFile>): void {
    this.disk.open(path, mode, done);
  }

  rename(from: string, to: string, done: Done<void>): void {
    this.disk.rename(from, to, done);
  }

  remove(path: string, done: Done<void>): void {
    this.disk.remove(path, done);
  }

  syncDirectory(path: string, done: Done<void>): void {
    this.disk.syncDirectory(path, done);
  }

  watch(lost: (fault: DiskFault) => void, except?: readonly string[]): void {
    this.disk.watch(lost, except);
  }

  lock(directory: string, done: Done<DiskLock>): void {
    this.disk.lock(directory, done);
  }
}
