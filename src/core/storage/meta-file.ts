import { LogError } from "../base/errors.ts";
import { type Done, runTask, type Task, wait } from "../base/task.ts";
import type { Disk, DiskFile } from "../io/disk.ts";
import { replaceFile } from "../io/replace-file.ts";
import { toFilePosition } from "./format/format.ts";
import {
  decodeSlot,
  emptyMeta,
  encodeSlot,
  type Meta,
  type MetaRecord,
  noTruncation,
  type RepairWrite,
  type SyncMarker,
  slotBytes,
  type Truncation,
} from "./format/meta.ts";

export const metaName = "meta";
const temporaryName = "meta.tmp";

/**
 * The meta file has two slots. A record is written to the slot that does not hold the newest one. Once it is
 * durable and reported, it is mirrored to the other slot, so that later corruption of either cannot roll it
 * back.
 */
export class MetaFile {
  private readonly file: DiskFile;
  private readonly directorySeed: number;
  private readonly failed: (error: Error, operation: string) => void;
  /** Durable; in slot `newestSlot` at least. */
  private newest: MetaRecord;
  private newestSlot: number;
  private mirrored = true;
  private meta: Meta;
  private lastTruncation: Truncation;
  private mark: SyncMarker | undefined;
  private repairWrite: RepairWrite | undefined;
  private committed: SyncMarker | undefined;
  private start: SyncMarker | undefined;
  private waiting: Done<void>[] = [];
  private writing = false;
  /** After a failed write or sync nothing is written again. */
  private fault: Error | undefined;
  private idle: (() => void)[] = [];

  constructor(
    file: DiskFile,
    directorySeed: number,
    newest: MetaRecord,
    newestSlot: number,
    failed: (error: Error, operation: string) => void,
  ) {
    this.file = file;
    this.directorySeed = directorySeed;
    this.newest = newest;
    this.newestSlot = newestSlot;
    this.meta = newest.meta;
    this.lastTruncation = newest.lastTruncation;
    this.mark = newest.mark;
    this.repairWrite = newest.repairWrite;
    this.committed = newest.committed;
    this.start = newest.start;
    this.failed = failed;
  }

  /** The last record that is durable. */
  get record(): MetaRecord {
    return this.newest;
  }

  /**
   * Queued calls share the next write. Each `done` is called, in order, when its record is durable or the
   * write fails.
   */
  save(meta: Meta, done: Done<void>): void {
    this.meta = meta;
    this.waiting.push(done);
    this.next();
  }

  saveTruncation(lastTruncation: Truncation, done: Done<void>): void {
    this.lastTruncation = lastTruncation;
    this.mark = undefined;
    this.waiting.push(done);
    this.next();
  }

  /** Records the committed and synced end. It is saved with the next record, and does not trigger a write. */
  noteCommitted(end: SyncMarker): void {
    this.committed = end;
  }

  /** Records that everything before the marker is synced. */
  saveSyncMarker(mark: SyncMarker, done: Done<void>): void {
    this.mark = mark;
    this.waiting.push(done);
    this.next();
  }

  /** Records the range that a repair is about to write, or, with undefined, that all repairs are durable. */
  saveRepair(repairWrite: RepairWrite | undefined, done: Done<void>): void {
    this.repairWrite = repairWrite;
    this.waiting.push(done);
    this.next();
  }

  /** Records a new start of the log. Once it is durable, earlier segments are never read. */
  saveStart(start: SyncMarker, done: Done<void>): void {
    this.start = start;
    this.waiting.push(done);
    this.next();
  }

  /** Records that the log was replaced by an empty one at `start`. Everything before that is committed. */
  saveReplacement(start: SyncMarker, generation: number, done: Done<void>): void {
    this.start = start;
    this.lastTruncation = {
      filePosition: toFilePosition(start.position),
      generation,
      previous: start.previous,
    };
    this.mark = undefined;
    this.committed = start;
    this.repairWrite = undefined;
    this.waiting.push(done);
    this.next();
  }

  whenIdle(done: () => void): void {
    this.idle.push(done);
    this.next();
  }

