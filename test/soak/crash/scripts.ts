import type { StoreOptions } from "#core/storage/log-store";
import { smallOptions } from "../storage/log-script.ts";
import type { MemoryDisk } from "../storage/memory-disk.ts";
import type { Step } from "./scripted-log.ts";

/** A sequence of operations to crash at every disk call. `before` is durable, and `steps` are in flight. */
export interface CrashScript {
  readonly name: string;
  readonly kind:
    | "append"
    | "roll"
    | "truncation"
    | "term change"
    | "combined"
    | "segment used again"
    | "within one used again";
  readonly options: StoreOptions;
  readonly before: readonly Step[];
  readonly steps: readonly Step[];
  /** A deliberately faulty disk, to verify that the soak test detects its errors. */
  readonly disk?: () => MemoryDisk;
}

const append = (lengths: readonly number[], newTerm = false): Step => ({ do: "append", lengths, newTerm });
const truncate = (back: number): Step => ({ do: "truncate", back });
const save = (peers = 0): Step => ({ do: "save", peers });
const mark: Step = { do: "mark" };
const trim = (count: number): Step => ({ do: "trim", count });

const small: StoreOptions = { ...smallOptions, segmentBytes: 8_192 };
/** Every entry in a batch of its own, unless they are tiny. */
const splitting: StoreOptions = { ...small, batchBytesMax: 300 };
const middle: StoreOptions = { ...smallOptions, segmentBytes: 16_384, batchBytesMax: 6_000 };
const large: StoreOptions = {
  ...smallOptions,
  segmentBytes: 65_536,
  batchBytesMax: 32_768,
  readBytesMax: 8_192,
};

type Plan = Omit<CrashScript, "kind" | "options"> & { readonly options?: StoreOptions };

/**
 * Body sizes whose record ends before, at and after a sector boundary, given the header page, the 64-byte
 * batch header and the 48-byte record header.
 */
const sectorEdges = [400 - 1, 400, 400 + 1, 912, 1_424];

const appends: readonly Plan[] = [
  ...[0, 1, 40, ...sectorEdges, 3_000].map((length) => ({
    name: `the first append, of ${length} bytes`,
    before: [],
    steps: [append([length])],
  })),
  ...[0, 40, 400, 1_500].map((length) => ({
    name: `an append of ${length} bytes behind others`,
    before: [append([100, 200]), mark],
    steps: [append([length])],
  })),
  { name: "a batch of five", before: [append([700])], steps: [append([10, 600, 0, 300, 90])] },
  {
    name: "three batches that wait for each other, and a mark",
    options: splitting,
    before: [append([30])],
    steps: [append([200]), append([250, 20]), append([150, 150]), mark],
  },
  {
    name: "a batch of 6 KiB",
    options: middle,
    before: [append([100])],
    steps: [append([2_000, 1_500, 2_000])],
  },
  {
    name: "a batch of 30 KiB",
    options: large,
    before: [append([100])],
    steps: [append([9_000, 12_000, 9_000])],
  },
];

const rolls: readonly Plan[] = [
  { name: "a roll", before: [append([3_500])], steps: [append([700])] },
  {
    name: "a roll behind a marked end",
    before: [append([3_300]), mark],
    steps: [append([500]), append([900])],
  },
  { name: "two rolls", before: [append([3_400])], steps: [append([3_600]), append([1_200])] },
  {
    name: "a roll to an entry larger than a segment, and on",
    before: [append([3_000])],
    steps: [append([9_000]), append([80])],
  },
  {
    name: "a batch that is split by the segment's end",
    before: [append([2_000])],
    steps: [append([800, 700, 900, 40])],
  },
  {
    name: "a roll of 16 KiB segments",
    options: middle,
    before: [append([5_000, 5_000])],
    steps: [append([4_500])],
  },
];

