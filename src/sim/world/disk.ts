import { concatBytes } from "../../core/base/bytes.ts";
import type { Done } from "../../core/base/task.ts";
import { type Micros, second } from "../../core/base/units.ts";
import { type Disk, DiskFault, type DiskFile, type DiskLock } from "../../core/io/disk.ts";
import type { Contents } from "./contents.ts";
import type { Decisions, Site } from "./decisions.ts";
import { type DiskOperation, errorKnobs, latencyKnobs } from "./disk-operation.ts";
import { FailedAllocations } from "./failed-allocations.ts";
import type { FileChange } from "./file-change.ts";
import { SimOpenFile } from "./open-file.ts";
import type { SimProcess } from "./process.ts";
import type { RandomStream, SeededRandom } from "./random.ts";
import { callEvent, eventKinds, type Scheduler, turnInput } from "./scheduler.ts";
import type { WorldSettings } from "./settings.ts";
import { DirectoryTree } from "./sim-directory.ts";
import { allZero, SimFile } from "./sim-file.ts";
import type { TraceSink } from "./trace-sink.ts";

const readOnlyPattern = /\/offsets-|\/ages$/;

/** A past write, kept so that the simulator can later turn it into a misdirected write. */
export interface WriteRecord {
  /** The write's number. */
  readonly n: number;
  readonly at: Micros;
  readonly file: SimFile;
  readonly offset: number;
  readonly before: Uint8Array;
  readonly content: Uint8Array;
}

/** Hooks that corrupt what the disk reads and writes. */
export interface DiskCorrupter {
  /** Returns the result of read number `n`: `bytes`, or a copy with stale or misdirected parts. */
  read(disk: DiskWorld, file: SimFile, offset: number, bytes: Uint8Array, n: number): Uint8Array;
  written(disk: DiskWorld, write: WriteRecord): void;
  /** A write is about to change this range, which clears any read fault in it. */
  overwritten(file: SimFile, offset: number, length: number): void;
}

/** A file system that is mounted at some top-level directories. */
export interface SimVolume {
  readonly directories: readonly string[];
  readonly total: number;
  /** The part of it that these directories may use. Other data fills the rest. */
  readonly available: number;
}

/** Transfer rate in bytes per microsecond, added to an operation's base latency. */
const bytesPerMicro = 1_000;
/** Larger writes zero-fill new segments, so misdirecting them would have no visible effect. */
const misdirectedBytesMax = 48 * 1_024;

/** How long a process takes to notice that its files were deleted. */
const deletionNoticeDelay: Micros = 2 * second;

/** One node's disk. It persists across restarts of the process. */
export class DiskWorld {
  readonly scheduler: Scheduler;
  readonly host: SimProcess;
  readonly tree: DirectoryTree = new DirectoryTree();
  /** Their limits apply in addition to that of the whole disk. */
  volumes: readonly SimVolume[] = [];
  /** Latency multiplier. */
  slowness = 1;
  /** Counts completed operations. A sync covers those that completed before it was submitted. */
  completionCount = 0;
  /** The operations that the process has submitted and that have not completed. */
  pendingCount = 0;
  /** Counts the reads that completed with an error. */
  failedReadCount = 0;
  /** The world's, unless this disk is spared its faults. */
  settings: WorldSettings;
  readonly contents: Contents;
  private readonly latency: RandomStream;
  private readonly slow: Site;
  /** Error decisions for operations of any kind, and for each kind. */
  private readonly errors: Site;
  private readonly errorsOf: { readonly [work in DiskOperation]: Site };
  private readonly stall: Site;
  private readonly survive: Site;
  private filledTo = Number.POSITIVE_INFINITY;
  readonly trace: TraceSink;
  /** Called before a file is created. */
  onNewFile: ((path: string) => void) | undefined;
  /** Called for every write that overwrites earlier data. */
  onOverwrite: ((path: string) => void) | undefined;
  onRemoval: ((path: string) => void) | undefined;
  /** Called with the new name before a file is renamed. */
  onRename: ((path: string) => void) | undefined;
  /** Checkers. They have no effect on the run. */
  readonly observers: ((change: FileChange) => void)[] = [];
  /** Set to inject corruption. */
  corrupter: DiskCorrupter | undefined;
  /** The next operation of this kind fails. */
  failNext: DiskOperation | undefined;
  /** The next sync of this file fails. */
  failSyncOf: string | undefined;
  /** All reads fail until this is cleared or the process restarts. */
  readsFail = false;
  private stalledUntil: Micros = 0;
  private busyUntil: Micros = 0;
  /** The latest random error of each kind. */
  private readonly failedAt = { read: -Infinity, write: -Infinity, sync: -Infinity };
  private reads = 0;
  private writes = 0;
  private operations = 0;
  private powerKeys = 0;
  private files = 0;
  private readonly locks = new Set<string>();
  /** Files that the process has open. */
  readonly open: Map<SimOpenFile, SimFile> = new Map();
  readonly refused: FailedAllocations = new FailedAllocations();
  private lost: ((fault: DiskFault) => void) | undefined;
  /** Files were deleted from outside while the process was running. */
  filesDeletedExternally = false;

