import { getU32 } from "../../base/bytes.ts";
import type { Task } from "../../base/task.ts";
import type { EntryLocation, EntryLog } from "./entry-log.ts";
import { recordHeadBytes } from "./entry-log.ts";
import type { EntryLogWriter } from "./entry-log-writer.ts";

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
    if (log.isCorrupt || liveBytes > bytesMax) gain = -fileBytes;
    else if (gain > best.gain) best = { from, to: at + 1, gain };
  }
  return logs.slice(best.from, best.to);
}

interface Source extends EntryLocation {
  readonly log: EntryLog;
}

/**
 * Copies the live entries of adjacent logs.
 * @param logs oldest first. If several logs hold an entry, the newest copy wins.
 * @param shouldContinue returns false to abort with an error.
 */
export function* copyEntries(
  logs: readonly EntryLog[],
  writer: EntryLogWriter,
  shouldContinue: () => boolean,
): Task<void> {
  const ledgerIds = new Set(logs.flatMap((log) => [...log.ledgers]));
  const records = new RecordReader();
  for (const ledgerId of [...ledgerIds].sort((a, b) => (a < b ? -1 : 1))) {
    const sources = new Map<number, Source>();
    for (const log of logs)
      for (const location of yield* log.locations(ledgerId))
        sources.set(location.entryId, { ...location, log });
    for (const source of [...sources.values()].sort((a, b) => a.entryId - b.entryId)) {
      if (!shouldContinue()) throw new Error("the compaction was cancelled");
      const record = yield* records.read(source);
      const entry = source.log.entryOf(record, ledgerId, source);
      yield* writer.add(ledgerId, source.entryId, entry, getU32(record, 4));
    }
  }
}

const windowBytes = 262_144;

/** Reads records through a window, because they are mostly contiguous. */
class RecordReader {
  private log: EntryLog | undefined;
  private start = 0;
  private window: Uint8Array = new Uint8Array(0);

  *read({ log, offset, length }: Source): Task<Uint8Array> {
    const bytes = recordHeadBytes + length;
    const isInside =
      log === this.log && offset >= this.start && offset + bytes <= this.start + this.window.length;
    if (!isInside) {
      this.window = yield* log.readAt(offset, Math.max(bytes, windowBytes));
      this.log = log;
      this.start = offset;
    }
    const from = offset - this.start;
    return this.window.subarray(from, from + bytes);
  }
}
