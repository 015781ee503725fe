/**
 * A cache may hold any entries, as long as it serves no stale one. So its keys are not compared. The requests that
 * fill it are sent again after each run instead, and their responses are compared.
 */
import { allStepsOf } from "./aftermath.ts";
import type { Context } from "./context.ts";
import type { Recorded } from "./recorder.ts";
import { hasFoundNothing, isExtension, quietMin, type Step } from "./steps.ts";
import type { Task } from "./task.ts";

const probesMax = 3;

export class Caches {
  readonly tables: ReadonlySet<string>;
  /** The requests that only read through a cache, with the tables that they fill. */
  private readonly readers: readonly { readonly recorded: Recorded; readonly fills: readonly string[] }[];

  /** @param caches the result of `findCaches`, for this or an earlier recording. */
  constructor(recording: readonly Recorded[], caches: ReadonlySet<string>) {
    const all = recording.map((recorded) => ({
      recorded,
      fills: filledBy(recorded.steps).filter((table) => caches.has(table)),
    }));
    this.tables = new Set(all.flatMap(({ fills }) => fills));
    this.readers = all.filter(
      ({ recorded: { request, changed }, fills }) =>
        fills.length > 0 &&
        (request.method === "GET" || [...changed].every((table) => this.tables.has(table))),
    );
  }

  /** The requests that reveal what these two have left in a cache. */
  probesFor(a: Recorded, b: Recorded): Recorded[] {
    const written = [a, b].flatMap(allStepsOf).flatMap(({ writes }) => writes);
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

/** Sends each request again that seems to fill a cache. A cache is not written on a hit, whereas a cart is. */
export function* findCaches(
  { data, log, service, background }: Context,
  recording: readonly Recorded[],
): Task<Set<string>> {
  const caches = new Set<string>();
  for (const { steps, settled, request } of recording) {
    const candidates = filledBy(steps).filter((table) => !caches.has(table));
    if (candidates.length === 0) continue;
    yield* service.start();
    yield* data.restore(settled);
    log.clear();
    yield* background.finish(service.send(request));
    yield* log.settle(quietMin);
    const { work } = log;
    for (const table of candidates) {
      const hit = work.findIndex((step) => step.reads.includes(table) && !hasFoundNothing(step));
      const sets = (step: Step): boolean =>
        step.writes.includes(table) && !isExtension(step) && !/^(DEL|UNLINK) /.test(step.shape);
      if (hit < 0 || filledBy(work).includes(table) || !work.slice(hit).some(sets)) caches.add(table);
    }
  }
  return caches;
}

/** The Redis tables in which a request misses a key, only reads from elsewhere, and then sets the key. */
export function filledBy(steps: readonly Step[]): string[] {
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
