import { mebibyte } from "../../../core/base/units.ts";

export interface Readable<T> {
  /** The items at the positions from `from` up to `to`. A position may have none, or several. */
  between(from: number, to: number): AsyncIterable<T>;
  bytesOf(item: T): number;
}

export const windowBytesMax: number = 16 * mebibyte;
const [firstSpan, spanMax, growth] = [16, 4_096, 4];

/** Servers read only forward. This reads windows of at most `bytesMax`, or of one position, and reverses each. */
export async function* backwards<T>(
  source: Readable<T>,
  { first, end }: { readonly first: number; readonly end: number },
  bytesMax: number = windowBytesMax,
): AsyncGenerator<T, undefined> {
  for (let [to, span] = [end, firstSpan]; to > first;) {
    const from = Math.max(first, to - span);
    const window: T[] = [];
    let bytes = 0;
    const isTooLarge = (): boolean => bytes > bytesMax && to - from > 1;
    for await (const item of source.between(from, to)) {
      bytes += source.bytesOf(item);
      if (isTooLarge()) break;
      window.push(item);
    }
    if (isTooLarge()) {
      span = Math.ceil((to - from) / growth);
      continue;
    }
    yield* window.reverse();
    to = from;
    if (2 * growth * bytes < bytesMax) span = Math.min(spanMax, growth * span);
  }
}
