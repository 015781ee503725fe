import { kibibyte } from "../../core/base/units.ts";
import { between } from "../../core/io/random.ts";
import type { WorkloadOptions } from "../scenario.ts";

/**
 * One payload in `mediumOneIn` is up to 8 KiB. One in `largeOneIn` is up to 96 KiB, more than a segment or a
 * node's memory window.
 */
const mediumOf = 64;
const mediumBytesMax = 8 * kibibyte;
const largeOf = 8_192;
const largeBytesMax = 96 * kibibyte;

/** Picks a payload size. */
export function payloadBytes({ payloadBytesMin, payloadBytesMax }: WorkloadOptions, draw: number): number {
  if (draw % largeOf === 0) return between(draw, payloadBytesMax, largeBytesMax);
  if (draw % mediumOf === 0) return between(draw, payloadBytesMax, mediumBytesMax);
  return between(draw, payloadBytesMin, payloadBytesMax);
}
