import { LogError } from "#core/base/errors";
import { collectGarbage } from "#harness/garbage";
import { allocationBytesBase, allocationTimesInput, type Decoder, inputMsMax } from "./decoder.ts";
import type { Inputs } from "./inputs.ts";

/** An input that the decoder mishandled. */
export interface FuzzFailure {
  readonly decoder: string;
  readonly seed: number;
  /** The input's number. With the decoder and seed, it reproduces the input. */
  readonly input: number;
  readonly bytes: number;
  /** Its first bytes, in hex. */
  readonly hex: string;
  readonly what: string;
}

/** The results for one decoder. Plain data, so that a worker can send it. */
export interface FuzzTally {
  readonly decoder: string;
  inputs: number;
  values: number;
  refused: number;
  /** Inputs whose allocation was measured, and the largest one. */
  measured: number;
  allocatedMax: number;
  slowestMs: number;
  readonly failures: FuzzFailure[];
}

/** Further failures of the same decoder add no information. */
const failuresMax = 20;
const hexBytesMax = 256;
/** Measure allocation for every Nth input only, because measuring is slower than decoding. */
const measureEvery = 64;
const triesMax = 3;
const allocationTriesMax = 6;

export function newTally(decoder: string): FuzzTally {
  return {
    decoder,
    inputs: 0,
    values: 0,
    refused: 0,
    measured: 0,
    allocatedMax: 0,
    slowestMs: 0,
    failures: [],
  };
}

/** Feeds a decoder the inputs from number `from` up to `to`. Yields after each. */
export function* feed(
  inputs: Inputs,
  { from, to }: { readonly from: number; readonly to: number },
  tally: FuzzTally,
): Generator<number> {
  const { decoder, seed } = inputs;
  for (let n = from; n < to && tally.failures.length < failuresMax; n++) {
    const input = inputs.at(n);
    tally.inputs += 1;
    const what = feedOne(decoder, input, n % measureEvery === 0, tally);
    if (what !== undefined) tally.failures.push(failureOf(decoder, { seed, input: n }, input, what));
    yield n + 1;
  }
}

export function failureOf(
  { name }: Decoder,
  where: { readonly seed: number; readonly input: number },
  input: Uint8Array,
  what: string,
): FuzzFailure {
  const hex = Buffer.from(input.subarray(0, hexBytesMax)).toString("hex");
  return { decoder: name, ...where, bytes: input.length, hex, what };
}

/** @returns a description of the failure, if any. */
function feedOne(
  decoder: Decoder,
  input: Uint8Array,
  measure: boolean,
  tally: FuzzTally,
): string | undefined {
  // A decoder may keep views of what it got, and must not change it.
  const begun = performance.now();
  const outcome = measure ? measured(decoder, input, tally) : decodeOnce(decoder, input);
  const ms = performance.now() - begun;
  if (ms > tally.slowestMs) tally.slowestMs = ms;
  if (outcome === "value") tally.values += 1;
  else if (outcome === "refused") tally.refused += 1;
  else return outcome;
  return ms > inputMsMax && !measure ? slow(decoder, input) : undefined;
}

function decodeOnce(decoder: Decoder, input: Uint8Array): string {
  try {
    return decoder.decode(input) === undefined ? "refused" : "value";
  } catch (error) {
    if (error instanceof LogError && decoder.codes.includes(error.code)) return "refused";
    if (error instanceof LogError) return `unexpected LogError ${error.code}: ${error.message}`;
    return error instanceof Error ? `${error.name}: ${error.message}` : `threw ${String(error)}`;
  }
}

function slow(decoder: Decoder, input: Uint8Array): string | undefined {
  let least = Number.POSITIVE_INFINITY;
  for (let left = triesMax; left > 0; left--) {
    const begun = performance.now();
    decodeOnce(decoder, input);
    least = Math.min(least, performance.now() - begun);
  }
  return least > inputMsMax ? `took ${Math.round(least)} ms, at most ${inputMsMax} are allowed` : undefined;
}

/**
 * Measures allocation, as the minimum of several tries: the heap also grows by up to a few hundred KiB when V8
 * compiles code. A try during which the heap shrank shows nothing, because a collection has masked the allocation.
 */
function measured(decoder: Decoder, input: Uint8Array, tally: FuzzTally): string {
  const allowed = (decoder.allocationBytes ?? allocationBytesBase) + allocationTimesInput * input.length;
  let least = Number.POSITIVE_INFINITY;
  let outcome = "";
  for (let tries = 0; tries < allocationTriesMax && least > allowed; tries++) {
    // Once, so that the later tries run without a collection, and without its effects on compiled code.
    if (tries === 1) collectGarbage();
    const before = usedMemory();
    outcome = decodeOnce(decoder, input);
    const growth = usedMemory() - before;
    if (growth >= 0) least = Math.min(least, growth);
  }
  if (least === Number.POSITIVE_INFINITY) return outcome;
  tally.measured += 1;
  if (least > tally.allocatedMax) tally.allocatedMax = least;
  if (least <= allowed) return outcome;
  return `allocated ${least} bytes for an input of ${input.length}, at most ${allowed} are allowed`;
}

function usedMemory(): number {
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}
