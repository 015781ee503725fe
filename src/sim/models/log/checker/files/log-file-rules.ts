import { concatBytes, getU32, getU64, sameBytes } from "../../../../../core/base/bytes.ts";
import type { LogEnd } from "../../../../../core/base/entry.ts";
import { type BatchHeader, batchBytes, batchMagic } from "../../../../../core/storage/format/batch.ts";
import {
  batchHeaderBytes,
  positionAt,
  positionOf,
  segmentHeaderBytes,
  toFilePosition,
} from "../../../../../core/storage/format/format.ts";
import { type MetaRecord, noTruncation, slotBytes } from "../../../../../core/storage/format/meta.ts";
import {
  decodeSegmentHeader,
  segmentName,
  unfinishedName,
} from "../../../../../core/storage/format/segment.ts";
import type { Mismatch } from "../../../../engine/precondition.ts";
import { allZero } from "../../../../world/sim-file.ts";
import { type DurableLog, numberInName } from "./durable-log.ts";
import { allow, type Change, type FileRule, rule } from "./file-rules.ts";

/** What only the user of a write-ahead log knows. */
export interface LogOwner {
  /** Checks that the records up to `index` are obsolete. @param isReplacement the later ones are discarded too. */
  checkStart(index: number, isReplacement: boolean): Mismatch | undefined;
  /** Checks that the record at `end` is committed, because recovery replays the log up to it. */
  checkCommitted?(end: LogEnd): Mismatch | undefined;
  /** Whether it may have found a corrupt range, which it erases before it truncates inside it. */
  mayBeCorrupt(): boolean;
  /** Records are about to be written at an offset of the change's file. */
  writing?(change: Change<"write">, records: readonly Uint8Array[], offset: number, isRepair: boolean): void;
}

const segmentNames = /^segment-\d+$/;
/** A file that stays open keeps the name under which it was created. */
const openSegmentNames = /^segment-/;

/** The preconditions for changing the files of a write-ahead log. See docs/internals/safety.md. */
export function logFileRules(log: DurableLog, owner: LogOwner): readonly FileRule[] {
  const segments = new SegmentRules(log, owner);
  return [
    rule("write", /^meta$/, "valid-meta-write", (change) => checkMetaWrite(log, owner, change)),
    rule("write", openSegmentNames, "valid-segment-write", (change, name) =>
      segments.checkWrite(change, numberInName(name)),
    ),
    rule("truncate", openSegmentNames, "removes-only-obsolete", (change, name) =>
      segments.checkShortening(change, numberInName(name)),
    ),
    rule("remove", segmentNames, "removes-only-obsolete", (change, name) =>
      segments.checkRemoval(change, numberInName(name)),
    ),
    rule("rename", segmentNames, "removes-only-obsolete", (change, name) =>
      segments.checkRemoval(change, numberInName(name)),
    ),
    allow("remove", /^(offsets-\d+|checkpoint)$/),
    allow("write", /^offsets-/),
  ];
}

function checkMetaWrite(
  log: DurableLog,
  owner: LogOwner,
  { file, offset, parts }: Change<"write">,
): Mismatch | undefined {
  const slot = offset / slotBytes;
  const bytes = parts.length === 1 ? (parts[0] as Uint8Array) : concatBytes(parts);
  const [replaced, other] = [log.slot(slot, file), log.slot(1 - slot, file)];
  const written = log.decodeSlot(bytes, slot);
  const newest = (replaced?.sequence ?? -1) > (other?.sequence ?? -1) ? replaced : other;
  if (written === undefined || newest === undefined || written.sequence === replaced?.sequence)
    return undefined;
  if (newest !== other && file.corruptPositions().length === 0)
    return {
      expected: `record ${newest.sequence} to be synced in the other slot`,
      actual: `that has record ${other?.sequence ?? "none"}`,
    };
  // A mirror, or recovery's rewrite of what a killed process wrote.
  if (written.sequence === newest.sequence || getU32(file.read(offset, 8), 4) === getU32(bytes, 4))
    return undefined;
  return (
    checkHardState(newest, written) ??
    checkMarkers(log, owner, newest, written) ??
    checkCommitted(owner, newest, written)
  );
}

