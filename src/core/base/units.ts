/** Time is counted in integer microseconds everywhere in core: exact as a number for 285 years. */
export type Micros = number;

/** One millisecond, in microseconds. */
export const millisecond: Micros = 1_000;
/** One second, in microseconds. */
export const second: Micros = 1_000_000;

export const kibibyte = 1_024;
export const mebibyte: number = 1_024 * 1_024;

const times: { readonly [suffix: string]: number } = {
  us: 1,
  ms: millisecond,
  s: second,
  m: 60 * second,
  h: 3_600 * second,
};

/**
 * Parses `60s`, `250ms`, `2.5s`, `1m` or `800us`, rounded to microseconds. @returns undefined if the text is
 * not a valid time.
 */
export function parseMicros(text: string): Micros | undefined {
  const match = /^(\d+(?:\.\d+)?)(us|ms|s|m|h)$/.exec(text.trim());
  if (match === null) return undefined;
  const value = Math.round(Number(match[1]) * (times[match[2] as string] as number));
  return Number.isSafeInteger(value) ? value : undefined;
}
