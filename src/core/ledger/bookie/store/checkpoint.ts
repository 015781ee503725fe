import { assert } from "../../../base/assert.ts";
import { ByteReader, ByteWriter } from "../../../base/bytes.ts";
import { LogError } from "../../../base/errors.ts";
import type { Task } from "../../../base/task.ts";
import { type Disk, isFull, removeFile } from "../../../io/disk.ts";
import { replaceFile } from "../../../io/replace-file.ts";
import { isSealed, readWholeFile, sealed } from "../../../io/small-file.ts";
import { getLedger, type LedgerState, putLedger } from "./ledger-state.ts";

export const checkpointName = "checkpoint";
/** Holds disk space for the next checkpoint. */
export const reserveName = "checkpoint-reserve";
/** "QLBC" */
const magic = 0x51_4c_42_43;
const version = 1;

/** The state from which a bookie starts, before it replays the journal records after the mark. */
export interface Checkpoint {
  /** Journal records up to this index are reflected in `entryLogs` and `ledgers`. */
  readonly mark: number;
  readonly entryLogs: readonly number[];
  readonly ledgers: readonly LedgerState[];
  /** The encoded form. */
  readonly bytes: Uint8Array;
}

export function encodeCheckpoint(
  mark: number,
  entryLogs: readonly number[],
  ledgers: Iterable<LedgerState>,
  count: number,
): Uint8Array {
  const w = new ByteWriter();
  w.u32(magic)
    .u32(version)
    .u64(mark + 1);
  w.u32(entryLogs.length);
  for (const number of entryLogs) w.u64(number);
  w.u32(count);
  for (const ledger of ledgers) putLedger(w, ledger);
  return sealed(w.u32(0).finish());
}

/**
 * Writes checkpoints. No entry log can be deleted without one, so a file of zeros holds the space for it in case
 * something else fills the disk.
 */
export class CheckpointFile {
  /** The last checkpoint that is durable. */
  private saved: Uint8Array | undefined;
  private readonly disk: Disk;
  private readonly directory: string;
  private reservedBytes = 0;

  constructor(disk: Disk, directory: string, saved: Uint8Array | undefined) {
    this.disk = disk;
    this.directory = directory;
    this.saved = saved;
  }

  /** The last checkpoint with other entry logs, which must hold the same entries of all existing ledgers. */
  withEntryLogs(entryLogs: readonly number[]): Uint8Array {
    assert(this.saved !== undefined, "a bookie with entry logs has a checkpoint");
    const { mark, ledgers } = decodeCheckpoint(this.saved);
    return encodeCheckpoint(mark, entryLogs, ledgers, ledgers.length);
  }

  *write(bytes: Uint8Array): Task<void> {
    const { disk, directory } = this;
    try {
      yield* replaceFile(disk, directory, checkpointName, bytes);
    } catch (error) {
      if (!isFull(error)) throw error;
      this.reservedBytes = 0;
      yield* removeFile(disk, `${directory}/${reserveName}`);
      yield* replaceFile(disk, directory, checkpointName, bytes);
    }
    this.saved = bytes;
  }

  /** Call while the disk has space. @param spareBytes allows for the growth of the checkpoint. */
  *reserve(spareBytes: number): Task<void> {
    const { disk, directory, saved } = this;
    if (saved === undefined || this.reservedBytes >= 2 * saved.length) return;
    const bytes = 3 * saved.length + spareBytes;
    try {
      yield* replaceFile(disk, directory, reserveName, new Uint8Array(bytes));
      this.reservedBytes = bytes;
    } catch (error) {
      if (!isFull(error)) throw error;
      yield* removeFile(disk, `${directory}/${reserveName}.new`);
    }
  }
}

/** @returns undefined if the directory has no checkpoint yet. @throws LogError damaged, wrong-version. */
export function* readCheckpoint(disk: Disk, directory: string): Task<Checkpoint | undefined> {
  const bytes = yield* readWholeFile(disk, `${directory}/${checkpointName}`);
  return bytes === undefined ? undefined : decodeCheckpoint(bytes);
}

/** @throws LogError damaged, wrong-version. */
export function decodeCheckpoint(bytes: Uint8Array): Checkpoint {
  if (!isSealed(bytes))
    throw new LogError("damaged", "the checkpoint does not match its checksum", { retry: "never" });
  const r = new ByteReader(bytes);
  if (r.u32() !== magic || r.u32() !== version)
    throw new LogError("wrong-version", "the checkpoint was written by an incompatible version", {
      retry: "never",
    });
  const mark = r.u64() - 1;
  const entryLogs = Array.from({ length: r.u32() }, () => r.u64());
  const ledgers = Array.from({ length: r.u32() }, () => getLedger(r));
  return { mark, entryLogs, ledgers, bytes };
}
