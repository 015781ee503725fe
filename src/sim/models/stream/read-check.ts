import type { Dlsn } from "../../../core/stream/dlsn.ts";
import type { ReadFrom, ReadRecord } from "../../../core/stream/stream-reader.ts";
import { decodeText } from "./stream-formats.ts";
import { compare, type ModelRecord, positionText, recordName, type StreamModel } from "./stream-model.ts";

/** Compares what one reader or scan delivers with the model, from its first record to its end. */
export class ReadCheck {
  private readonly model: StreamModel;
  private readonly from: ReadFrom;
  /** Records before this position were truncated before the read started. */
  private readonly hiddenBefore: Dlsn;
  /** How many records the read is sure to find. */
  private readonly visible: number;
  /** The index of the first record that may be delivered, and of the first that may not be skipped. */
  private earliest: number;
  private next: number;
  /** Whether the read must fail rather than skip a deleted record: it began at a position, or has delivered one. */
  private isPositioned: boolean;
  last: ModelRecord | undefined;

  /** @param maySkipDeleted whether it is a scan, which omits the records that were deleted before it began. */
  constructor(model: StreamModel, from: ReadFrom, visible: number, maySkipDeleted = false) {
    this.isPositioned = !maySkipDeleted && typeof from === "object" && "dlsn" in from;
    this.model = model;
    this.from = from;
    this.hiddenBefore = model.hiddenBefore;
    this.visible = visible;
    this.earliest = from === "end" ? visible : from === "last" ? visible - 1 : 0;
    this.next = from === "last" || from === "end" ? Number.POSITIVE_INFINITY : 0;
  }

  /** The reader has determined where the stream ends now. */
  positioned(): void {
    if ((this.from !== "last" && this.from !== "end") || this.last !== undefined) return;
    this.next = Math.max(0, this.model.stored - (this.from === "last" ? 1 : 0));
  }

  get description(): string {
    const { from } = this;
    if (typeof from === "string") return `a read from "${from}"`;
    return `a read from ${"dlsn" in from ? positionText(from.dlsn) : `transaction id ${from.txid}`}`;
  }

  private isWanted({ dlsn, txid }: ModelRecord): boolean {
    const { from } = this;
    return typeof from === "string" || ("dlsn" in from ? compare(dlsn, from.dlsn) >= 0 : txid >= from.txid);
  }

  /** The first record among the first `count` that is due, and has not been delivered. */
  missing(count: number): ModelRecord | undefined {
    const { records, hiddenBefore } = this.model;
    const first = this.isPositioned ? this.next : Math.max(this.next, this.model.indexOf(hiddenBefore));
    for (let index = first; index < count; index++) {
      const record = records[index];
      if (record !== undefined && this.isWanted(record)) return record;
    }
    return undefined;
  }

  deliver({ dlsn, txid, payload }: ReadRecord): ModelRecord | undefined {
    const { model } = this;
    const record = model.recordAt(dlsn);
    const text = decodeText(payload);
    if (record?.text !== text || record.txid !== txid || record.index >= model.stored) {
      const found = `${recordName(text)} with transaction id ${txid} at ${positionText(dlsn)}`;
      model.fail(
        "readers-agree",
        `${this.description} delivers ${found}, which is not stored`,
        dlsn.segment,
        text,
      );
      return undefined;
    }
    const skipped = this.missing(record.index);
    if (skipped !== undefined) model.failAt(skipped, "readers-agree", `is skipped by ${this.description}`);
    if (record.index < this.earliest || !this.isWanted(record))
      model.failAt(record, "readers-agree", `is delivered by ${this.description}, which is past it`);
    if (compare(dlsn, this.hiddenBefore) < 0)
      model.failAt(record, "truncation-is-exact", `was truncated, and is delivered by ${this.description}`);
    this.last = record;
    this.isPositioned = true;
    this.next = record.index + 1;
    this.earliest = this.next;
    return record;
  }

  /** The read has failed with `records-deleted`. */
  overtaken(oldest: Dlsn | undefined): void {
    const { model, description } = this;
    if (
      oldest === undefined ||
      compare(oldest, model.hiddenBefore) > 0 ||
      compare(oldest, this.hiddenBefore) < 0
    )
      return model.fail(
        "readers-agree",
        `${description} names ${oldest && positionText(oldest)} as the oldest position`,
      );
    const hidden = model.indexOf(model.hiddenBefore);
    // Without a record, it is not known where a read that began at no position has begun.
    const isJustified = this.isPositioned
      ? this.missing(hidden) !== undefined
      : compare(model.hiddenBefore, this.hiddenBefore) > 0;
    if (!isJustified && !model.isEnded)
      model.fail(
        "readers-agree",
        `${description} fails with records-deleted, although it has missed no record`,
      );
  }

  /** The read has ended without a fault. @param count how many records it must have reached. */
  end(count: number = this.visible): void {
    const { model } = this;
    let missing = this.missing(count);
    if (this.from === "last" && this.last === undefined && model.indexOf(model.hiddenBefore) < count)
      missing = model.records[count - 1];
    if (missing !== undefined) model.failAt(missing, "readers-agree", `is missing from ${this.description}`);
  }
}
