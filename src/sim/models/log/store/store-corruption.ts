import { type Task, wait } from "../../../../core/base/task.ts";
import { type Disk, type DiskFile, isMissing } from "../../../../core/io/disk.ts";
import { pageBytes, tableNumber } from "../../../../core/storage/format/offset-table.ts";
import type { CorruptionKind } from "../../../faults/fault-controls.ts";
import { sectorBytes } from "../../../world/corrupt-bytes.ts";
import type { DirectoryTree } from "../../../world/sim-directory.ts";
import { type Corruption, corruptBatchOf, corruptRange, drawCorruption } from "../corruption.ts";
import { LogMap } from "../log-map.ts";
import { type StoreRun, storeGroup } from "./store-run.ts";

const kinds: readonly CorruptionKind[] = ["body", "record", "header", "headers", "headers", "sector", "tail"];

/** Corrupts records of a closed log, and notes them in the model. */
export function corruptClosedLog(run: StoreRun, tree: DirectoryTree): void {
  const map = LogMap.of(tree, storeGroup);
  if (map === undefined) return;
  const kind = kinds[run.between(0, kinds.length)];
  const corruption =
    kind === undefined ? misdirectedWrite(run, map) : drawCorruption(map, kind, run.between(0, 0x7fff_ffff));
  if (corruption !== undefined) inject(run, corruption);
}

function inject(run: StoreRun, { file, edits, first, last, where }: Corruption): void {
  for (const { offset, bytes } of edits) file.corrupt(offset, bytes);
  run.model.corrupted = { first, last };
  run.note("has corruption in", { first, last, where });
}

/** Corrupts the body of a record that an open, idle log still needs. @returns the record's index. */
export function corruptBody(run: StoreRun, tree: DirectoryTree): number | undefined {
  const map = LogMap.of(tree, storeGroup);
  const corruption = map && drawCorruption(map, "body", run.between(0, 0x7fff_ffff));
  if (corruption === undefined || corruption.first <= run.model.trimmedIndex) return undefined;
  inject(run, corruption);
  return corruption.first;
}

/** Extends the corrupt records backwards, to the start of the batch that holds `index`. */
export function extendCorruption(run: StoreRun, tree: DirectoryTree, index: number): void {
  const { corrupted } = run.model;
  const map = LogMap.of(tree, storeGroup);
  const corruption = map && corruptBatchOf(map, index, run.between(0, 0x7fff_ffff));
  if (corruption === undefined || corrupted === undefined) return;
  const first = Math.min(corruption.first, corrupted.first);
  inject(run, { ...corruption, first, last: Math.max(corruption.last, corrupted.last) });
}

/** Overwrites a byte of an offset table, or deletes the table. The log is open, and must be unaffected. */
export function* corruptOffsetTable(run: StoreRun, disk: Disk): Task<void> {
  const names = yield* wait<readonly string[]>((done) => disk.list(storeGroup, done));
  const tables = names.filter((name) => tableNumber(name) !== undefined);
  if (tables.length === 0) return;
  const path = `${storeGroup}/${tables[run.between(0, tables.length - 1)]}`;
  run.note("has corruption in", { where: path });
  try {
    if (run.between(0, 2) === 0) return yield* wait<void>((done) => disk.remove(path, done));
    const file = yield* wait<DiskFile>((done) => disk.open(path, "existing", done));
    const byte = Uint8Array.of(run.between(0, 255));
    yield* wait<void>((done) => file.write(run.between(0, pageBytes - 1), [byte], done));
    yield* wait<void>((done) => file.close(done));
  } catch (error) {
    // The store has just removed it.
    if (!isMissing(error)) throw error;
  }
}

/** A sector with a batch header is also written at the same offset of another segment. */
function misdirectedWrite(run: StoreRun, map: LogMap): Corruption | undefined {
  const pick = <T>(list: readonly T[]): T | undefined => list[run.between(0, Math.max(0, list.length - 1))];
  const target = pick(map.frames);
  if (target === undefined) return undefined;
  const from = target.offset - (target.offset % sectorBytes);
  const source = pick(
    map.frames.filter(
      ({ segment, offset }) => segment !== target.segment && offset >= from && offset < from + sectorBytes,
    ),
  );
  const bytes = source?.file.read(from, sectorBytes).slice();
  return bytes && corruptRange(map, target.segment, from, bytes, "misdirected write");
}
