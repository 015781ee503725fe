import type { Dlsn } from "../../core/stream/dlsn.ts";
import { compareDlsn } from "../../core/stream/dlsn.ts";
import type { Segment } from "../../core/stream/segment.ts";
import type { ServiceWorld } from "../service.ts";
import { findSegmentError } from "./segment-oracle.ts";

const start = "the start";

/** A record as a reader received it. */
export interface SeenRecord {
  readonly text: string;
  readonly txid: bigint;
  readonly dlsn: Dlsn;
}

export function positionText({ segment, entryId, slot }: Dlsn): string {
  return `${segment}/${entryId}/${slot}`;
}

function dlsnOf(position: string): Dlsn {
  const [segment = 0, entryId = 0, slot = 0] = position.split("/").map(Number);
  return { segment, entryId, slot };
}

/**
 * Records what the writers and readers of one stream observed, and checks that it is consistent with a single
 * log.
 */
export class StreamOracle {
  readonly stream: string;
  private readonly world: ServiceWorld;
  private readonly records = new Map<string, string>();
  private readonly positions = new Map<string, string>();
  /** Which record follows which, as readers see it. */
  private readonly next = new Map<string, string>();
  private readonly refused = new Set<string>();
  /** The transaction id that a reader last saw at each position. */
  private readonly txids = new Map<string, bigint>();
  private readonly acknowledged: { readonly text: string; readonly dlsn: Dlsn }[] = [];
  /** The highest acknowledged position. */
  highestAcked: Dlsn | undefined;

  constructor(world: ServiceWorld, stream: string) {
    this.world = world;
    this.stream = stream;
  }

  get acked(): number {
    return this.acknowledged.length;
  }

  /** A random acknowledged position. */
  ackedAt(drawn: number): Dlsn | undefined {
    return this.acknowledged[drawn % this.acknowledged.length]?.dlsn;
  }

  /** @param ackedBefore the highest position acknowledged to any client when the record was sent. */
  ack(text: string, dlsn: Dlsn, ackedBefore: Dlsn | undefined): void {
    this.recordPosition(text, dlsn);
    if (ackedBefore !== undefined && compareDlsn(dlsn, ackedBefore) <= 0)
      this.fail(
        "one-owner-acknowledges",
        `${text} is at ${positionText(dlsn)}, though ${positionText(ackedBefore)} had been acknowledged before it was sent`,
      );
    this.acknowledged.push({ text, dlsn });
    if (this.highestAcked === undefined || compareDlsn(dlsn, this.highestAcked) > 0) this.highestAcked = dlsn;
  }

  /** Records that the write was refused, so the record must not be in the stream. */
  refuse(text: string): void {
    this.refused.add(text);
  }

  /** @param before the same reader's previous record; undefined for the stream's first record. */
  read({ text, txid, dlsn }: SeenRecord, before: Dlsn | undefined): void {
    this.recordPosition(text, dlsn);
    const from = before === undefined ? start : positionText(before);
    const position = positionText(dlsn);
    const known = this.next.get(from) ?? position;
    this.next.set(from, position);
    this.txids.set(position, txid);
    if (txid < (this.txids.get(from) ?? txid))
      this.fail("txids-rise", `${text} at ${position} has a lower transaction id than its predecessor`);
    if (known !== position || (before !== undefined && compareDlsn(dlsn, before) <= 0))
      this.fail("readers-agree", `after ${from}, one reader got ${known} and another got ${position}`);
  }

  /** Checks that a record has one position, and a position has one record. */
  private recordPosition(text: string, dlsn: Dlsn): void {
    const position = positionText(dlsn);
    const record = this.records.get(position) ?? text;
    const elsewhere = this.positions.get(text) ?? position;
    this.records.set(position, text);
    this.positions.set(text, position);
    if (record !== text) this.fail("one-record-a-place", `${position} has ${record} and ${text}`);
    if (elsewhere !== position) this.fail("written-once", `${text} is at ${elsewhere} and at ${position}`);
  }

  /** Call once a reader has read the entire stream. */
  checkEnd(segments: readonly Segment[]): void {
    const found = new Set<string>();
    const positions: Dlsn[] = [];
    const lastOf = new Map<string, number>();
    for (let position = this.next.get(start); position !== undefined; position = this.next.get(position)) {
      const text = this.records.get(position) ?? "";
      found.add(text);
      positions.push(dlsnOf(position));
      if (this.refused.has(text)) this.fail("refused-is-not-there", `${text} is at ${position}`);
      const [client = "", number] = text.split("#");
      const last = lastOf.get(client) ?? -1;
      if (Number(number) <= last)
        this.fail("clients-keep-their-order", `${text} at ${position} comes after ${client}#${last}`);
      lastOf.set(client, Number(number));
    }
    for (const { text, dlsn } of this.acknowledged)
      if (!found.has(text))
        this.fail("acknowledged-is-there", `${text}, acknowledged at ${positionText(dlsn)}, is lost`);
    const wrong = findSegmentError(segments, positions);
    if (wrong !== undefined) this.fail("segments-are-right", wrong);
  }

  private fail(checker: string, message: string): void {
    this.world.fail({ checker, kind: "safety", message, explanation: `The stream is ${this.stream}.` });
  }
}