const truncations: readonly Plan[] = [
  { name: "a cut within a batch", before: [append([100, 400, 300])], steps: [truncate(2)] },
  {
    name: "a cut within a batch, and another append",
    before: [append([100, 400, 300])],
    steps: [truncate(2), append([20], true)],
  },
  {
    name: "a cut between batches",
    options: splitting,
    before: [append([250]), append([280]), append([270])],
    steps: [truncate(2), append([260], true)],
  },
  {
    name: "a cut of everything",
    before: [append([500]), append([900])],
    steps: [truncate(2), append([30], true)],
  },
  {
    name: "a cut within one large batch",
    options: middle,
    before: [append([900, 900, 900, 900, 900])],
    steps: [truncate(3), append([1_200], true)],
  },
  {
    name: "a cut over a segment",
    before: [append([3_000]), append([3_000])],
    steps: [truncate(1), append([40], true)],
  },
  {
    name: "a cut over a segment into a batch",
    before: [append([1_500, 1_400]), append([3_000])],
    steps: [truncate(2), append([700], true)],
  },
  {
    name: "a cut over two segments",
    before: [append([300]), append([3_200]), append([3_300]), append([2_500])],
    steps: [truncate(3), append([900], true)],
  },
  {
    name: "two cuts that follow each other",
    before: [append([200, 300]), append([400, 100])],
    steps: [truncate(1), append([350], true), truncate(2), append([60], true)],
  },
  {
    name: "a cut of what is still being written",
    before: [append([90])],
    steps: [append([600]), truncate(1), append([500], true)],
  },
];

const termChanges: readonly Plan[] = [
  { name: "a vote", before: [save()], steps: [save()] },
  { name: "three votes that follow each other", before: [], steps: [save(), save(), save()] },
  { name: "two votes whose record spans sectors", before: [save(16)], steps: [save(16), save(16)] },
  { name: "votes whose record grows and shrinks", before: [save(2)], steps: [save(16), save(0), save(9)] },
  { name: "a stage and a vote", before: [save()], steps: [{ do: "stage", stage: "active" }, save()] },
];

const combined: readonly Plan[] = [
  { name: "a vote and an append", before: [append([300])], steps: [save(), append([700], true)] },
  {
    name: "a vote of many peers, and a roll",
    before: [append([3_400]), save(16)],
    steps: [save(16), append([900], true)],
  },
  {
    name: "a new term takes a tail's place",
    before: [append([200, 500]), append([400])],
    steps: [save(), truncate(2), append([350, 20], true)],
  },
  {
    name: "a new term takes a segment's place",
    before: [append([2_000, 1_000]), append([3_000])],
    steps: [save(), truncate(2), append([1_400], true), save()],
  },
  {
    name: "a roll, a cut back over it, and a roll again",
    before: [append([3_000])],
    steps: [append([2_500]), truncate(1), append([2_700], true)],
  },
  {
    name: "a mark, a vote, an append and a stage",
    before: [append([120])],
    steps: [mark, save(), append([420]), { do: "stage", stage: "adopted" }],
  },
];

/** Five segments, of which the first two were deleted. The next segment recycles the first file. */
const trimmed: readonly Step[] = [...[0, 1, 2, 3].map(() => append([3_000])), trim(2), append([3_000])];

const recycled: readonly Plan[] = [
  {
    name: "segments that go, and one of them in use again",
    before: [0, 1, 2, 3].map(() => append([3_000])),
    steps: [trim(2), append([3_000]), append([3_000])],
  },
  { name: "a roll to a segment that is used again", before: trimmed, steps: [append([3_000])] },
];

const withinRecycled: readonly Plan[] = [
  {
    name: "a batch of five over the same records of before",
    before: [...[0, 1, 2, 3].map(() => append([500, 500, 500, 500, 500])), trim(10), append([3_000])],
    steps: [append([500, 500, 500, 500, 500])],
  },
  {
    name: "appends in a segment that is used again",
    before: [...trimmed, append([500])],
    steps: [append([700]), append([300, 200])],
  },
  {
    name: "a cut within a segment that is used again",
    before: [...trimmed, append([500, 900]), append([400])],
    steps: [truncate(2), append([60], true)],
  },
  {
    name: "a cut back over a segment that is used again, and on",
    before: [...trimmed, append([3_000])],
    steps: [truncate(1), append([2_500], true), append([1_300])],
  },
];

const of = (kind: CrashScript["kind"], plans: readonly Plan[]): CrashScript[] =>
  plans.map((plan) => ({ options: small, ...plan, kind }));

export const crashScripts: readonly CrashScript[] = [
  ...of("append", appends),
  ...of("roll", rolls),
  ...of("truncation", truncations),
  ...of("term change", termChanges),
  ...of("combined", combined),
  ...of("segment used again", recycled),
  ...of("within one used again", withinRecycled),
];