  /** Waits for any slot write in progress, then closes the file. */
  *close(): Task<void> {
    yield* wait<void>((done) => this.whenIdle(() => done(undefined, undefined)));
    yield* wait<void>((done) => this.file.close(done));
  }

  private next(): void {
    if (this.writing) return;
    const save = this.waiting.length > 0;
    if (this.fault !== undefined) for (const done of this.waiting.splice(0)) done(this.fault, undefined);
    if (this.fault !== undefined || (!save && this.mirrored)) {
      const idle = this.idle;
      this.idle = [];
      for (const done of idle) done();
      return;
    }
    this.writing = true;
    const batchedCount = this.waiting.length;
    runTask(save ? this.writeNext() : this.mirror(), (error) => {
      this.writing = false;
      if (error !== undefined) {
        this.fault = error;
        this.failed(error, "write meta");
      } else for (const done of this.waiting.splice(0, batchedCount)) done(undefined, undefined);
      this.next();
    });
  }

  private *writeNext(): Task<void> {
    const { meta, lastTruncation, mark, committed, repairWrite, start } = this;
    const noted = {
      ...(mark && { mark }),
      ...(committed && { committed }),
      ...(repairWrite && { repairWrite: repairWrite }),
      ...(start && { start }),
    };
    const record: MetaRecord = { sequence: this.newest.sequence + 1, meta, lastTruncation, ...noted };
    const slot = 1 - this.newestSlot;
    yield* this.write(slot, record);
    this.newest = record;
    this.newestSlot = slot;
    this.mirrored = false;
  }

  private *mirror(): Task<void> {
    yield* this.write(1 - this.newestSlot, this.newest);
    this.mirrored = true;
  }

  private *write(slot: number, record: MetaRecord): Task<void> {
    const bytes = encodeSlot(record, this.directorySeed, slot);
    yield* wait<void>((done) => this.file.writeSynced(slot * slotBytes, [bytes], done));
  }
}

/** Creates the file with two identical slots. */
export function* createMeta(disk: Disk, path: string, directorySeed: number): Task<void> {
  const record: MetaRecord = { sequence: 1, meta: emptyMeta, lastTruncation: noTruncation };
  const bytes = new Uint8Array(2 * slotBytes);
  bytes.set(encodeSlot(record, directorySeed, 0));
  bytes.set(encodeSlot(record, directorySeed, 1), slotBytes);
  yield* replaceFile(disk, path, metaName, bytes, { temporary: temporaryName });
}

/**
 * Opens the file and rewrites both slots durably, because a killed process's writes may be only in the page
 * cache.
 * @throws LogError damaged if neither slot is valid: a node that has lost its vote must not continue.
 */
export function* openMeta(
  disk: Disk,
  path: string,
  directorySeed: number,
  failed: (error: Error, operation: string) => void,
): Task<MetaFile> {
  const file = yield* wait<DiskFile>((done) => disk.open(`${path}/${metaName}`, "existing", done));
  const bytes = yield* wait<Uint8Array>((done) => file.read(0, 2 * slotBytes, done));
  const slots = [0, 1].map((slot) => {
    return decodeSlot(bytes.subarray(slot * slotBytes, (slot + 1) * slotBytes), directorySeed, slot);
  });
  const [first, second] = slots;
  const slot = second !== undefined && second.sequence > (first?.sequence ?? -1) ? 1 : 0;
  const newest = slots[slot];
  if (newest === undefined) {
    yield* wait<void>((done) => file.close(done));
    throw new LogError("damaged", `${path}/${metaName}: both slots of term and vote are damaged`, {
      retry: "never",
    });
  }
  // Write the newest slot first, on its own: it may be only in the page cache, and until it is durable a power
  // failure leaves just the other one. Rewrite the other even if it is identical, because it may not be
  // durable either.
  for (const slotIndex of [slot, 1 - slot]) {
    const bytes = encodeSlot(newest, directorySeed, slotIndex);
    yield* wait<void>((done) => file.writeSynced(slotIndex * slotBytes, [bytes], done));
  }
  return new MetaFile(file, directorySeed, newest, slot, failed);
}
