import { SnapshotMap } from "../../commitlog/snapshot-map.ts";
import type { Payloads, Text } from "./payloads.ts";
import { type Ranked, RankedSet } from "./ranked-set.ts";

/** What all tables of a store share. */
export interface Totals {
  readonly payloads: Payloads;
  records: number;
}

/** Immutable records, by id and in order. It holds their payloads, and counts them. */
export class Table<T extends Ranked & { readonly id: string }> {
  readonly ordered: RankedSet<T> = new RankedSet<T>();
  private readonly byId = new SnapshotMap<T>();
  private readonly totals: Totals;
  private readonly textsOf: (record: T) => readonly (Text | undefined)[];

  constructor(totals: Totals, textsOf: (record: T) => readonly (Text | undefined)[]) {
    this.totals = totals;
    this.textsOf = textsOf;
  }

  get size(): number {
    return this.ordered.size;
  }

  get(id: string): T | undefined {
    return this.byId.get(id);
  }

  /** Adds a record, or replaces the one with its id. */
  put(record: T): void {
    for (const text of this.textsOf(record)) this.totals.payloads.hold(text);
    this.delete(record.id);
    this.byId.set(record.id, record);
    this.ordered.add(record);
    this.totals.records += 1;
  }

  delete(id: string): boolean {
    const record = this.byId.get(id);
    if (record === undefined) return false;
    this.byId.delete(id);
    this.ordered.delete(record);
    for (const text of this.textsOf(record)) this.totals.payloads.release(text);
    this.totals.records -= 1;
    return true;
  }

  snapshot(): IterableIterator<[string, T]> {
    return this.byId.snapshot();
  }
}
