import { LogError } from "../base/errors.ts";
import { compareDlsn, type Dlsn } from "./dlsn.ts";
import { StreamFault } from "./fault.ts";

/** One log segment of a stream: a ledger that holds a range of its records. */
export interface Segment {
  readonly ledgerId: bigint;
  /** Starts at 1, and has no gaps. */
  readonly sequence: number;
  readonly firstTxid: bigint;
  /** Undefined while the segment is in progress. */
  readonly completed: Completed | undefined;
  readonly truncation: Truncation;
  /** Records before this one are truncated. */
  readonly minActive: Pick<Dlsn, "entryId" | "slot">;
  /** The number of records in the stream before this segment; -1 until the previous segment is completed. */
  readonly startRecords: number;
  /** The region where it was written, for tools that mirror streams. */
  readonly region: number;
}

export interface Completed {
  readonly lastTxid: bigint;
  /** Milliseconds since the Unix epoch. */
  readonly at: number;
  readonly lastEntryId: number;
  readonly lastSlot: number;
  /** The number of user records. */
  readonly records: number;
}

export type Truncation = "active" | "partially" | "truncated";
const truncations: readonly Truncation[] = ["active", "partially", "truncated"];

/** The version of the metadata that is written; 2 is the oldest that is read. */
const version = 5;
const versionMin = 2;
const digits = 18;
const standardName = new RegExp(`^[a-z]+_\\d{${digits}}$`);

export function segmentName({ sequence, completed }: Pick<Segment, "sequence" | "completed">): string {
  const prefix = completed === undefined ? "inprogress" : "logrecs";
  return `${prefix}_${String(sequence).padStart(digits, "0")}`;
}

/** The inverse of `segmentName`. */
export function sequenceOfName(name: string): number {
  return Number(name.split("_").at(-1));
}

/** Whether DistributedLog has named a segment after its transaction ids. */
export function isLegacyName(name: string): boolean {
  return !standardName.test(name);
}

/**
 * A segment is changed through the name that its sequence number gives. Under another name, it would seem to have been
 * deleted, and the names would not sort in sequence order.
 * @throws StreamFault bad-arguments if one of the names is a legacy name.
 */
export function refuseLegacyNames(stream: string, names: readonly string[]): void {
  const legacy = names.find(isLegacyName);
  if (legacy === undefined) return;
  throw new StreamFault(
    "bad-arguments",
    `segment ${legacy} of stream ${stream} was written with logSegmentNameVersion=0, which is supported only for reading`,
  );
}

export function isSegmentName(name: string): boolean {
  return /^(inprogress|logrecs)_/.test(name);
}

export function isCompletedName(name: string): boolean {
  return name.startsWith("logrecs_");
}

/** The last record of a completed segment. DistributedLog's writers may name a control record. */
export function lastDlsnOf({ sequence, completed }: Segment): Dlsn | undefined {
  return completed && { segment: sequence, entryId: completed.lastEntryId, slot: completed.lastSlot };
}

/** Whether this result of `lastDlsnOf` shows that the segment had only control records. */
export function isWithoutRecords({ entryId, slot }: Dlsn): boolean {
  return entryId === 0 && slot < 0;
}

/** Where the retained records begin. If there are none, that is where the next segment will. */
export function oldestPosition(all: readonly Segment[]): Dlsn {
  // Segments are read one by one, so those before a truncated one may still appear to be active.
  const truncatedAt = all.findLastIndex(({ truncation }) => truncation === "truncated");
  const first = all[truncatedAt + 1];
  if (first !== undefined) return { segment: first.sequence, ...first.minActive };
  return { segment: (all.at(-1)?.sequence ?? 0) + 1, entryId: 0, slot: 0 };
}

/** Whether `next` truncates more of a segment than `stored` does, or names an earlier last record of a truncated one. */
export function hidesMore(next: Segment, stored: Segment): boolean {
  if (stored.truncation === "truncated") {
    const [last, storedLast] = [next, stored].map(lastDlsnOf);
    return next.truncation === "truncated" && !!last && !!storedLast && compareDlsn(last, storedLast) < 0;
  }
  const [a, b] = [next.minActive, stored.minActive];
  return next.truncation === "truncated" || (a.entryId - b.entryId || a.slot - b.slot) > 0;
}

/** The text of a segment's znode: decimal numbers separated by semicolons. */
export function encodeSegment(segment: Segment): string {
  const { ledgerId, sequence, firstTxid, completed, truncation, minActive, startRecords, region } = segment;
  const word =
    BigInt(version) |
    (BigInt(truncations.indexOf(truncation)) << 8n) |
    (BigInt(region) << 28n) |
    (BigInt(completed?.records ?? 0) << 32n);
  const end = [minActive.entryId, minActive.slot, startRecords];
  if (completed === undefined) return [word, ledgerId, firstTxid, sequence, ...end].join(";");
  const { lastTxid, at, lastEntryId, lastSlot } = completed;
  return [word, ledgerId, firstTxid, lastTxid, at, sequence, lastEntryId, lastSlot, ...end].join(";");
}

const fieldsOf: { readonly [version: number]: readonly [inProgress: number, completed: number] } = {
  2: [4, 8],
  3: [6, 10],
  4: [6, 10],
  5: [7, 11],
};

/** @throws LogError malformed-frame; wrong-version for an unsupported version. */
export function decodeSegment(text: string): Segment {
  const fields = text.trim().split(";");
  const malformed = (): LogError =>
    new LogError("malformed-frame", `invalid log segment metadata: ${text.slice(0, 100)}`);
  if (!fields.every((field) => /^-?\d{1,19}$/.test(field))) throw malformed();
  const word = BigInt(fields[0] ?? 0);
  const written = Number(word & 0xffn);
  const counts = fieldsOf[written];
  if (counts === undefined)
    throw new LogError(
      "wrong-version",
      `log segment version ${written} is not supported; expected ${versionMin} to ${version}`,
    );
  const isCompleted = fields.length === counts[1];
  if (!isCompleted && fields.length !== counts[0]) throw malformed();
  const number = (at: number, fallback = 0): number => Number(fields[at] ?? fallback);
  const tailAt = isCompleted ? 8 : 4;
  return {
    ledgerId: BigInt(fields[1] ?? 0),
    firstTxid: BigInt(fields[2] ?? 0),
    sequence: number(isCompleted ? 5 : 3),
    completed: isCompleted
      ? {
          lastTxid: BigInt(fields[3] ?? 0),
          at: number(4),
          lastEntryId: number(6),
          lastSlot: number(7),
          records: Number(BigInt.asUintN(31, word >> 32n)),
        }
      : undefined,
    truncation: truncations[Number((word >> 8n) & 0xfn)] ?? "active",
    minActive: { entryId: number(tailAt), slot: number(tailAt + 1) },
    startRecords: number(tailAt + 2, -1),
    region: Number((word >> 28n) & 0xfn),
  };
}
