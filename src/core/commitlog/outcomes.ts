import { ByteReader, ByteWriter } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import { noOutcome } from "./application.ts";
import { defaultOutcomeLimits, type OutcomeLimits, outcomeBytesMax } from "./limits.ts";
import { corruptSnapshot, decodeFields } from "./snapshot-chunk.ts";

/** The error to return if one of these outcomes is unknown; undefined if all are known. */
export function unknownOutcome(
  indexes: readonly number[],
  outcomes: readonly (Uint8Array | undefined)[] = [],
): LogError | undefined {
  const at = outcomes.indexOf(undefined);
  if (at === -1) return undefined;
  const why = `it was retried too late, or its outcome exceeds ${outcomeBytesMax} bytes`;
  const text = `the command at ${indexes[at]} was applied, but its outcome is not known: ${why}`;
  return new LogError("outcome-unknown", text, { retry: "never" });
}

/** The size of a block. The largest outcome fits into an empty one. */
const blockBytes = outcomeBytesMax;
const blockOutcomesMax = 1_024;
/** The encoded length of an outcome that was too large to keep. */
const tooLarge = 0xffff_ffff;

/**
 * The packed outcomes of consecutive commands. A separate array for each would take several times the memory.
 */
interface Block {
  /** The commands' indexes, ascending. */
  readonly indexes: number[];
  /** Where each outcome begins in `bytes`; -1 for one that was too large. */
  readonly starts: number[];
  readonly bytes: Uint8Array;
  used: number;
}

/**
 * Caches the outcomes of the latest commands, so that a retry gets the outcome of the first attempt. Old ones
 * are evicted a block at a time. Empty outcomes are not stored, so a program without outcomes costs nothing.
 */
export class Outcomes {
  private readonly limits: OutcomeLimits;
  private readonly perBlock: number;
  private readonly blocks: Block[] = [];
  private count = 0;
  /** Outcomes up to this index are no longer known. */
  private forgottenTo = -1;

  constructor(limits: OutcomeLimits = defaultOutcomeLimits) {
    this.limits = limits;
    this.perBlock = Math.min(blockOutcomesMax, Math.ceil(limits.keptOutcomesMax / 8));
  }

  /** Stores a copy of the outcome at `index`, which must be higher than all earlier ones. */
  keep(index: number, outcome: Uint8Array): void {
    if (outcome.length === 0) return;
    const fits = outcome.length <= outcomeBytesMax;
    const block = this.blockFor(fits ? outcome.length : 0);
    block.indexes.push(index);
    block.starts.push(fits ? block.used : -1);
    if (fits) block.bytes.set(outcome, block.used);
    if (fits) block.used += outcome.length;
    this.count += 1;
  }

  private blockFor(bytes: number): Block {
    const last = this.blocks[this.blocks.length - 1];
    if (last !== undefined && last.indexes.length < this.perBlock && last.used + bytes <= blockBytes)
      return last;
    const { keptOutcomesMax, keptOutcomeBytesMax } = this.limits;
    while (
      this.count + this.perBlock > keptOutcomesMax ||
      (this.blocks.length + 1) * blockBytes > keptOutcomeBytesMax
    ) {
      const oldest = this.blocks.shift();
      if (oldest === undefined) break;
      this.count -= oldest.indexes.length;
      this.forgottenTo = oldest.indexes[oldest.indexes.length - 1] as number;
    }
    const block = { indexes: [], starts: [], bytes: new Uint8Array(blockBytes), used: 0 };
    this.blocks.push(block);
    return block;
  }

  /** The commands up to `index` were applied, but their outcomes are unknown. */
  forget(index: number): void {
    this.forgottenTo = Math.max(this.forgottenTo, index);
  }

  /** A view of the outcome of the applied command at `index`; undefined if it is no longer kept. */
  at(index: number): Uint8Array | undefined {
    if (index <= this.forgottenTo) return undefined;
    const block = this.blocks.findLast(({ indexes }) => (indexes[0] as number) <= index);
    if (block === undefined) return noOutcome;
    const { indexes, starts, bytes } = block;
    const slot = lowerBound(indexes, index);
    if (indexes[slot] !== index) return noOutcome;
    return starts[slot] === -1 ? undefined : bytes.subarray(starts[slot], endOf(block, slot));
  }

  /** A point-in-time copy, in chunks. Later changes do not affect it. */
  snapshot(): Iterator<Uint8Array, undefined> {
    const blocks = this.blocks.map((block) => ({ block, count: block.indexes.length }));
    return encodeChunks(this.forgottenTo, blocks);
  }

  /** @throws LogError `damaged` unless the chunks form a valid snapshot. */
  static from(limits: OutcomeLimits | undefined, snapshot: readonly Uint8Array[]): Outcomes {
    const outcomes = new Outcomes(limits);
    for (const chunk of snapshot) {
      const r = new ByteReader(chunk);
      decodeFields(() => {
        outcomes.forget(r.index());
        for (let left = r.u32(); left > 0; left--) outcomes.restoreOne(r);
      });
    }
    return outcomes;
  }

  private restoreOne(r: ByteReader): void {
    const index = r.u64();
    const length = r.u32();
    const last = this.blocks[this.blocks.length - 1]?.indexes ?? [];
    if (index <= (last[last.length - 1] ?? -1)) throw corruptSnapshot("outcomes are out of order");
    if (length !== tooLarge) return this.keep(index, r.raw(length));
    const block = this.blockFor(0);
    block.indexes.push(index);
    block.starts.push(-1);
    this.count += 1;
  }
}

function* encodeChunks(
  forgottenTo: number,
  blocks: readonly { readonly block: Block; readonly count: number }[],
): Generator<Uint8Array, undefined> {
  yield new ByteWriter(16).index(forgottenTo).u32(0).finish();
  for (const { block, count } of blocks) {
    const w = new ByteWriter(blockBytes + 16 * count).index(forgottenTo).u32(count);
    for (let i = 0; i < count; i++) {
      w.u64(block.indexes[i] as number);
      const start = block.starts[i] as number;
      if (start === -1) w.u32(tooLarge);
      else w.bytes(block.bytes.subarray(start, endOf(block, i)));
    }
    yield w.finish();
  }
  return undefined;
}

/** The end of the outcome in a slot, which is the start of the next one. */
function endOf({ starts, used }: Block, slot: number): number {
  for (let next = slot + 1; next < starts.length; next++)
    if (starts[next] !== -1) return starts[next] as number;
  return used;
}

/** The first slot whose index is not below `index`. */
function lowerBound(indexes: readonly number[], index: number): number {
  let [low, high] = [0, indexes.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((indexes[middle] as number) < index) low = middle + 1;
    else high = middle;
  }
  return low;
}
