import { getU32 } from "../../../base/bytes.ts";
import { crc32c } from "../../../base/crc32c.ts";
import { LogError } from "../../../base/errors.ts";
import type { Task } from "../../../base/task.ts";
import type { Pressure } from "./disk-space.ts";
import { type EntryLocation, type EntryLog, footerBytes, recordHeadBytes } from "./entry-log.ts";
import type { EntryLogWriter } from "./entry-log-writer.ts";
import type { Finding } from "./findings.ts";
import { RecordReader } from "./record-reader.ts";

/** The fixed cost of a file, as a fraction of the size limit of a compacted log. */
const fileCostRatio = 1 / 64;
/** A compaction must free this much more than it writes, as a fraction of the same limit. */
const gainRatioMin = 1 / 8;

/**
 * Selects the run of adjacent logs, mostly deleted or small, whose compaction frees the most space beyond
 * what it writes. Returns none if the gain is too small. The logs must be adjacent because their order
 * identifies the newest copy of an entry.
 * @param bytesMax limit on their total live bytes.
 */
export function selectForCompaction(logs: readonly EntryLog[], bytesMax: number): readonly EntryLog[] {
  const fileBytes = bytesMax * fileCostRatio;
  let best = { from: 0, to: 0, gain: bytesMax * gainRatioMin };
  let from = 0;
  let liveBytes = 0;
  /** The gain from the logs starting at `from`, minus the cost of the file that replaces them. */
  let gain = -fileBytes;
  for (const [at, log] of logs.entries()) {
    if (gain <= -fileBytes || liveBytes + log.liveBytes > bytesMax) {
      from = at;
      liveBytes = 0;
      gain = -fileBytes;
    }
    liveBytes += log.liveBytes;
    gain += log.bytes - 2 * log.liveBytes + fileBytes;
    if (log.isPinned || liveBytes > bytesMax) gain = -fileBytes;
    else if (gain > best.gain) best = { from, to: at + 1, gain };
  }
  return logs.slice(best.from, best.to);
}

/** The part of a log that must be garbage for a forced compaction. */
const garbageRatioMin: { readonly [pressure in Pressure]: number } = {
  none: Number.POSITIVE_INFINITY,
  warn: 1 / 5,
  full: 1 / 50,
};

/** The logs to compact because their disk is short of space, those with the highest share of garbage first. */
export function selectForSpace(
  logs: readonly EntryLog[],
  pressureOf: (directory: string) => Pressure,
): readonly EntryLog[] {
  const ratioOf = ({ bytes, liveBytes }: EntryLog): number => (bytes - footerBytes - liveBytes) / bytes;
  return logs
    .filter(
      (log) => !log.isEmpty && !log.isPinned && ratioOf(log) >= garbageRatioMin[pressureOf(log.directory)],
    )
    .sort((a, b) => ratioOf(b) - ratioOf(a));
}

interface Source extends EntryLocation {
  readonly log: EntryLog;
}

/** A corrupt record that compaction has copied. */
export interface CarriedRecord {
  readonly ledgerId: bigint;
  readonly entryId: number;
  readonly finding: Finding;
}

/**
 * Copies the live entries of adjacent logs. A corrupt record stays corrupt in the copy until it is resolved:
 * without it, the bookie would report that the entry does not exist.
 * @param logs oldest first. If several logs hold an entry, the newest copy wins.
 * @param shouldContinue returns false to abort with an error.
 * @throws LogError damaged if one of the logs turns out to be pinned.
 */
export function* copyEntries(
  logs: readonly EntryLog[],
  writer: EntryLogWriter,
  shouldContinue: () => boolean,
  carried: (record: CarriedRecord) => void,
): Task<void> {
  const ledgerIds = new Set(logs.flatMap((log) => [...log.ledgers]));
  const records = new RecordReader();
  for (const ledgerId of [...ledgerIds].sort((a, b) => (a < b ? -1 : 1))) {
    const sources = new Map<number, Source>();
    for (const log of logs) {
      const locations = yield* log.locations(ledgerId);
      if (locations === undefined) throw pinnedError(log);
      for (const location of locations) sources.set(location.entryId, { ...location, log });
    }
    for (const source of [...sources.values()].sort((a, b) => a.entryId - b.entryId)) {
      if (!shouldContinue()) throw new LogError("cancelled", "the compaction was cancelled");
      const { log, entryId } = source;
      const { isIntact, bytes } = yield* records.read(log, ledgerId, source);
      if (bytes === undefined) throw pinnedError(log);
      const entry = bytes.subarray(recordHeadBytes);
      yield* writer.add(ledgerId, entryId, entry, isIntact ? getU32(bytes, 4) : ~crc32c(entry) >>> 0);
      const finding = isIntact ? undefined : log.findingOf(ledgerId, entryId);
      if (finding !== undefined) carried({ ledgerId, entryId, finding });
    }
  }
}

function pinnedError({ path }: EntryLog): LogError {
  return new LogError("damaged", `${path} cannot be compacted until its corrupt entries are repaired`);
}
