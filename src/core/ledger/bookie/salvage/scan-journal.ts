import { getU32 } from "../../../base/bytes.ts";
import { decodeEntry, type Entry, type LogEnd } from "../../../base/entry.ts";
import { LogError } from "../../../base/errors.ts";
import type { Task } from "../../../base/task.ts";
import type { Disk } from "../../../io/disk.ts";
import { type BatchHeader, decodeBatchHeader, directorySeed } from "../../../storage/format/batch.ts";
import { batchHeaderBytes, frameAlignmentBytes, positionOf } from "../../../storage/format/format.ts";
import { decodeIdentity, identityName } from "../../../storage/format/identity.ts";
import { decodeSlot, latestSyncMarker, slotBytes } from "../../../storage/format/meta.ts";
import { segmentName, segmentNumber } from "../../../storage/format/segment.ts";
import { metaName } from "../../../storage/meta-file.ts";
import { type BookieDirectories, foreignJournal, namesIn, readJournalId } from "../identity/directories.ts";
import { readCorrupt } from "./read-corrupt.ts";

export interface ScannedJournal {
  /** The intact records after the mark, in order. */
  readonly records: readonly Entry[];
  /** The last record that is proven to have been synced. */
  readonly synced: number;
  /** The records up to here were deleted after a checkpoint. */
  readonly trimmed: number;
  /** Files that are missing or corrupt as a whole. */
  readonly problems: readonly string[];
}

/**
 * Reads what is left of a journal, and changes nothing. The checksum of a batch header depends on the journal's
 * id and on its position, so every valid header is real, whatever precedes it.
 * @throws LogError wrong-directory if it is another bookie's; wrong-version.
 */
export function* scanJournal(disk: Disk, directories: BookieDirectories, mark: number): Task<ScannedJournal> {
  const { journalDirectory, ledgerDirectory } = directories;
  const names = yield* namesIn(disk, journalDirectory);
  function* read(name: string): Task<Uint8Array> {
    return names.includes(name) ? yield* readCorrupt(disk, `${journalDirectory}/${name}`) : new Uint8Array(0);
  }
  const problems: string[] = [];
  const [ownId, expectedId] = [idIn(yield* read(identityName)), yield* readJournalId(disk, ledgerDirectory)];
  if (ownId === undefined) problems.push(`its file "${identityName}" is missing or corrupt`);
  else if (expectedId !== undefined && ownId !== expectedId) throw foreignJournal(directories);
  const seed = directorySeed(ownId ?? expectedId ?? "");
  const metaBytes = yield* read(metaName);
  const [meta] = [0, 1]
    .flatMap(
      (slot) => decodeSlot(metaBytes.subarray(slot * slotBytes, (slot + 1) * slotBytes), seed, slot) ?? [],
    )
    .sort((a, b) => b.sequence - a.sequence);
  if (meta === undefined) problems.push(`its file "${metaName}" is missing or corrupt`);
  const numbers = names.flatMap((name) => segmentNumber(name) ?? []);
  if (numbers.length === 0) problems.push("it has no segments");
  const records = new Map<number, Entry>();
  const batches: { readonly position: number; readonly header: BatchHeader }[] = [];
  for (const number of numbers) {
    const bytes = yield* read(segmentName(number));
    for (let at = 0; at < bytes.length; at += frameAlignmentBytes) {
      const position = positionOf(number, at);
      const header = decodeBatchHeader(bytes, at, seed, position);
      if (header === undefined) continue;
      batches.push({ position, header });
      if (header.previous.index + header.count <= mark) continue;
      // After a torn tail was truncated, its indexes were used again at later positions.
      for (const record of recordsOf(bytes, at + batchHeaderBytes, header))
        if (record.index > mark) records.set(record.index, record);
    }
  }
  const syncedPosition = batches.reduce((max, { header }) => Math.max(max, header.syncedPosition), 0);
  const proven = batches.findLast(({ position }) => position <= syncedPosition)?.header.previous.index ?? -1;
  return {
    records: [...records.values()].sort((a, b) => a.index - b.index),
    synced: Math.max(proven, (meta && latestSyncMarker(meta))?.previous.index ?? -1),
    trimmed: meta?.start?.previous.index ?? -1,
    problems,
  };
}

/** Continues after a corrupt body, because the intact header of its record gives the next one. */
function* recordsOf(bytes: Uint8Array, start: number, header: BatchHeader): Iterable<Entry> {
  const limit = Math.min(bytes.length, start + header.payloadBytes);
  let end: LogEnd = header.previous;
  for (let at = start; at < limit;) {
    const record = decodeEntry(bytes, at, limit, end);
    if (typeof record !== "string") yield record;
    else if (record !== "body") return;
    const size = getU32(bytes, at + 4);
    end = { index: end.index + 1, term: end.term, chainCrc: getU32(bytes, at + 36), pos: end.pos + size };
    at += size;
  }
}

function idIn(identity: Uint8Array): string | undefined {
  try {
    return decodeIdentity(identity).directoryId;
  } catch (error) {
    if (error instanceof LogError && error.code === "damaged") return undefined;
    throw error;
  }
}
