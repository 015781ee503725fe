import { getU32, getU64 } from "../../../../../core/base/bytes.ts";
import { LogError } from "../../../../../core/base/errors.ts";
import {
  type BatchHeader,
  batchMagic,
  decodeBatchHeader,
  directorySeed,
} from "../../../../../core/storage/format/batch.ts";
import {
  alignUp,
  batchHeaderBytes,
  frameAlignmentBytes,
  positionOf,
} from "../../../../../core/storage/format/format.ts";
import { decodeIdentity, type Identity } from "../../../../../core/storage/format/identity.ts";
import {
  decodeSlot,
  type MetaRecord,
  noTruncation,
  slotBytes,
} from "../../../../../core/storage/format/meta.ts";
import type { DiskWorld } from "../../../../world/disk.ts";
import type { SimDirectory } from "../../../../world/sim-directory.ts";
import type { SimFile } from "../../../../world/sim-file.ts";
import { directoryAt, durableNames } from "./file-rules.ts";

/** Records that a process has written to a segment. */
export interface RecordWrite {
  readonly file: SimFile;
  readonly from: number;
  readonly to: number;
  readonly firstIndex: number;
}

const decodedSlotsMax = 16;

/** What a write-ahead log's directory would hold after a power loss that keeps nothing unsynced. */
export class DurableLog {
  readonly disk: DiskWorld;
  readonly path: string;
  private identityFile: SimFile | undefined;
  private decodedIdentity: Identity | undefined;
  private checksumSeed = 0;
  /** By checksum, so that each slot is verified once. */
  private readonly decodedSlots = new Map<number, MetaRecord>();
  private unsynced: RecordWrite[] = [];

  constructor(disk: DiskWorld, path: string) {
    this.disk = disk;
    this.path = path;
  }

  get directory(): SimDirectory {
    return directoryAt(this.disk, this.path);
  }

  /** Undefined if it is missing or corrupt. */
  get identity(): Identity | undefined {
    const file = this.directory.durable.get("identity");
    if (file === this.identityFile) return this.decodedIdentity;
    this.identityFile = file;
    this.decodedIdentity = file && unlessCorrupt(() => decodeIdentity(file.readDurable(0, file.length)));
    this.checksumSeed = directorySeed(this.decodedIdentity?.directoryId ?? "");
    return this.decodedIdentity;
  }

  get seed(): number {
    return this.identity === undefined ? 0 : this.checksumSeed;
  }

  decodeSlot(bytes: Uint8Array, slot: number): MetaRecord | undefined {
    const record = decodeSlot(bytes, this.seed, slot);
    if (this.decodedSlots.size >= decodedSlotsMax) this.decodedSlots.clear();
    if (record !== undefined) this.decodedSlots.set(getU32(bytes, 4), record);
    return record;
  }

  slot(slot: number, file: SimFile | undefined = this.directory.durable.get("meta")): MetaRecord | undefined {
    if (file === undefined || file.durableLength < 2 * slotBytes) return undefined;
    const offset = slot * slotBytes;
    return (
      this.decodedSlots.get(getU32(file.readDurable(offset, 8), 4)) ??
      this.decodeSlot(file.readDurable(offset, slotBytes), slot)
    );
  }

  get meta(): MetaRecord | undefined {
    const [first, second] = [this.slot(0), this.slot(1)];
    return (second?.sequence ?? -1) > (first?.sequence ?? -1) ? second : first;
  }

  /** The last index of each snapshot, ascending. */
  get snapshots(): readonly number[] {
    return durableNames(this.directory)
      .filter((name) => name.startsWith("snapshot-"))
      .map(numberInName)
      .sort((a, b) => a - b);
  }

  /** The first batch that starts in [from, to) of a segment, and that no synced truncation or trim has removed. */
  liveBatch(file: SimFile, segment: number, from: number, to: number): BatchHeader | undefined {
    const first = alignUp(from);
    if (first >= file.end) return undefined;
    const bytes = file.read(first, Math.min(alignUp(to), alignUp(file.end)) - first);
    for (let at = 0; at + batchHeaderBytes <= bytes.length; at += frameAlignmentBytes) {
      if (getU32(bytes, at) !== batchMagic) continue;
      const position = positionOf(segment, first + at);
      const header = decodeBatchHeader(bytes, at, this.seed, position);
      if (header === undefined) continue;
      const { lastTruncation: { filePosition, generation } = noTruncation, start } = this.meta ?? {};
      const isTruncated =
        header.generation < generation && position >= positionOf(filePosition.segment, filePosition.offset);
      if (!isTruncated && position >= (start?.position ?? 0)) return header;
    }
    return undefined;
  }

  /** Call before the write changes the file. */
  noteWrite(write: RecordWrite): void {
    this.dropSynced();
    this.unsynced.push(write);
  }

  /** A write of the record at `index`, or of an earlier one, that a power loss could undo. */
  unsyncedUpTo(index: number): RecordWrite | undefined {
    const isEarlier = ({ firstIndex }: RecordWrite): boolean => firstIndex <= index;
    if (!this.unsynced.some(isEarlier)) return undefined;
    this.dropSynced();
    return this.unsynced.find(isEarlier);
  }

  private dropSynced(): void {
    if (this.unsynced.length > 0)
      this.unsynced = this.unsynced.filter(
        ({ file, from, to }) => !file.isSynced(from, to) && this.disk.tree.names(file),
      );
  }
}

/** The number in the name of a segment, a snapshot or an entry log. */
export function numberInName(name: string): number {
  return Number.parseInt(name.slice(name.lastIndexOf("-") + 1), 10);
}

/** The last entry of a snapshot or a checkpoint. It follows the magic number, the checksum and the version. */
export function stateEnd(file: SimFile): { readonly index: number; readonly term: number } {
  const bytes = file.read(10, 16);
  return { index: getU64(bytes, 0) - 1, term: getU64(bytes, 8) };
}

export function unlessCorrupt<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch (error) {
    if (error instanceof LogError) return undefined;
    throw error;
  }
}
