import type { Done } from "../../../../core/base/task.ts";
import type { Micros } from "../../../../core/base/units.ts";
import type { Clock } from "../../../../core/io/clock.ts";
import { type Disk, DiskFault, type DiskFile } from "../../../../core/io/disk.ts";

/** What a rename does if its target exists. `removes-first` is not atomic. */
export type RenameOver = "atomic" | "refused" | "removes-first";

export interface FileServer {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly renameOver: RenameOver;
  /** The new files that are still open. As on NFS, removing one only hides it. */
  readonly beingWritten: Set<string>;
}

/** One machine's mount of a shared disk. The machine may stall just before any change to a directory. */
export class Mount implements Disk {
  /** How often it has stalled. */
  stalls = 0;
  private readonly disk: Disk;
  private readonly clock: Clock;
  private readonly renameOver: RenameOver;
  private readonly beingWritten: Set<string>;
  private readonly stallBefore: (operation: "open" | "rename" | "remove", path: string) => Micros;
  private stalledUntil: Micros = 0;

  constructor({ disk, clock, renameOver, beingWritten }: FileServer, stallBefore: Mount["stallBefore"]) {
    this.disk = disk;
    this.clock = clock;
    this.renameOver = renameOver;
    this.beingWritten = beingWritten;
    this.stallBefore = stallBefore;
  }

  private submit(call: () => void, stall: Micros = 0): void {
    const now = this.clock.monotonic();
    if (stall > 0 && now >= this.stalledUntil) {
      this.stalls += 1;
      this.stalledUntil = now + stall;
    }
    if (now >= this.stalledUntil) call();
    else this.clock.at(this.stalledUntil, call);
  }

  makeDirectory(path: string, done: Done<void>): void {
    this.submit(() => this.disk.makeDirectory(path, done));
  }

  list(path: string, done: Done<readonly string[]>): void {
    this.submit(() => this.disk.list(path, done));
  }

  open(path: string, mode: "existing" | "new", done: Done<DiskFile>): void {
    const { disk, beingWritten } = this;
    const create = (): void => {
      beingWritten.add(path);
      disk.open(path, "new", (error, file) => {
        if (error !== undefined) return done(error, file);
        done(undefined, {
          read: (offset, length, then) => file.read(offset, length, then),
          write: (offset, parts, then) => file.write(offset, parts, then),
          writeSynced: (offset, parts, then) => file.writeSynced(offset, parts, then),
          sync: (then) => file.sync(then),
          truncate: (length, then) => file.truncate(length, then),
          size: (then) => file.size(then),
          close: (then) => {
            beingWritten.delete(path);
            file.close(then);
          },
        });
      });
    };
    this.submit(mode === "new" ? create : () => disk.open(path, mode, done), this.stallBefore("open", path));
  }

  rename(from: string, to: string, done: Done<void>): void {
    const { disk, renameOver } = this;
    const exists = (path: string, then: (isThere: boolean) => void): void => {
      const at = path.lastIndexOf("/");
      disk.list(path.slice(0, at), (error, names) =>
        error === undefined ? then(names.includes(path.slice(at + 1))) : done(error, undefined),
      );
    };
    const rename = (): void => disk.rename(from, to, done);
    const replace = (): void => {
      if (renameOver === "refused") return done(new DiskFault("exists", `${to} exists`), undefined);
      exists(from, (isThere) => (isThere ? disk.remove(to, rename) : rename()));
    };
    this.submit(
      renameOver === "atomic" ? rename : () => exists(to, (isThere) => (isThere ? replace() : rename())),
      this.stallBefore("rename", to),
    );
  }

  remove(path: string, done: Done<void>): void {
    const { disk, clock, beingWritten } = this;
    const hidden = (): string => `${path.slice(0, path.lastIndexOf("/"))}/.nfs${clock.monotonic()}`;
    const remove = (): void =>
      beingWritten.has(path) ? disk.rename(path, hidden(), done) : disk.remove(path, done);
    this.submit(remove, this.stallBefore("remove", path));
  }

  syncDirectory(path: string, done: Done<void>): void {
    this.submit(() => this.disk.syncDirectory(path, done));
  }

  watch(): void {}

  lock(directory: string, done: Parameters<Disk["lock"]>[1]): void {
    this.clock.soon(() => done(new DiskFault("io", `${directory} cannot be locked`), undefined as never));
  }
}
