import * as fc from "fast-check";
import { concatBytes } from "#core/base/bytes";
import { crc32c } from "#core/base/crc32c";
import { Xorshift } from "../crash/choices.ts";
import type { Decoder } from "./decoder.ts";

const poolSize = 256;
const lengthMax = 4_096;

type Form = "random" | "begun" | "valid" | "changed" | "spliced length" | "spliced" | "resized" | "word";

/** The weight of each way to generate an input, out of 20. */
const forms: readonly (readonly [Form, number])[] = [
  ["random", 2],
  ["begun", 2],
  ["valid", 1],
  ["changed", 5],
  ["spliced length", 4],
  ["spliced", 2],
  ["resized", 2],
  ["word", 2],
];

/** Boundary values for lengths and counts. */
const extremes: readonly number[] = [
  0, 1, 2, 3, 7, 8, 15, 16, 17, 47, 48, 49, 63, 64, 65, 127, 128, 255, 256, 4_095, 4_096, 65_535, 65_536,
  0x1f_ffff, 0x20_0000, 0x40_0000, 0x40_0001, 0x80_0000, 0xff_ffff, 0x7fff_fffe, 0x7fff_ffff, 0x8000_0000,
  0xffff_fffe, 0xffff_ffff,
];

/** The inputs for one decoder and seed. Each input is determined by its number. */
export class Inputs {
  readonly decoder: Decoder;
  readonly seed: number;
  private readonly key: number;
  private readonly pool: readonly Uint8Array[];

  private constructor(decoder: Decoder, seed: number, key: number, pool: readonly Uint8Array[]) {
    this.decoder = decoder;
    this.seed = seed;
    this.key = key;
    this.pool = pool;
  }

  static async of(decoder: Decoder, seed: number): Promise<Inputs> {
    const key = crc32c(new TextEncoder().encode(`${decoder.name} ${seed}`)) | 0;
    return new Inputs(decoder, seed, key, await fc.sample(decoder.valid, { numRuns: poolSize, seed: key }));
  }

  at(n: number): Uint8Array {
    const random = new Xorshift(this.key ^ Math.imul(n, 0x9e3779b1));
    const form = this.formAt(random.below(20));
    const input = this.make(form, random);
    if (this.decoder.seal !== undefined && form !== "random" && random.below(2) === 0)
      this.decoder.seal(input);
    return input;
  }

  private formAt(roll: number): Form {
    let left = roll;
    for (const [form, share] of forms) {
      if (left < share) return form;
      left -= share;
    }
    return "changed";
  }

  private pick(random: Xorshift): Uint8Array {
    return (this.pool[random.below(this.pool.length)] ?? new Uint8Array(0)).slice();
  }

  private make(form: Form, random: Xorshift): Uint8Array {
    switch (form) {
      case "random":
        return noise(random, random.below(random.below(4) === 0 ? lengthMax : 128));
      case "begun": {
        const begun = this.pick(random);
        fillNoise(begun, random.below(begun.length + 1), random);
        return begun;
      }
      case "valid":
        return this.pick(random);
      case "changed":
        return change(this.pick(random), random);
      case "spliced length":
        return spliceLength(this.pick(random), random);
      case "spliced": {
        const head = this.pick(random);
        const tail = this.pick(random);
        return concatBytes([
          head.subarray(0, random.below(head.length + 1)),
          tail.subarray(random.below(tail.length + 1)),
        ]);
      }
      case "resized": {
        const whole = this.pick(random);
        const longer = random.below(2) === 0;
        return longer
          ? concatBytes([whole, noise(random, 1 + random.below(64))])
          : whole.slice(0, random.below(whole.length + 1));
      }
      case "word":
        return this.putWords(this.pick(random), random);
    }
  }

  private putWords(input: Uint8Array, random: Xorshift): Uint8Array {
    const words = this.decoder.words ?? this.pool;
    let out = input;
    for (let left = 1 + random.below(3); left > 0; left--) {
      const word = words[random.below(words.length)] ?? new Uint8Array(0);
      const at = random.below(out.length + 1);
      const over = random.below(2) === 0 ? word.length : 0;
      out = concatBytes([out.subarray(0, at), word, out.subarray(Math.min(out.length, at + over))]);
      if (out.length > 4 * lengthMax) break;
    }
    return out;
  }
}

function change(input: Uint8Array, random: Xorshift): Uint8Array {
  for (let left = 1 + random.below(6); left > 0 && input.length > 0; left--) {
    const at = random.below(input.length);
    const byte = input[at] ?? 0;
    const how = random.below(4);
    if (how === 0) input[at] = byte ^ (1 << random.below(8));
    else if (how === 1) input[at] = random.next();
    else if (how === 2) input[at] = byte + (random.below(2) === 0 ? 1 : -1);
    else input[at] = random.below(2) === 0 ? 0 : 255;
  }
  return input;
}

/** Overwrites one, two, four or eight bytes with a boundary value, big-endian as in all the formats. */
function spliceLength(input: Uint8Array, random: Xorshift): Uint8Array {
  const bytes = [1, 2, 4, 4, 8][random.below(5)] ?? 4;
  const value = extremes[random.below(extremes.length)] ?? 0;
  const at = random.below(Math.max(1, input.length - bytes + 1));
  for (let n = 0; n < bytes && at + n < input.length; n++) {
    const shift = (bytes - 1 - n) * 8;
    input[at + n] = shift >= 32 ? 0 : value >>> shift;
  }
  return input;
}

function noise(random: Xorshift, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  fillNoise(bytes, 0, random);
  return bytes;
}

function fillNoise(bytes: Uint8Array, from: number, random: Xorshift): void {
  for (let at = from; at < bytes.length; at++) bytes[at] = random.next() >>> 13;
}
