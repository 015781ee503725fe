import { LogError } from "../base/errors.ts";
import type { Task } from "../base/task.ts";
import { isMetadataFault } from "../io/metadata.ts";
import { isUndecodable, StreamFault } from "../stream/fault.ts";
import { encodeSegment, refuseLegacyNames, type Segment, segmentName } from "../stream/segment.ts";
import type { StreamStore } from "../stream/stream-store.ts";
import type { StreamItem } from "./cluster.ts";
import type { CopiedLedger, LedgerBackup } from "./ledger-backup.ts";

/** An attempt fails only if the stream's newest segment is deleted while it is copied. */
const attemptsMax = 20;

export interface CopiedStream extends Pick<StreamItem, "lastSegment" | "lastTxid" | "segments"> {
  readonly ledgers: readonly CopiedLedger[];
}

/** Copies the segments that a stream has now. @returns undefined if the stream has been deleted. */
export function* copyStream(
  store: StreamStore,
  name: string,
  ledgers: LedgerBackup,
): Task<CopiedStream | undefined> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    try {
      const copied = yield* copyOnce(store, name, ledgers);
      if (copied !== undefined) return copied;
    } catch (error) {
      if (isUndecodable(error) && error.code === "wrong-version")
        throw new LogError(
          "wrong-version",
          `stream ${name} was written by another version: ${error.message}`,
        );
      if (isUndecodable(error))
        throw new StreamFault("damaged", `stream ${name} is corrupt: ${error.message}`, error);
      if (isMetadataFault(error, "no-node") && (yield* store.isAbsent(store.pathOf(name)))) return undefined;
      if (!isMetadataFault(error, "no-node") && !isMetadataFault(error, "bad-version")) throw error;
    }
  }
  throw new StreamFault(
    "unavailable",
    `stream ${name} lacks znodes, or its segments are deleted faster than they can be copied`,
  );
}

/** Retention deletes from the start, so copying from the end leaves no gap where the two meet. */
function* copyOnce(store: StreamStore, name: string, backup: LedgerBackup): Task<CopiedStream | undefined> {
  const found = yield* store.read(name);
  const version = yield* store.checkNotReplaced(name, found.segments);
  const hasGap = found.all.some(({ sequence }, at) => sequence - at !== found.all[0]?.sequence);
  // Segments were deleted between their listing and their reading.
  if (found.all.length === 0 && version !== found.segments.version) return undefined;
  if (hasGap && (yield* store.read(name)).all[0]?.sequence !== found.all[0]?.sequence) return undefined;
  const ledgers: CopiedLedger[] = [];
  const segments: Segment[] = [];
  for (const segment of found.all.toReversed()) {
    const copied = segment.truncation === "truncated" ? undefined : yield* backup.copy(segment.ledgerId);
    const kept = copied === undefined ? yield* withoutLedger(store, name, segment, found.names) : segment;
    if (kept === undefined) return undefined;
    if (copied !== undefined) ledgers.push(copied);
    segments.push(kept);
  }
  // The counters were read first, so they may be older than the segments.
  const txid =
    segments.find(({ completed }) => completed !== undefined)?.completed?.lastTxid ?? found.txid.last;
  return {
    lastSegment: Math.max(found.segments.last, segments[0]?.sequence ?? 0),
    lastTxid: String(txid > found.txid.last ? txid : found.txid.last),
    segments: segments.reverse().map(encodeSegment),
    ledgers,
  };
}

/**
 * What the backup records of a segment whose ledger it lacks.
 * @returns undefined if the list of segments is outdated. @throws StreamFault damaged if records are lost.
 */
function* withoutLedger(
  store: StreamStore,
  name: string,
  segment: Segment,
  names: readonly string[],
): Task<Segment | undefined> {
  if (segment.truncation === "truncated") return segment;
  refuseLegacyNames(name, names);
  const current = yield* store.readCurrent(() => store.segment(name, segmentName(segment)));
  const isListed = current?.ledgerId === segment.ledgerId;
  // A takeover deletes the ledger of an empty segment before its znode, and the next takeover finishes that.
  if (segment.completed === undefined) return isListed ? segment : undefined;
  if (!isListed || current.truncation === "truncated") return { ...segment, truncation: "truncated" };
  const what = `ledger ${segment.ledgerId} of segment ${segment.sequence} of stream ${name} does not exist`;
  throw new StreamFault(
    "damaged",
    `${what}: truncate the stream before ${segment.sequence + 1}:0:0, or delete it`,
  );
}
