import type { Done } from "../../core/base/task.ts";
import { DiskFault, type DiskFile } from "../../core/io/disk.ts";
import type { DiskWorld } from "./disk.ts";
import type { SimFile } from "./sim-file.ts";

/** An open file on a simulated disk. Valid until the process exits. */
export class SimOpenFile implements DiskFile {
  private readonly world: DiskWorld;
  private readonly file: SimFile;
  readonly path: string;

  constructor(world: DiskWorld, file: SimFile, path: string) {
    this.world = world;
    this.file = file;
    this.path = path;
  }

  private on(bytes: number): { readonly path: string; readonly bytes: number } {
    return { path: this.path, bytes };
  }

  read(offset: number, length: number, done: Done<Uint8Array>): void {
    this.world.submit("read", this.on(length), done, () => this.world.readBack(this.file, offset, length));
  }

  write(offset: number, parts: readonly Uint8Array[], done: Done<void>): void {
    const { world, file } = this;
    let length = 0;
    for (const part of parts) length += part.length;
    const n = ++world.completionCount;
    const grows = offset + length > file.length;
    const full = this.diskFullError(offset + length);
    // The page cache changes immediately, so any part of the write may survive a crash before completion.
    if (full === undefined && length > 0) {
      world.requested({ kind: "write", path: this.path, file, offset, length, parts });
      if (offset < file.end) world.onOverwrite?.(this.path);
      world.writing(file, offset, parts, length);
      file.write(offset, parts, n);
    }
    world.submit("write", { path: this.path, bytes: length, parts }, done, (failed) => {
      if (grows) world.refused.grew(this.path, full === undefined);
      if (full !== undefined) throw full;
      if (failed === undefined && length > 0) file.completed(offset, length, n, ++world.completionCount);
    });
  }

  /** A write and then a sync, each with its own faults. A crash can occur between them. */
  writeSynced(offset: number, parts: readonly Uint8Array[], done: Done<void>): void {
    this.write(offset, parts, (error) => {
      if (error !== undefined) return done(error, undefined);
      const end = parts.reduce((sum, part) => sum + part.length, offset);
      this.syncRange(offset, end, done);
    });
  }

  sync(done: Done<void>): void {
    this.syncRange(0, Number.POSITIVE_INFINITY, done);
  }

  private syncRange(from: number, to: number, done: Done<void>): void {
    const { world, file } = this;
    const mark = world.completionCount;
    file.onSyncStarted();
    const execute = (failed: DiskFault | undefined): void => {
      file.syncDone(mark, failed === undefined, from, to);
      if (!world.filesDeletedExternally && !world.tree.names(file))
        world.trace.fault(world.host.id, "nameless-sync", this.path);
    };
    world.submit("sync", this.on(0), done, execute);
  }

  truncate(length: number, done: Done<void>): void {
    const { world, file } = this;
    world.requested({ kind: "truncate", path: this.path, file, length });
    const full = this.diskFullError(length);
    world.submit("write", { ...this.on(0), verb: "truncate" }, done, (failed) => {
      if (full !== undefined) throw full;
      if (failed !== undefined) return;
      world.completionCount += 2;
      file.truncate(length, world.completionCount - 1, world.completionCount);
    });
  }

  size(done: Done<number>): void {
    this.world.submit("read", this.on(0), done, () => this.file.length);
  }

  close(done: Done<void>): void {
    this.world.open.delete(this);
    // Important data was synced earlier, so a failed close would mean nothing. Closes never fail here.
    this.world.submit("write", { ...this.on(0), neverFails: true, verb: "close" }, done, () => undefined);
  }

  private diskFullError(end: number): DiskFault | undefined {
    try {
      this.world.reserve(end - this.file.length, this.path);
    } catch (error) {
      if (error instanceof DiskFault) return error;
      throw error;
    }
    return undefined;
  }
}
