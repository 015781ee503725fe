import { ByteReader, ByteWriter } from "../../../base/bytes.ts";
import { LogError } from "../../../base/errors.ts";
import { type Task, wait } from "../../../base/task.ts";
import type { Disk, DiskFile } from "../../../io/disk.ts";
import { replaceFile } from "../../../io/replace-file.ts";
import { isSealed, readWholeFile, sealed } from "../../../io/small-file.ts";
import { ledgerIdMax } from "../../metadata/ledger-path.ts";
import { getId, putId } from "../store/ledger-state.ts";
import { ledgerFiles } from "./directories.ts";

/** "QLBW" */
const magic = 0x51_4c_42_57;
const formatVersion = 1;
/** One sector: it is overwritten atomically, and needs no free space. */
const headBytes = 512;
const textBytesMax = 128;

/**
 * What a bookie knows about the fences that it has acknowledged. docs/internals/ledgers.md has the transitions.
 * - `unchecked`: it may have had another disk, and only verified metadata can tell.
 * - `unconfirmed`: nothing shows a former disk, but other bookies may still reveal a restore. It is saved as `unchecked`.
 * - `intact`: it has a record of every fence, so it needs no metadata for a new ledger.
 * - `lost`: it has lost its watermark or its data, so a stored ledger may lack its fence.
 * - `refenced`: the stored ledgers have their fences again. It may have fenced any other id, so it never becomes `intact`.
 */
export type FenceState = "unchecked" | "unconfirmed" | "intact" | "lost" | "refenced";

/** The latest state of the metadata that a bookie has seen: its own last write to its cookie. */
export interface Watermark {
  readonly zxid: bigint;
  /** Version of the cookie's znode. */
  readonly version: number;
  /** Milliseconds since the Unix epoch, by the metadata server's clock. */
  readonly writtenAt: number;
  /** The highest ledger id up to `counterIdMax` that the bookie had stored by then; -1 for none. */
  readonly highestLedgerId: bigint;
  /** The highest id above `counterIdMax` that it may have stored; -1 for none. */
  readonly highestChosenId: bigint;
  readonly fences: FenceState;
  readonly layout: string;
  /** The journal was synced up to this record, so a shorter one is an old copy. */
  readonly journalIndex: number;
}

/** Ledgers without metadata that an operator chose to keep after a restore. */
export interface KeptLedgers {
  /** Identifies that restore. */
  readonly token: string;
  readonly ids: ReadonlySet<bigint>;
}

export const noneKept: KeptLedgers = { token: "", ids: new Set() };

/**
 * The file `watermark`: one sector with the watermark, then the kept ledgers. They share a file so that the list cannot be lost
 * unnoticed. The file stays open, which also lets the disk port notice when the ledger directory disappears.
 */
export class WatermarkFile {
  /** Undefined if the file is missing or corrupt. */
  mark: Watermark | undefined;
  kept: KeptLedgers = noneKept;
  private readonly disk: Disk;
  private readonly directory: string;
  private file: DiskFile | undefined;

  constructor(disk: Disk, directory: string) {
    this.disk = disk;
    this.directory = directory;
  }

  private get path(): string {
    return `${this.directory}/${ledgerFiles.watermark}`;
  }

  /** @throws LogError wrong-version. */
  *open(): Task<void> {
    const saved = yield* readWatermark(this.disk, this.directory);
    if (saved === undefined) return;
    const { mark } = saved;
    this.kept = saved.kept;
    this.file = yield* wait<DiskFile>((done) => this.disk.open(this.path, "existing", done));
    // A killed process may have left its last write in the page cache only.
    yield* this.save(mark);
  }

  *save(mark: Watermark): Task<void> {
    const { file } = this;
    if (file === undefined) return yield* this.replace(mark, this.kept);
    yield* wait<void>((done) => file.writeSynced(0, [encodeMark(mark)], done));
    this.mark = mark;
  }

  /** Changes both parts atomically. */
  *replace(mark: Watermark, kept: KeptLedgers): Task<void> {
    const tail = encodeKept(kept);
    const bytes = new Uint8Array(headBytes + tail.length);
    bytes.set(encodeMark(mark));
    bytes.set(tail, headBytes);
    yield* replaceFile(this.disk, this.directory, ledgerFiles.watermark, bytes, {
      beforeRename: this.close(),
    });
    this.mark = mark;
    this.kept = kept;
    this.file = yield* wait<DiskFile>((done) => this.disk.open(this.path, "existing", done));
  }

  *close(): Task<void> {
    const { file } = this;
    this.file = undefined;
    if (file !== undefined) yield* wait<void>((done) => file.close(done));
  }
}

/** @returns undefined if the file is missing or corrupt. @throws LogError wrong-version. */
export function* readWatermark(
  disk: Disk,
  directory: string,
): Task<{ readonly mark: Watermark; readonly kept: KeptLedgers } | undefined> {
  const bytes = yield* readWholeFile(disk, `${directory}/${ledgerFiles.watermark}`);
  if (bytes === undefined) return undefined;
  const [head, tail] = [bytes.subarray(0, headBytes), bytes.subarray(headBytes)];
  if (!isSealed(head) || !isSealed(tail)) return undefined;
  return { mark: decodeMark(new ByteReader(head)), kept: decodeKept(new ByteReader(tail)) };
}

function encodeMark(mark: Watermark): Uint8Array {
  const { zxid, version, writtenAt, highestLedgerId, highestChosenId, fences, layout, journalIndex } = mark;
  const w = new ByteWriter().u32(magic).u32(formatVersion);
  putId(w, zxid);
  putId(w, highestLedgerId);
  w.u32(version)
    .u64(writtenAt)
    .u64(journalIndex + 1)
    .bytes(new TextEncoder().encode(layout))
    // Version 0.3 writes zeros from here on, and ignores them.
    .u8(Number(fences === "lost" || fences === "refenced"));
  putId(w, highestChosenId);
  // Versions up to 0.5 write a zero here, so the check is repeated after a rollback.
  w.u8(Number(fences === "intact" || fences === "refenced"));
  const head = new Uint8Array(headBytes);
  head.set(w.finish());
  return sealed(head);
}

function decodeMark(r: ByteReader): Watermark {
  if (r.u32() !== magic || r.u32() !== formatVersion)
    throw new LogError("wrong-version", `the file "${ledgerFiles.watermark}" was written by a later version`);
  const [zxid, highestLedgerId] = [getId(r), getId(r)];
  const [version, writtenAt, journalIndex] = [r.u32(), r.u64(), r.u64() - 1];
  const layout = new TextDecoder().decode(r.bytes(textBytesMax));
  const [isLost, chosenId, isChecked] = [r.u8() !== 0, getId(r), r.u8() !== 0];
  const fences = isLost ? (isChecked ? "refenced" : "lost") : isChecked ? "intact" : "unchecked";
  // Version 0.3 keeps no record of these ids, so it may have stored any.
  const highestChosenId = chosenId === 0n ? ledgerIdMax : chosenId;
  return { zxid, highestLedgerId, highestChosenId, version, writtenAt, journalIndex, layout, fences };
}

function encodeKept({ token, ids }: KeptLedgers): Uint8Array {
  const w = new ByteWriter().bytes(new TextEncoder().encode(token)).u32(ids.size);
  for (const id of ids) putId(w, id);
  return sealed(w.u32(0).finish());
}

function decodeKept(r: ByteReader): KeptLedgers {
  const token = new TextDecoder().decode(r.bytes(textBytesMax));
  return { token, ids: new Set(Array.from({ length: r.u32() }, () => getId(r))) };
}
