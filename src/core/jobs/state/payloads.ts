import { assert } from "../../base/assert.ts";
import type { EntrySlice } from "../../commitlog/application.ts";
import { lowest, RankedSet } from "./ranked-set.ts";

/** A long text, which stays in the log. It moves when the leader copies it forward. */
export class Payload {
  /** The index of its entry, and its offset in the body. */
  rank: number;
  sequence: number;
  readonly length: number;
  /** How many fields of the state refer to it. It is in `Payloads` exactly while this is positive. */
  holders = 0;

  constructor(index: number, offset: number, length: number) {
    this.rank = index;
    this.sequence = offset;
    this.length = length;
  }

  get slice(): EntrySlice {
    return { index: this.rank, offset: this.sequence, length: this.length };
  }
}

export type Text = string | Payload;

/** The payloads that the state refers to, in log order. Their entries must not be deleted. */
export class Payloads {
  bytes = 0;
  /** While a snapshot is being written: where the payloads that have moved since its start were. */
  formerSlices: Map<Payload, EntrySlice> | undefined;
  private readonly all = new RankedSet<Payload>(({ length }) => length);

  hold<T extends Text | undefined>(text: T): T {
    if (typeof text !== "object" || text.holders++ > 0) return text;
    this.all.add(text);
    this.bytes += text.length;
    return text;
  }

  release(text: Text | undefined): void {
    if (typeof text !== "object") return;
    assert(text.holders > 0, "a payload is released only by a field that holds it");
    if (--text.holders > 0) return;
    this.all.delete(text);
    this.bytes -= text.length;
  }

  /** For an assignment to a field: `job.data = payloads.replace(job.data, data)`. */
  replace<T extends Text | undefined>(former: Text | undefined, text: T): T {
    this.hold(text);
    this.release(former);
    return text;
  }

  find(index: number, offset: number): Payload | undefined {
    return this.all.find(index, offset);
  }

  /** The first payload in this entry or a later one. */
  firstFrom(index: number): Payload | undefined {
    return this.all.after(index, lowest);
  }

  after({ rank, sequence }: Payload): Payload | undefined {
    return this.all.after(rank, sequence);
  }

  bytesBefore(index: number): number {
    return this.all.weightBelow(index);
  }

  move(payload: Payload, copy: Payload): void {
    this.formerSlices?.getOrInsert(payload, payload.slice);
    this.all.delete(payload);
    payload.rank = copy.rank;
    payload.sequence = copy.sequence;
    this.all.add(payload);
  }
}