function checkCommitted(
  owner: LogOwner,
  before: MetaRecord,
  { committed, start }: MetaRecord,
): Mismatch | undefined {
  const end = committed?.previous;
  // The start has its own rule.
  if (
    end === undefined ||
    end.index === before.committed?.previous.index ||
    end.index === start?.previous.index
  )
    return undefined;
  return owner.checkCommitted?.(end);
}

function checkHardState({ meta: before }: MetaRecord, { meta: after }: MetaRecord): Mismatch | undefined {
  const keepsVote = before.votedFor === "" || before.votedFor === after.votedFor;
  if (after.term > before.term || (after.term === before.term && keepsVote)) return undefined;
  return {
    expected: `term ${before.term} with the vote for ${before.votedFor || "any node"}, or a later term`,
    actual: `it writes term ${after.term} with the vote for ${after.votedFor || "no node"}`,
  };
}

function checkMarkers(
  log: DurableLog,
  owner: LogOwner,
  before: MetaRecord,
  { mark, start, lastTruncation }: MetaRecord,
): Mismatch | undefined {
  const { generation, previous, filePosition } = lastTruncation;
  const former = before.lastTruncation;
  const truncates = generation !== former.generation || previous.index !== former.previous.index;
  if (truncates && generation <= former.generation)
    return {
      expected: `a truncation of generation ${former.generation + 1}`,
      actual: `it has generation ${generation}`,
    };
  const committed = before.committed?.previous.index ?? -1;
  if (truncates && previous.index < committed)
    return {
      expected: `a truncation that keeps the committed index ${committed}`,
      actual: `the log ends at ${previous.index}`,
    };
  if (
    truncates &&
    mark !== undefined &&
    mark.position > positionOf(filePosition.segment, filePosition.offset)
  )
    return {
      expected: `no sync marker after the truncation at ${previous.index}`,
      actual: `there is one at ${mark.previous.index}`,
    };
  const unsynced =
    mark && mark.position !== before.mark?.position ? log.unsyncedUpTo(mark.previous.index) : undefined;
  if (unsynced !== undefined)
    return {
      expected: `a log that is synced up to the marker at ${mark?.previous.index}`,
      actual: `record ${unsynced.firstIndex} is not`,
    };
  if (start === undefined || start.previous.index === (before.start?.previous.index ?? -1)) return undefined;
  return owner.checkStart(start.previous.index, truncates);
}

function describeBatch({ previous, count }: BatchHeader): string {
  return `the records ${previous.index + 1} to ${previous.index + count}`;
}

class SegmentRules {
  private readonly log: DurableLog;
  private readonly owner: LogOwner;

  constructor(log: DurableLog, owner: LogOwner) {
    this.log = log;
    this.owner = owner;
  }

  /** A segment is either before the start, or the last one and without records. */
  checkRemoval(change: Change, segment: number): Mismatch | undefined {
    const { meta, directory } = this.log;
    const first = toFilePosition(meta?.start?.position ?? 0).segment;
    if (segment < first) return undefined;
    const next = [segmentName(segment + 1), unfinishedName(segment + 1)].find(
      (name) => directory.durable.has(name) || directory.entries.has(name),
    );
    if (next === undefined) return this.checkUnused(change, segment, 0, change.file.length);
    return {
      expected: `the last segment, or one before the synced start in segment ${first}`,
      actual: `a crash can leave ${next} after a gap`,
    };
  }

  checkShortening(change: Change<"truncate">, segment: number): Mismatch | undefined {
    const { file, length } = change;
    if (length >= file.length) return undefined;
    const { fileBytes = 0 } =
      decodeSegmentHeader(file.readDurable(0, segmentHeaderBytes), 0, this.log.seed, segment) ?? {};
    if (fileBytes > length)
      return { expected: "that length in its synced header", actual: `the header has ${fileBytes}` };
    return this.checkUnused(change, segment, length, file.length);
  }

  private checkUnused({ file }: Change, segment: number, from: number, to: number): Mismatch | undefined {
    const live = this.log.liveBatch(file, segment, from, to);
    if (live === undefined) return undefined;
    const { generation, previous } = this.log.meta?.lastTruncation ?? noTruncation;
    const actual =
      generation === 0
        ? "it has none"
        : `its last one, of generation ${generation}, is after index ${previous.index}`;
    return {
      expected: `a synced truncation of ${describeBatch(live)} (generation ${live.generation}) in meta`,
      actual,
    };
  }