  constructor(
    scheduler: Scheduler,
    host: SimProcess,
    options: {
      readonly settings: WorldSettings;
      readonly random: SeededRandom;
      readonly decisions: Decisions;
      readonly trace: TraceSink;
      readonly contents: Contents;
    },
  ) {
    this.scheduler = scheduler;
    this.host = host;
    this.settings = options.settings;
    this.contents = options.contents;
    this.latency = options.random.stream(`disk(${host.id})`);
    const site = (kind: string): Site =>
      options.decisions.site(kind, host.id, host.id, options.random.stream(`disk(${host.id}).${kind}`));
    this.slow = site("slow-disk-operation");
    this.errors = site("io-error");
    this.errorsOf = { read: site("read-error"), write: site("write-error"), sync: site("sync-error") };
    this.stall = site("stalled-disk");
    this.survive = site("unsynced-survives");
    this.trace = options.trace;
  }

  requested(change: FileChange): void {
    for (const observer of this.observers) observer(change);
  }

  newFile(): SimFile {
    this.files += 1;
    return new SimFile(this.files, this.contents, this.settings["disk.staleRead"] > 0);
  }

  /**
   * Completes an operation after its latency. `execute` runs at completion, is passed the injected error if
   * there is one, and may throw a DiskFault itself. An injected error is traced when the process receives it.
   */
  submit<T>(
    work: DiskOperation,
    on: {
      readonly path: string;
      readonly bytes: number;
      readonly neverFails?: boolean;
      readonly verb?: string;
      /** The data of a write. */
      readonly parts?: readonly Uint8Array[];
    },
    done: Done<T>,
    execute: (failed: DiskFault | undefined) => T,
  ): void {
    // A pending promise of a process that was killed in its last turn may still submit operations.
    if (!this.host.up) return;
    const n = this.operations++;
    this.pendingCount += 1;
    const { host, scheduler } = this;
    const { path, verb = work } = on;
    const hold = host.steps?.begin(work, verb, path);
    const failed =
      on.neverFails !== true && this.fails(work, n, path)
        ? new DiskFault("io", `${work} of ${path} failed on ${this.host.id}`)
        : undefined;
    const stall = this.stall.value(n, this.settings["disk.stall"], this.settings["disk.stallMax"]);
    if (stall > 0) this.stallFor(stall);
    const startsAt = Math.max(scheduler.now, this.stalledUntil);
    const at = this.writtenAt(startsAt, on.parts) + this.latencyOf(work, n, on.bytes);
    const completion = callEvent(eventKinds.disk, turnInput, host, n, () => {
      this.pendingCount -= 1;
      host.steps?.noteOperation(verb, path);
      if (failed !== undefined) this.trace.fault(host.id, "io-failed", `${work} ${path}`);
      let value: T;
      try {
        value = execute(failed);
        if (failed !== undefined) throw failed;
      } catch (error) {
        if (!(error instanceof DiskFault)) throw error;
        if (work === "read") this.failedReadCount += 1;
        // The process must receive the error that the trace shows, even on a full disk.
        done(failed ?? error, undefined as T);
        return;
      }
      done(undefined, value);
    });
    if (hold === undefined) scheduler.schedule(at, completion);
    else hold.resume = () => scheduler.schedule(Math.max(at, scheduler.now), completion);
  }

