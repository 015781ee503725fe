import type { Dlsn } from "../../core/stream/dlsn.ts";
import { compareDlsn } from "../../core/stream/dlsn.ts";
import type { Segment } from "../../core/stream/segment.ts";
import type { ServiceWorld } from "../service.ts";
import { wrongSegment } from "./segment-truth.ts";

const start = "the start";

/** A record as a reader received it. */
export interface SeenRecord {
  readonly text: string;
  readonly txid: bigint;
  readonly dlsn: Dlsn;
}

export function placeText({ segment, entryId, slot }: Dlsn): string {
  return `${segment}/${entryId}/${slot}`;
}

function dlsnOf(place: string): Dlsn {
  const [segment = 0, entryId = 0, slot = 0] = place.split("/").map(Number);
  return { segment, entryId, slot };
}

/**
 * Records what the writers and readers of one stream observed, and checks that it is consistent with a single
 * log.
 */
export class StreamTruth {
  readonly stream: string;
  private readonly world: ServiceWorld;
  private readonly records = new Map<string, string>();
  private readonly places = new Map<string, string>();
  /** Which record follows which, as readers see it. */
  private readonly next = new Map<string, string>();
  private readonly refused = new Set<string>();
  /** The transaction id that a reader last saw at each position. */
  private readonly txids = new Map<string, bigint>();
  private readonly acknowledged: { readonly text: string; readonly dlsn: Dlsn }[] = [];
  /** The highest acknowledged position. */
  high: Dlsn | undefined;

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
  ack(text: string, dlsn: Dlsn, behind: Dlsn | undefined): void {
    this.isAt(text, dlsn);
    if (behind !== undefined && compareDlsn(dlsn, behind) <= 0)
      this.fail(
        "one-owner-acknowledges",
        `${text} is at ${placeText(dlsn)}, though ${placeText(behind)} had been acknowledged before it was sent`,
      );
    this.acknowledged.push({ text, dlsn });
    if (this.high === undefined || compareDlsn(dlsn, this.high) > 0) this.high = dlsn;
  }

  /** Records that the write was refused, so the record must not be in the stream. */
  refuse(text: string): void {
    this.refused.add(text);
  }

  /** @param before the same reader's previous record; undefined for the stream's first record. */
  read({ text, txid, dlsn }: SeenRecord, before: Dlsn | undefined): void {
    this.isAt(text, dlsn);
    const from = before === undefined ? start : placeText(before);
    const place = placeText(dlsn);
    const known = this.next.get(from) ?? place;
    this.next.set(from, place);
    this.txids.set(place, txid);
    if (txid < (this.txids.get(from) ?? txid))
      this.fail("txids-rise", `${text} at ${place} has a lower transaction id than its predecessor`);
    if (known !== place || (before !== undefined && compareDlsn(dlsn, before) <= 0))
      this.fail("readers-agree", `after ${from}, one reader got ${known} and another got ${place}`);
  }

  /** Checks that a record has one position, and a position has one record. */
  private isAt(text: string, dlsn: Dlsn): void {
    const place = placeText(dlsn);
    const record = this.records.get(place) ?? text;
    const elsewhere = this.places.get(text) ?? place;
    this.records.set(place, text);
    this.places.set(text, place);
    if (record !== text) this.fail("one-record-a-place", `${place} has ${record} and ${text}`);
    if (elsewhere !== place) this.fail("written-once", `${text} is at ${elsewhere} and at ${place}`);
  }

  /** Call once a reader has read the entire stream. */
  checkEnd(segments: readonly Segment[]): void {
    const found = new Set<string>();
    const places: Dlsn[] = [];
    const lastOf = new Map<string, number>();
    for (let place = this.next.get(start); place !== undefined; place = this.next.get(place)) {
      const text = this.records.get(place) ?? "";
      found.add(text);
      places.push(dlsnOf(place));
      if (this.refused.has(text)) this.fail("refused-is-not-there", `${text} is at ${place}`);
      const [client = "", number] = text.split("#");
      const last = lastOf.get(client) ?? -1;
      if (Number(number) <= last)
        this.fail("clients-keep-their-order", `${text} at ${place} comes after ${client}#${last}`);
      lastOf.set(client, Number(number));
    }
    for (const { text, dlsn } of this.acknowledged)
      if (!found.has(text))
        this.fail("acknowledged-is-there", `${text}, acknowledged at ${placeText(dlsn)}, is lost`);
    const wrong = wrongSegment(segments, places);
    if (wrong !== undefined) this.fail("segments-are-right", wrong);
  }

  private fail(checker: string, message: string): void {
    this.world.fail({ checker, kind: "safety", message, explanation: `The stream is ${this.stream}.` });
  }
}
