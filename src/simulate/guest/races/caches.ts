/**
 * A cache may hold any entries, as long as it serves no stale one. So its keys are not compared. The requests that
 * fill it are sent again after each run instead, and their responses are compared.
 */
import type { Recorded } from "./recorder.ts";
import { hasFoundNothing, type Step } from "./steps.ts";

const probesMax = 3;

export class Caches {
  readonly tables: ReadonlySet<string>;
  /** The requests that only read through a cache, with the tables that they fill. */
  private readonly readers: readonly { readonly recorded: Recorded; readonly fills: readonly string[] }[];

  constructor(recording: readonly Recorded[]) {
    const all = recording.map((recorded) => ({ recorded, fills: filledBy(recorded.steps) }));
    this.tables = new Set(all.flatMap(({ fills }) => fills));
    this.readers = all.filter(
      ({ recorded: { request, changed }, fills }) =>
        fills.length > 0 &&
        (request.method === "GET" || [...changed].every((table) => this.tables.has(table))),
    );
  }

  /** The requests that reveal what these two have left in a cache. */
  probesFor(a: Recorded, b: Recorded): Recorded[] {
    const written = [...a.steps, ...b.steps].flatMap(({ writes }) => writes);
    const distance = ({ index }: Recorded): number =>
      Math.min(Math.abs(index - a.index), Math.abs(index - b.index));
    const readers = this.readers
      .filter(({ fills }) => fills.some((table) => written.includes(table)))
      .map(({ recorded }) => recorded)
      .sort((x, y) => distance(x) - distance(y));
    const isFirst = ({ request }: Recorded, i: number): boolean =>
      readers.findIndex((other) => other.request.path === request.path) === i;
    return readers.filter(isFirst).slice(0, probesMax);
  }
}

/** The Redis tables in which a request misses a key, only reads from elsewhere, and then sets the key. */
function filledBy(steps: readonly Step[]): string[] {
  return steps.flatMap((miss, i) => {
    if (miss.kind !== "redis" || !hasFoundNothing(miss)) return [];
    return miss.reads.filter((table) => {
      const fill = steps.findIndex((step, j) => j > i && step.writes.includes(table));
      const sources = steps
        .slice(i + 1, Math.max(0, fill))
        .filter(({ kind, control }) => kind !== "redis" && !control);
      const isRead = ({ kind, shape, writes }: Step): boolean =>
        kind === "http" ? shape.startsWith("GET ") : writes.length === 0;
      return (
        /^(P?SETEX|SET|HM?SET) /.test(steps[fill]?.shape ?? "") && sources.length > 0 && sources.every(isRead)
      );
    });
  });
}