  /** Whether an operation that takes no time fails with an injected error. The caller performs it. */
  failsNow(work: DiskOperation, path: string): boolean {
    const failed = this.fails(work, this.operations++, path);
    if (failed) this.trace.fault(this.host.id, "io-failed", `${work} ${path}`);
    return failed;
  }

  private fails(work: DiskOperation, n: number, path: string): boolean {
    const { settings } = this;
    const named = work === "sync" && this.failSyncOf === path;
    const forced = this.failNext === work || named || (work === "read" && this.readsFail);
    if (named) this.failSyncOf = undefined;
    else if (this.failNext === work) this.failNext = undefined;
    const any = this.errors.occurs(n, settings["disk.ioError"]);
    const { now } = this.scheduler;
    if (!this.errorsOf[work].occurs(n, settings[errorKnobs[work]]) && !any)
      return forced || now < this.failedAt[work] + settings["disk.errorBurst"];
    this.failedAt[work] = now;
    return true;
  }

  /** No new operation completes within `span`. */
  stallFor(span: Micros): void {
    this.stalledUntil = Math.max(this.stalledUntil, this.scheduler.now + span);
  }

  /** Ends any stall and cancels injected errors. */
  recover(): void {
    this.stalledUntil = 0;
    this.failNext = undefined;
    this.failSyncOf = undefined;
    this.readsFail = false;
  }

  /** Returns the result of a read, which may contain stale or misdirected content. */
  readBack(file: SimFile, offset: number, length: number): Uint8Array {
    const bytes = file.read(offset, length);
    return this.corrupter?.read(this, file, offset, bytes, this.reads++) ?? bytes;
  }

  /** A write is about to change a file. */
  writing(file: SimFile, offset: number, parts: readonly Uint8Array[], length: number): void {
    const n = this.writes++;
    if (this.corrupter === undefined) return;
    this.corrupter.overwritten(file, offset, length);
    if (this.settings["disk.misdirectedWrite"] <= 0 || length > misdirectedBytesMax) return;
    const content = concatBytes(parts);
    const before = new Uint8Array(length);
    before.set(file.read(offset, length));
    this.corrupter.written(this, { n, at: this.scheduler.now, file, offset, before, content });
  }

  lock(directory: string): void {
    if (this.locks.has(directory)) throw new DiskFault("locked", `${directory} is locked`);
    this.locks.add(directory);
  }

  unlock(directory: string): void {
    this.locks.delete(directory);
  }

  /** Fills the disk from outside until only this many bytes are free. Infinity frees the space again. */
  fill(freeBytes: number): void {
    const isFree = freeBytes === Number.POSITIVE_INFINITY;
    this.filledTo = isFree ? freeBytes : this.used + freeBytes;
    if (isFree) this.refused.onSpaceFreed();
  }

  get used(): number {
    let used = 0;
    for (const file of this.tree.files()) used += file.length;
    return used;
  }

  /** Infinity if the disk has no limit. */
  get freeBytes(): number {
    const setting = this.settings["disk.capacityBytes"];
    const capacity = Math.min(this.filledTo, setting === 0 ? Number.POSITIVE_INFINITY : setting);
    return capacity === Number.POSITIVE_INFINITY ? capacity : Math.max(0, capacity - this.used);
  }

