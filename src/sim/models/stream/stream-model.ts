import type { Dlsn } from "../../../core/stream/dlsn.ts";
import type { Stamp } from "../../../core/stream/entry-trailer.ts";
import type { Report } from "../../engine/checker.ts";
import type { SegmentNode, Slot } from "./stream-formats.ts";

export const compare = (a: Dlsn, b: Dlsn): number =>
  a.segment - b.segment || a.entryId - b.entryId || a.slot - b.slot;
export const positionText = ({ segment, entryId, slot }: Dlsn): string => `${segment}:${entryId}:${slot}`;
export const startOf = (segment: number): Dlsn => ({ segment, entryId: 0, slot: 0 });
/** A record's text is its writer, `#`, its number, and optionally a space and padding. */
export const recordName = (text: string): string => `record ${text.split(" ", 1)[0]}`;
export const originText = (origin: Pick<Stamp, "writer" | "sequence"> | undefined): string =>
  origin === undefined ? "no sequence number" : `number ${origin.sequence} of client ${origin.writer}`;

export interface ModelRecord {
  /** Its position among all records that the stream has ever had. */
  readonly index: number;
  readonly text: string;
  readonly txid: bigint;
  readonly dlsn: Dlsn;
}

export interface ModelSegment {
  node: SegmentNode;
  /** The index of its first record. */
  readonly first: number;
  readonly entries: (readonly Slot[])[];
  /** By entry. Those of other writers than ours have none. */
  readonly stamps: (readonly Stamp[] | undefined)[];
  /** Whether its ledger is closed. */
  isClosed: boolean;
}

/** What a client asked to be written. */
interface Submission {
  readonly txid: bigint | undefined;
  outcome: "pending" | "acknowledged" | "refused" | "unknown";
  /** The `originText` of each copy that a proxy has received. */
  readonly origins: Set<string>;
}

/**
 * The reference model of one stream, from its creation to its deletion: a list of records. It is built from
 * the entries that writers send to bookies, so every response to a client can be checked immediately.
 */
export class StreamModel {
  readonly name: string;
  readonly isFirstOfItsName: boolean;
  /** The records at the end may still be dropped by a recovery. */
  readonly records: ModelRecord[] = [];
  readonly segments: ModelSegment[] = [];
  /** Includes the empty segments that have been deleted since. */
  segmentsStarted = 0;
  /** How many records are durable, are known to bookies as confirmed, and were acknowledged to a client. */
  stored = 0;
  confirmed = 0;
  acked = 0;
  /** Records before this position are truncated or expired. */
  hiddenBefore: Dlsn = startOf(1);
  /** The positions before which clients have asked to truncate. */
  readonly truncations: Dlsn[] = [];
  /** The highest transaction id that a client has chosen, or that a record has. */
  txidMax = 0n;
  /** Nothing is promised about a stream once its deletion has started. */
  isDeleted = false;
  /** The process that last deposed its owner, or started to take the stream over. */
  lastWriter = "";
  private readonly submissions: Map<string, Submission>;
  private readonly byText = new Map<string, ModelRecord>();
  private readonly report: Report;

  /** @param predecessor the deleted stream of the same name. Records that were sent to it may arrive here. */
  constructor(name: string, report: Report, predecessor?: StreamModel) {
    this.submissions = predecessor?.submissions ?? new Map();
    this.name = name;
    this.isFirstOfItsName = predecessor === undefined;
    this.report = report;
  }

  /** Whether an end-of-stream marker was sent, and has not been dropped. */
  get isEnded(): boolean {
    return this.segments.at(-1)?.entries.at(-1)?.at(-1)?.kind === "end";
  }

  get lastCompleted(): number {
    return this.segments.findLast(({ node }) => node.summary !== undefined)?.node.sequence ?? 0;
  }

  /** The index of the first record at or after a position. */
  indexOf(dlsn: Dlsn): number {
    let index = this.segments[dlsn.segment - 1]?.first ?? (dlsn.segment < 1 ? 0 : this.records.length);
    while (index < this.records.length && compare((this.records[index] as ModelRecord).dlsn, dlsn) < 0)
      index++;
    return index;
  }

  recordAt(dlsn: Dlsn): ModelRecord | undefined {
    const record = this.records[this.indexOf(dlsn)];
    return record !== undefined && compare(record.dlsn, dlsn) === 0 ? record : undefined;
  }

  submit(text: string, txid: bigint | undefined): void {
    this.submissions.set(text, { txid, outcome: "pending", origins: new Set() });
    if (txid !== undefined && txid > this.txidMax) this.txidMax = txid;
  }

  /** The origins with which proxies have received a record. Empty records cannot be told apart. */
  originsOf(text: string): Set<string> | undefined {
    return text === "" ? undefined : this.submissions.get(text)?.origins;
  }

