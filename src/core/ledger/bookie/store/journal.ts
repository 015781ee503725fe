import { assert } from "../../../base/assert.ts";
import { groupId, nodeId } from "../../../base/brand.ts";
import { ByteReader, ByteWriter, SlabAllocator } from "../../../base/bytes.ts";
import {
  bodyOf,
  type Entry,
  encodeEntries,
  endOf,
  entryBodyBytesMax,
  type LogEnd,
} from "../../../base/entry.ts";
import { LogError } from "../../../base/errors.ts";
import { pageBytes } from "../../../base/page-size.ts";
import { type Done, type Task, wait } from "../../../base/task.ts";
import { type Micros, mebibyte, millisecond } from "../../../base/units.ts";
import type { Clock, Timer } from "../../../io/clock.ts";
import type { Disk } from "../../../io/disk.ts";
import type { Random } from "../../../io/random.ts";
import { trimmedFormatVersion } from "../../../storage/format/format.ts";
import type { LogStore } from "../../../storage/log-store.ts";
import type { StoreLimits } from "../../../storage/options.ts";
import { openStore, type Recovered } from "../../../storage/recovery/open-store.ts";
import { checkSynced } from "../../invariants.ts";
import { type EntryPart, PartJoiner, partBytesMax, partsOf, recordOfParts } from "./entry-parts.ts";
import { controlFieldBytesMax, getId, putId } from "./ledger-state.ts";

/**
 * A journal record. An entry is written verbatim; the other kinds are control records that describe a ledger.
 */
export type JournalRecord =
  | { readonly kind: "entry"; readonly entry: Uint8Array }
  | { readonly kind: "ledger"; readonly ledgerId: bigint; readonly masterKey: Uint8Array }
  | { readonly kind: "fence"; readonly ledgerId: bigint }
  | { readonly kind: "lac"; readonly ledgerId: bigint; readonly lac: number; readonly packet: Uint8Array };

export type WrittenRecord = JournalRecord | ({ readonly kind: "part" } & EntryPart);

export interface JournalEvents {
  /** The disk failed. Nothing is acknowledged from now on. */
  failed(error: Error): void;
  /** The disk filled up, or space became available. */
  spaceChanged(): void;
  /** Recovery has truncated an unreadable last write. */
  truncated?(bytes: number): void;
}

export interface JournalPorts {
  readonly disk: Disk;
  readonly random: Random;
  /** With it, requests that arrive together share a write. Otherwise the first starts one, and the others wait for it. */
  readonly clock?: Clock | undefined;
}

/** Receives the error if the disk has failed, so that the records will never be synced. */
export type Durable = (error: Error | undefined) => void;

interface Waiter {
  readonly index: number;
  readonly done: Durable;
}

/** The journal has no elections, so all of its records have the same term. */
const term = 1;
const blockBytes = mebibyte;
/** A larger record gets a block of its own, or the memtable would retain the unused rest of a shared one. */
const sharedBytesMax = blockBytes / 8;
const replayBytes = mebibyte;
/**
 * How long an explicit LAC waits for other records to share its sync. Readers do not wait for that sync, and the writer's
 * next entry would.
 */
const lacDelay: Micros = 10 * millisecond;
const node = nodeId("bookie");
const group = groupId("journal");

/**
 * A bookie's journal. It reuses the Raft log's storage for group commit, checksums, torn-tail handling and
 * preallocation. Every write is synced here before it is acknowledged.
 */
export class Journal {
  private readonly store: LogStore;
  private end: LogEnd;
  private readonly space = new SlabAllocator(blockBytes);
  private readonly writer = new ByteWriter(1_024);
  private readonly joiner = new PartJoiner();
  /** Sorted by index from `nextWaiter` on. The earlier ones have been called. */
  private waiting: Waiter[] = [];
  private nextWaiter = 0;
  /** The last synced record. It never decreases, because a journal is never truncated while it is open. */
  private durableIndex: number;
  /** Once it is set, nothing waits. */
  private failure: Error | undefined;
  /** The sizes of the records after `durableIndex`, one for each. Their sum is `unsyncedBytes`. */
  private readonly unsyncedSizes: number[] = [];
  /** Records that the store has not been given yet. */
  private batch: Entry[] = [];
  private isFlushDue = false;
  private lacTimer: Timer | undefined;
  private readonly clock: JournalPorts["clock"];
  /** Bytes that have been appended but not yet synced. */
  unsyncedBytes = 0;

  private readonly controlReserveBytes: number;

  private constructor(store: LogStore, end: LogEnd, reserveBytes: number, clock: JournalPorts["clock"]) {
    this.clock = clock;
    this.store = store;
    this.controlReserveBytes = Math.floor(reserveBytes / 2);
    this.end = end;
    this.durableIndex = end.index;
  }