  /** A write appends a batch, repeats what is there, erases or clips what was truncated, or is a recorded repair. */
  checkWrite(change: Change<"write">, segment: number): Mismatch | undefined {
    const { file } = change;
    const end = change.offset + change.length;
    let { offset, parts } = change;
    if (offset === 0 && parts[0]?.length === segmentHeaderBytes) {
      const fileBytes = getU32(parts[0], segmentHeaderBytes - 4);
      if (fileBytes > file.durableLength)
        return {
          expected: `the synced length ${fileBytes} that the header states`,
          actual: `it is ${file.durableLength}`,
        };
      [offset, parts] = [segmentHeaderBytes, parts.slice(1)];
    }
    const [head] = parts;
    if (head === undefined) return undefined;
    const hasHeader = head.length === batchHeaderBytes && getU32(head, 0) === batchMagic;
    const isBatch = hasHeader && parts.length > 1;
    if (offset < file.end || !isBatch) {
      if (head[0] === 0 && offset >= file.end && !this.owner.mayBeCorrupt()) return undefined;
      if (parts.every((part) => allZero(part, 0, part.length)))
        return this.owner.mayBeCorrupt() ? undefined : this.checkUnused(change, segment, offset, end);
      if (parts.length === 1 && sameBytes(head, file.read(offset, head.length))) return undefined;
    }
    const repair = this.owner.mayBeCorrupt() ? this.log.meta?.repairWrite : undefined;
    if (repair?.segment === segment && repair.from === offset && repair.to === end)
      return this.checkRepair(
        change,
        hasHeader ? parts.slice(1) : parts,
        hasHeader ? offset + batchHeaderBytes : offset,
      );
    if (isBatch)
      return (
        this.checkUnused(change, segment, offset, end) ?? this.checkAppend(change, segment, offset, parts)
      );
    if (hasHeader && this.isSplit(change, segment)) return undefined;
    const actual = repair
      ? `it has ${repair.from} to ${repair.to} of segment ${repair.segment}`
      : "it has none";
    return { expected: "a synced record of this repair or truncation in meta", actual };
  }

  /** Whether the last truncation is inside the batch whose header is overwritten. */
  private isSplit({ file, offset }: Change<"write">, segment: number): boolean {
    const { filePosition } = this.log.meta?.lastTruncation ?? noTruncation;
    const batch = this.log.liveBatch(file, segment, offset, offset + batchHeaderBytes);
    return (
      batch === undefined ||
      (filePosition.segment === segment &&
        offset < filePosition.offset &&
        filePosition.offset <= offset + batchBytes(batch))
    );
  }

  private checkRepair(
    change: Change<"write">,
    records: readonly Uint8Array[],
    offset: number,
  ): Mismatch | undefined {
    if (this.log.directory.durable.has("checkpoint"))
      return { expected: "no checkpoint during a repair", actual: "a restart could still find one" };
    if (records.length > 0) this.note(change, records, offset, true);
    return undefined;
  }

  private checkAppend(
    change: Change<"write">,
    segment: number,
    offset: number,
    parts: readonly Uint8Array[],
  ): Mismatch | undefined {
    const header = parts[0] as Uint8Array;
    const firstIndex = getU64(header, 16);
    if (offset === segmentHeaderBytes && this.log.directory.durable.get(segmentName(segment)) !== change.file)
      return { expected: "a segment whose name is synced", actual: "a power loss can undo its creation" };
    const claimed = positionAt(header, 40);
    if (claimed > positionOf(segment, offset))
      return {
        expected: `a batch header that reports a sync up to offset ${offset} at most`,
        actual: `it reports ${toFilePosition(claimed).offset}`,
      };
    const unsynced = this.log.unsyncedUpTo(firstIndex - 1);
    if (unsynced !== undefined)
      return {
        expected: `a log that is synced before record ${firstIndex}, as its batch header states`,
        actual: `record ${unsynced.firstIndex} is not`,
      };
    this.note(change, parts.slice(1), offset + batchHeaderBytes, false);
    return undefined;
  }

  private note(
    change: Change<"write">,
    records: readonly Uint8Array[],
    offset: number,
    isRepair: boolean,
  ): void {
    const firstIndex = getU64(records[0] as Uint8Array, 8);
    this.log.noteWrite({
      file: change.file,
      from: change.offset,
      to: change.offset + change.length,
      firstIndex,
    });
    this.owner.writing?.(change, records, offset, isRepair);
  }
}
