import { ByteReader, ByteWriter, getU32, putU32 } from "../../base/bytes.ts";
import { crc32c } from "../../base/crc32c.ts";
import { LogError } from "../../base/errors.ts";
import type { Task } from "../../base/task.ts";
import type { Disk } from "../../io/disk.ts";
import type { LedgerState } from "./ledger-state.ts";
import { getLedger, putLedger } from "./ledger-state.ts";
import { readWholeFile, replaceFile } from "./small-file.ts";

const name = "checkpoint";
/** "QLBC" */
const magic = 0x51_4c_42_43;
const version = 1;

/** The state from which a bookie starts, before it replays the journal records after the mark. */
export interface Checkpoint {
  /** Journal records up to this index are reflected in `entryLogs` and `ledgers`. */
  readonly mark: number;
  readonly entryLogs: readonly number[];
  readonly ledgers: readonly LedgerState[];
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
  w.u32(0);
  const bytes = w.finish();
  putU32(bytes, bytes.length - 4, crc32c(bytes, 0, bytes.length - 4));
  return bytes;
}

export function writeCheckpoint(disk: Disk, directory: string, bytes: Uint8Array): Task<void> {
  return replaceFile(disk, directory, name, bytes);
}

/** @returns undefined if the directory has no checkpoint yet. @throws LogError damaged, wrong-version. */
export function* readCheckpoint(disk: Disk, directory: string): Task<Checkpoint | undefined> {
  const bytes = yield* readWholeFile(disk, `${directory}/${name}`);
  if (bytes === undefined) return undefined;
  const size = bytes.length;
  if (size < 4 || getU32(bytes, size - 4) !== crc32c(bytes, 0, size - 4))
    throw new LogError("damaged", "the checkpoint does not match its checksum", { retry: "never" });
  const r = new ByteReader(bytes);
  if (r.u32() !== magic || r.u32() !== version)
    throw new LogError("wrong-version", "the checkpoint was written by an incompatible version", {
      retry: "never",
    });
  const mark = r.u64() - 1;
  const entryLogs = Array.from({ length: r.u32() }, () => r.u64());
  const ledgers = Array.from({ length: r.u32() }, () => getLedger(r));
  return { mark, entryLogs, ledgers };
}
