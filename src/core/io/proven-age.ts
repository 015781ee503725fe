import type { ByteReader, ByteWriter } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import type { Micros } from "../base/units.ts";

/**
 * The age of data that is identified by a growing position, such as a log index or a zxid: everything up to
 * `position` is at least `age` old.
 */
export interface Age {
  readonly position: number;
  readonly age: Micros;
}

/** Positions ascend, and ages descend. */
export type Ages = readonly Age[];

/** What one server can say about the age of its data. */
export interface AgeReport {
  /** Measured on monotonic clocks, so it excludes the time during which no server ran. */
  readonly observed: Ages;
  /** By this server's wall clock, from times that it recorded itself. It may be wrong by any amount. */
  readonly shown: Ages;
}

/** Thinning understates an age by at most one part in so many. */
const precision = 32;
/** Thinning leaves fewer than 2 * `precision` * ln(2^53) items, and usually a few hundred. */
export const agesMax = 4_096;

/** @returns 0 for a position after the last. */
export function ageAt(ages: Ages, position: number): Micros {
  let [low, high] = [0, ages.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ages[middle] as Age).position < position) low = middle + 1;
    else high = middle;
  }
  return ages[low]?.age ?? 0;
}

/**
 * The only rule by which time deletes data. Age counts if it was observed on a monotonic clock, or if a majority of
 * at least two wall clocks shows it.
 * @param shown one list for each clock that has reported.
 * @param clocks how many there are, including those that have not.
 */
export function provenAges(observed: Ages, shown: readonly Ages[], clocks: number): Ages {
  const majority = Math.max(2, (clocks >> 1) + 1);
  const agreed = shown.flat().map(({ position }) => {
    const ages = shown.map((one) => ageAt(one, position)).sort((a, b) => b - a);
    return { position, age: ages[majority - 1] ?? 0 };
  });
  return strongest([...observed, ...agreed]);
}

/** Sorts claims, and drops each that another implies: data is at least as old as any that follows it. */
export function strongest<T extends Age>(claims: readonly T[]): readonly T[] {
  const kept: T[] = [];
  for (const claim of claims.toSorted((a, b) => b.position - a.position || b.age - a.age))
    if (claim.age > (kept.at(-1)?.age ?? -1)) kept.push(claim);
  return kept.reverse();
}

/** Drops the items whose neighbours have almost the same age. */
export function thinned<T extends Age>(ages: readonly T[]): readonly T[] {
  const kept: T[] = [];
  for (let at = ages.length - 1; at >= 0; at--) {
    const [older, newer] = [ages[at - 1], kept.at(-1)];
    if (older === undefined || newer === undefined || older.age - newer.age > newer.age / precision)
      kept.push(ages[at] as T);
  }
  return kept.reverse();
}

export function putAges(writer: ByteWriter, ages: Ages): ByteWriter {
  writer.u16(ages.length);
  for (const { position, age } of ages) writer.u64(position).u64(age);
  return writer;
}

/** @throws LogError malformed-frame */
export function readAges(reader: ByteReader): Ages {
  const count = reader.u16();
  if (count > agesMax) throw new LogError("malformed-frame", `a list of ${count} ages`);
  return strongest(Array.from({ length: count }, () => ({ position: reader.u64(), age: reader.u64() })));
}