  /**
   * @param mark records up to this index are no longer needed.
   * @param replay is called with every record after the mark, in order.
   */
  static open(
    ports: JournalPorts,
    options: { readonly directory: string; readonly mark: number } & StoreLimits,
    events: JournalEvents,
    replay: (record: JournalRecord, written: Entry) => void,
    done: Done<Journal>,
  ): void {
    let journal: Journal | undefined;
    const random = (key: number): string =>
      ports.random.draw("incarnation", key).toString(16).padStart(8, "0");
    const fresh = {
      formatVersion: trimmedFormatVersion,
      cluster: "",
      group,
      node,
      directoryId: `${random(0)}${random(1)}`,
      voters: [node],
      stage: "empty" as const,
    };
    const storeEvents = {
      synced: (index: number): void => journal?.synced(index),
      saved: (): void => undefined,
      failed: (error: Error): void => {
        events.failed(error);
        journal?.failed(error);
      },
      spaceChanged: (): void => events.spaceChanged(),
    };
    const { mark, ...store } = options;
    openStore(
      ports.disk,
      { ...store, group, node },
      () => fresh,
      storeEvents,
      (error, opened) => {
        if (error !== undefined) return done(error, undefined as never);
        const { recovered } = opened;
        if (recovered.tornBytes > 0) events.truncated?.(recovered.tornBytes);
        const flaw = flawOf(recovered, mark);
        if (flaw !== undefined)
          return opened.store.close(() =>
            done(new LogError("damaged", flaw, { retry: "never" }), undefined as never),
          );
        journal = new Journal(opened.store, recovered.end, options.reserveBytes, ports.clock);
        const begin = (): void => journal?.replay(mark + 1, replay, done);
        // Mark the directory as in use, so that a missing file counts as data loss from now on.
        const { identity } = opened.store;
        if (identity.stage !== "empty") return begin();
        opened.store.saveIdentity({ ...identity, stage: "active" }, (failure) =>
          failure === undefined ? begin() : done(failure, undefined as never),
        );
      },
    );
  }

  private replay(
    first: number,
    replay: (record: JournalRecord, written: Entry) => void,
    done: Done<Journal>,
  ): void {
    if (first > this.end.index) return done(undefined, this);
    this.store.read(first, { last: this.end.index, bytesMax: pageBytes(replayBytes) }, (error, value) => {
      if (error !== undefined) return done(error, undefined as never);
      try {
        for (const entry of value.entries) {
          const record = decodeRecord(entry);
          const joinedEntry = record.kind === "part" ? this.joiner.add(record, entry) : undefined;
          if (record.kind !== "part") replay(record, entry);
          else if (joinedEntry !== undefined)
            replay({ kind: "entry", entry: bodyOf(joinedEntry) }, joinedEntry);
        }
      } catch (fault) {
        if (!(fault instanceof LogError)) throw fault;
        return done(fault, undefined as never);
      }
      this.replay(first + value.entries.length, replay, done);
    });
  }

  /** Index of the most recently written record. */
  get lastIndex(): number {
    return this.end.index;
  }

  /** Byte position of the next record. */
  get position(): number {
    return this.end.pos;
  }

  get durable(): number {
    return this.durableIndex;
  }

  /** Bytes still available for entries. Number.MAX_SAFE_INTEGER unless the disk is short of space. */
  get availableBytes(): number {
    return this.store.space().clientBytes;
  }

  /**
   * Bytes available for recovery adds, which may also use half of the reserve. The other half is for fences
   * and other control records.
   */
  get recoveryAvailableBytes(): number {
    const { clientBytes, reserveBytes } = this.store.space();
    return clientBytes + Math.max(0, reserveBytes - this.controlReserveBytes);
  }

  /** @returns the record. Pass its index to `whenDurable` to wait for the sync. */
  append(record: JournalRecord): Entry {
    if (record.kind !== "entry" || record.entry.length <= entryBodyBytesMax) return this.write(record);
    const parts = partsOf(record.entry).map((part) => this.write({ kind: "part", ...part }));
    return recordOfParts(record.entry, parts[0] as Entry, parts.at(-1) as Entry);
  }

  private write(record: WrittenRecord): Entry {
    const isEntry = record.kind === "entry";
    const body = isEntry ? record.entry : encodeControlRecord(this.writer, record);
    const content = {
      kind: isEntry ? ("data" as const) : ("configuration" as const),
      body,
      session: 0,
      sequence: 0,
    };
    const [entry] = encodeEntries(
      this.end,
      term,
      [content],
      body.length <= sharedBytesMax ? this.space : undefined,
    );
    assert(entry !== undefined, "one content encodes to one record");
    this.end = endOf(entry);
    this.unsyncedSizes.push(entry.size);
    this.unsyncedBytes += entry.size;
    this.batch.push(entry);
    this.scheduleFlush(record);
    return entry;
  }

  private scheduleFlush({ kind }: WrittenRecord): void {
    const { clock } = this;
    if (clock === undefined) return this.flush();
    if (this.isFlushDue) return;
    if (kind === "lac") this.lacTimer ??= clock.at(clock.monotonic() + lacDelay, this.flush);
    else {
      this.isFlushDue = true;
      clock.soon(this.flush);
    }
  }

