import { type Entry, emptyLogEnd } from "#core/base/entry";
import { dataEntries, lastOf, noOp, Trace } from "./trace-builder.ts";

/** The entries of a valid initial trace. */
export const first: readonly Entry[] = noOp(emptyLogEnd, 1);
export const second: readonly Entry[] = dataEntries(lastOf(first), 1, [1, 2]);

/** Three nodes, n0 leads term 1, three entries synced and committed everywhere. */
export function lawful(): Trace {
  return new Trace()
    .elect(0, 1, [0, 1])
    .replicate([0, 1], 1, first)
    .match(1, 1, 0)
    .commit(0, 1, 0, true)
    .apply(0, first)
    .replicate([0, 1, 2], 1, [])
    .append(2, 1, first)
    .sync(2, 0)
    .replicate([0, 1, 2], 1, second)
    .match(1, 1, 2)
    .commit(0, 1, 2, true)
    .commit(1, 1, 2, false)
    .apply(0, second)
    .apply(1, [...first, ...second]);
}