  /** A writer sends an entry. @param isWallTime whether a writer's clock has shown this time. */
  send(segment: ModelSegment, slots: readonly Slot[], isWallTime: (ms: number) => boolean): void {
    if (segment.isClosed || segment !== this.segments.at(-1)) return;
    const { sequence, firstTxid } = segment.node;
    if (this.isEnded) this.fail("end-is-final", "an entry follows the end-of-stream marker", sequence);
    const entryId = segment.entries.push(slots) - 1;
    for (const [slot, { kind, text, txid, position }] of slots.entries()) {
      if (kind !== "record") continue;
      const record = { index: this.records.length, text, txid, dlsn: { segment: sequence, entryId, slot } };
      const expected = record.index - segment.first + 1;
      if (position !== expected || (expected === 1 && txid !== firstTxid)) {
        const found = `position ${position} and transaction id ${txid}`;
        this.failAt(
          record,
          "segments-are-right",
          `is number ${expected} from ${firstTxid}, but has ${found}`,
        );
      }
      this.checkTxid(record, isWallTime);
      if (text !== "") this.checkSubmitted(record);
      this.records.push(record);
      this.byText.set(text, record);
      if (txid > this.txidMax) this.txidMax = txid;
    }
  }

  private checkTxid(record: ModelRecord, isWallTime: (ms: number) => boolean): void {
    const { txid, text } = record;
    const previous = this.records.at(-1)?.txid ?? 0n;
    const chosen = this.submissions.get(text)?.txid;
    if (txid < previous)
      this.failAt(record, "txids-increase", `has transaction id ${txid}, after ${previous}`);
    const isRight = chosen === undefined ? txid === previous || isWallTime(Number(txid)) : txid === chosen;
    if (!isRight && text !== "")
      this.failAt(
        record,
        "txids-increase",
        `has transaction id ${txid}, not ${chosen ?? "the writer's time"}`,
      );
  }

  private checkSubmitted(record: ModelRecord): void {
    const { outcome } = this.submissions.get(record.text) ?? {};
    if (outcome === undefined || outcome === "refused")
      return this.failAt(record, "rejected-is-not-stored", "is written, though it was refused or never sent");
    const earlier = this.byText.get(record.text);
    if (earlier !== undefined)
      return this.failAt(record, "written-once", `is also at ${positionText(earlier.dlsn)}`);
    const prefix = record.text.slice(0, record.text.indexOf("#") + 1);
    const numberOf = ({ text }: ModelRecord): number => Number.parseInt(text.slice(prefix.length), 10);
    const previous = this.records.findLast(({ text }) => text.startsWith(prefix));
    if (previous !== undefined && numberOf(previous) > numberOf(record))
      this.failAt(record, "clients-keep-their-order", `comes after ${recordName(previous.text)}`);
  }

  /** The ledger's metadata fixes its last entry. */
  closeLedger(segment: ModelSegment, lastEntryId: number): void {
    if (segment.isClosed) return;
    segment.isClosed = true;
    segment.entries.length = Math.min(segment.entries.length, lastEntryId + 1);
    const kept = this.indexOf({ segment: segment.node.sequence, entryId: lastEntryId + 1, slot: 0 });
    for (const record of this.records.splice(kept)) {
      this.byText.delete(record.text);
      if (record.index < this.stored)
        this.failAt(record, "acknowledged-is-stored", "was stored, and is lost");
    }
    this.stored = kept;
    this.confirmed = kept;
  }

  acknowledge(text: string, dlsn: Dlsn): void {
    const record = this.recordAt(dlsn);
    this.setOutcome(text, "acknowledged");
    if (record?.text === text && record.index < this.stored) {
      this.acked = Math.max(this.acked, record.index + 1);
      return;
    }
    const message = `${recordName(text)} was acknowledged at ${positionText(dlsn)}, but is not stored there`;
    this.fail("acknowledged-is-stored", message, dlsn.segment, text);
  }

  /** The client was notified that the record is certainly not in the stream. */
  refuse(text: string, code: string): void {
    this.setOutcome(text, "refused");
    const record = text === "" ? undefined : this.byText.get(text);
    if (record !== undefined) this.failAt(record, "rejected-is-not-stored", `was refused with ${code}`);
  }

  setOutcome(text: string, outcome: Submission["outcome"]): void {
    const submission = this.submissions.get(text);
    if (submission !== undefined) submission.outcome = outcome;
  }

  failAt({ text, dlsn }: ModelRecord, checker: string, what: string): void {
    this.fail(checker, `${recordName(text)} at ${positionText(dlsn)} ${what}`, dlsn.segment, text);
  }

  /** @param sequence the segment that broke; without one, the whole stream. @param text the record that broke. */
  fail(checker: string, what: string, sequence?: number, text?: string): void {
    if (this.isDeleted) return;
    const object = sequence === undefined ? `stream ${this.name}` : `segment ${sequence} of ${this.name}`;
    const about = text === undefined ? [object] : [recordName(text), object];
    this.report.fail({ checker, kind: "safety", message: `${object}: ${what}`, explanation: "", about });
  }
}