  usedIn(directories: readonly string[]): number {
    let used = 0;
    for (const directory of directories)
      for (const file of this.tree.directory(directory).entries.values())
        if (file instanceof SimFile) used += file.length;
    return used;
  }

  volumeOf(path: string): SimVolume | undefined {
    return this.volumes.find(({ directories }) => directories.includes(path.split("/")[0] ?? ""));
  }

  /** The free space for a file or a directory. */
  freeBytesAt(path: string): number {
    const volume = this.volumeOf(path);
    if (volume === undefined) return this.freeBytes;
    return Math.min(this.freeBytes, Math.max(0, volume.available - this.usedIn(volume.directories)));
  }

  /** @throws DiskFault full if the disk has no space for `more` bytes. */
  reserve(more: number, path = ""): void {
    if (more > 0 && more > this.freeBytesAt(path))
      throw new DiskFault("full", `no room for ${more} bytes on ${this.host.id}`);
  }

  watch(lost: (fault: DiskFault) => void): void {
    this.lost = lost;
  }

  /** Deletes a directory recursively from outside, even if its files are open. The process notices later. */
  deleteExternally(directory: string): void {
    const named = [...this.open].filter(([, file]) => this.tree.names(file));
    this.tree.removeRecursively(directory);
    this.filesDeletedExternally = true;
    const notify = (): void => {
      const gone = named.find(([opened, file]) => this.open.has(opened) && !this.tree.names(file));
      const { lost } = this;
      if (gone === undefined || lost === undefined) return;
      this.lost = undefined;
      lost(
        new DiskFault(
          "missing",
          `${gone[0].path} is gone on ${this.host.id}, though its process has it open`,
        ),
      );
    };
    const at = this.scheduler.now + deletionNoticeDelay;
    this.scheduler.schedule(at, callEvent(eventKinds.disk, turnInput, this.host, 0, notify));
  }

  /**
   * The process has exited, so operations in flight never complete. A power loss also drops unsynced data.
   */
  onProcessExit(how: "kill" | "power"): void {
    this.pendingCount = 0;
    this.locks.clear();
    this.readsFail = false;
    this.refused.onProcessExit();
    this.open.clear();
    this.lost = undefined;
    this.filesDeletedExternally = false;
    if (how === "kill") {
      this.tree.onProcessExit();
      for (const file of this.tree.files()) file.onProcessExit();
      return;
    }
    const probability = this.settings["disk.survive"];
    const nextKey = (): number => this.powerKeys++;
    this.tree.powerLoss(this.survive, nextKey, probability);
    for (const file of this.tree.files()) file.powerLoss(this.survive, nextKey, probability);
  }

  /** Flips a bit in an arbitrary file, regardless of the consequences. @returns whether there was a file. */
  flipAnywhere(value: number): boolean {
    const files = this.tree.files().filter((file) => file.length > 0);
    const file = files[value % Math.max(1, files.length)];
    file?.flip(value % (file.length * 8));
    return file !== undefined;
  }

  /** When a disk of limited bandwidth has taken the data of a write, after that of all earlier ones. */
  private writtenAt(startsAt: Micros, parts: readonly Uint8Array[] | undefined): Micros {
    const bytesPerSecond = this.settings["disk.bytesPerSecond"];
    if (bytesPerSecond === 0 || parts === undefined) return startsAt;
    if (parts.every((part) => allZero(part, 0, part.length))) return startsAt;
    const bytes = parts.reduce((sum, { length }) => sum + length, 0);
    this.busyUntil = Math.max(startsAt, this.busyUntil) + Math.ceil((bytes * second) / bytesPerSecond);
    return this.busyUntil;
  }