  private readonly flush = (): void => {
    this.isFlushDue = false;
    this.lacTimer?.cancel();
    this.lacTimer = undefined;
    const { batch } = this;
    if (batch.length === 0) return;
    this.batch = [];
    this.store.append(batch);
  };

  /** Calls `done` once all records up to `index` are synced, or the disk has failed; synchronously if that is so. */
  whenDurable(index: number, done: Durable): void {
    if (index <= this.durableIndex) return done(undefined);
    if (this.failure !== undefined) return done(this.failure);
    // Keep the waiters sorted. A writer waits for the newest record, but a reader may wait for an older one.
    let at = this.waiting.length;
    while (at > this.nextWaiter && (this.waiting[at - 1] as Waiter).index > index) at -= 1;
    if (at === this.waiting.length) this.waiting.push({ index, done });
    else this.waiting.splice(at, 0, { index, done });
  }

  /** `whenDurable` for all records so far, in a task. @throws the disk's error. */
  allDurable(): Task<void> {
    return wait<void>((done) => this.whenDurable(this.lastIndex, (error) => done(error, undefined)));
  }

  private failed(error: Error): void {
    this.failure ??= error;
    for (const { done } of this.waiting.splice(this.nextWaiter)) done(error);
  }

  private synced(index: number): void {
    checkSynced(index, this.end.index);
    for (const bytes of this.unsyncedSizes.splice(0, index - this.durableIndex)) this.unsyncedBytes -= bytes;
    this.durableIndex = index;
    assert(this.unsyncedSizes.length === this.end.index - index, "every unsynced record is counted once");
    while (this.nextWaiter < this.waiting.length) {
      const next = this.waiting[this.nextWaiter] as Waiter;
      if (next.index > index) break;
      this.nextWaiter += 1;
      next.done(undefined);
    }
    if (this.nextWaiter * 2 < this.waiting.length) return;
    this.waiting = this.waiting.slice(this.nextWaiter);
    this.nextWaiter = 0;
  }

  /** Discards the records up to `index`. */
  trim(index: number): void {
    this.store.trim(index);
  }

  /** Writes a sync marker if the journal is idle, as the Raft log does. @returns false if it is not idle. */
  markIdle(): boolean {
    return this.batch.length === 0 && this.store.markIdle();
  }

  checkDiskSpace(): void {
    this.store.lookForRoom();
  }

  /** Gives up some preallocated space, for a compaction on the same disk. */
  lendSpace(done: Done<boolean>): void {
    this.store.releaseReservedSpace(done);
  }

  reclaimSpace(): void {
    this.store.preallocator.reclaimSpace();
  }

  close(done: () => void): void {
    this.flush();
    this.store.close(done);
  }
}

/** The journal must hold every record after the checkpoint's mark. */
function flawOf({ corruptIndexes, start, end }: Recovered, mark: number): string | undefined {
  // Earlier records are never read again: the entry logs and the checkpoint have their content.
  const range = corruptIndexes.find(({ last }) => last > mark);
  if (range !== undefined) return `records ${range.first} to ${range.last} of the journal cannot be read`;
  if (start.index <= mark && mark <= end.index) return undefined;
  const held = `records ${start.index + 1} to ${end.index}`;
  return `the checkpoint covers the journal up to record ${mark}, but the journal holds ${held}: one of them is an old copy`;
}

const controlKinds = { ledger: 1, fence: 2, lac: 3, part: 4 } as const;

function encodeControlRecord(w: ByteWriter, record: Exclude<WrittenRecord, { kind: "entry" }>): Uint8Array {
  w.u8(controlKinds[record.kind]);
  if (record.kind === "part") return w.u32(record.offset).u32(record.entryBytes).bytes(record.bytes).finish();
  putId(w, record.ledgerId);
  if (record.kind === "ledger") w.bytes(record.masterKey);
  if (record.kind === "lac") w.u64(record.lac + 1).bytes(record.packet);
  return w.finish();
}

/** @throws LogError damaged. */
export function decodeRecord(entry: Entry): WrittenRecord {
  if (entry.kind === "data") return { kind: "entry", entry: bodyOf(entry) };
  const r = new ByteReader(bodyOf(entry));
  const kind = r.u8();
  if (kind === controlKinds.part)
    return { kind: "part", offset: r.u32(), entryBytes: r.u32(), bytes: r.bytes(partBytesMax) };
  const ledgerId = getId(r);
  switch (kind) {
    case controlKinds.ledger:
      return { kind: "ledger", ledgerId, masterKey: r.bytes(controlFieldBytesMax) };
    case controlKinds.fence:
      return { kind: "fence", ledgerId };
    case controlKinds.lac:
      return { kind: "lac", ledgerId, lac: r.u64() - 1, packet: r.bytes(controlFieldBytesMax) };
    default:
      throw new LogError(
        "wrong-version",
        `the journal has a record of unknown kind ${kind}; a newer version wrote it`,
      );
  }
}