  private latencyOf(work: DiskOperation, n: number, bytes: number): Micros {
    const { settings } = this;
    const { min, max } = latencyKnobs[work];
    const ordinary =
      this.latency.between(n, settings[min], settings[max]) + Math.floor(bytes / bytesPerMicro);
    // Add the two slowdowns, do not multiply them: an operation of many seconds would outlast the healing of
    // all faults.
    return ordinary * this.slowness + this.slow.value(n, settings["disk.slow"], settings["disk.slowMax"]);
  }
}

/** The disk port for one run of a node's process. */
export class SimDisk implements Disk {
  private readonly world: DiskWorld;
  /** Files that this process has created or opened. */
  private readonly known = new Set<string>();

  constructor(world: DiskWorld) {
    this.world = world;
  }

  makeDirectory(path: string, done: Done<void>): void {
    this.world.submit("sync", { path, bytes: 0, verb: "create" }, done, (failed) => {
      if (failed === undefined) this.world.tree.make(path);
    });
  }

  list(path: string, done: Done<readonly string[]>): void {
    this.world.submit("read", { path, bytes: 0, verb: "list" }, done, () => this.world.tree.list(path));
  }

  open(path: string, mode: "existing" | "new", done: Done<DiskFile>): void {
    const { world } = this;
    if (mode === "new") world.onNewFile?.(path);
    // Reopening a file changes nothing, so a failure here counts as a read error. An existing offset table or
    // age record is only ever opened for reading.
    const isRead = mode === "existing" && (this.known.has(path) || readOnlyPattern.test(path));
    const work = isRead ? "read" : "write";
    this.known.add(path);
    world.submit(work, { path, bytes: 0, verb: mode === "new" ? "create" : "open" }, done, (failed) => {
      let file = world.tree.find(path);
      if (mode === "existing") {
        if (file === undefined) throw new DiskFault("missing", `no file ${path}`);
      } else if (failed === undefined) {
        file = world.newFile();
        world.tree.create(path, file).stamp = ++world.completionCount;
      }
      const opened = new SimOpenFile(world, file as SimFile, path);
      world.open.set(opened, file as SimFile);
      return opened;
    });
  }

  rename(from: string, to: string, done: Done<void>): void {
    const { world } = this;
    const source = world.tree.lookUp(from);
    if (source instanceof SimFile) world.requested({ kind: "rename", path: from, file: source, to });
    world.onRename?.(to);
    world.submit("write", { path: to, bytes: 0, verb: "rename" }, done, (failed) => {
      if (failed !== undefined) return;
      const file = world.tree.find(from);
      if (this.known.has(from) || [...world.open.values()].some((one) => one === file)) this.known.add(to);
      world.tree.rename(from, to).stamp = ++world.completionCount;
    });
  }

  remove(path: string, done: Done<void>): void {
    const { world } = this;
    const file = world.tree.lookUp(path);
    if (file instanceof SimFile) world.requested({ kind: "remove", path, file });
    world.onRemoval?.(path);
    world.submit("write", { path, bytes: 0, verb: "remove" }, done, (failed) => {
      if (failed !== undefined) return;
      world.tree.remove(path).stamp = ++world.completionCount;
      world.refused.removed(path);
    });
  }

  syncDirectory(path: string, done: Done<void>): void {
    const { world } = this;
    const mark = world.completionCount;
    world.refused.syncs();
    world.submit("sync", { path, bytes: 0 }, done, (failed) => {
      if (failed === undefined) world.tree.synced(world.tree.directory(path), mark);
      world.refused.synced(path, failed !== undefined);
    });
  }

  watch(lost: (fault: DiskFault) => void): void {
    this.world.watch(lost);
  }

  lock(directory: string, done: Done<DiskLock>): void {
    const { world } = this;
    world.submit("write", { path: directory, bytes: 0 }, done, () => {
      world.lock(directory);
      return {
        release(released: Done<void>): void {
          world.submit("write", { path: directory, bytes: 0 }, released, () => world.unlock(directory));
        },
      };
    });
  }
}
