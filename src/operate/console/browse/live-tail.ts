import { setTimeout as pause } from "node:timers/promises";
import type { Cell, TailBatch, TailEvent } from "../../page/api.ts";
import { windowBytesMax } from "./backwards.ts";
import type { Visit } from "./pages.ts";
import { type Listed, rowOf } from "./records.ts";

/** The end of a log, a stream or a topic. */
export interface Followed {
  /** The latest records after a cursor or, without one, of all. */
  latest(after: string | undefined, rowsMax: number): Promise<TailBatch>;
  /** The records after a cursor, as they arrive. Without this method, `latest` is polled. */
  follow?(after: string): AsyncIterable<TailBatch>;
}

/** The rows with which a tail opens, and with which it resumes: all that a page keeps. */
const [openingRows, resumedRowsMax] = [20, 200];
const [windowRowsMax, windowMs] = [100, 1_000];
const pollMsMin = 500;

/** @param records newest first. @returns the rows of the first few, oldest first. */
export async function latestRows(
  records: AsyncIterable<Listed>,
  rowsMax: number,
): Promise<{ readonly rows: TailBatch["rows"]; readonly hasMore: boolean }> {
  const rows: (readonly Cell[])[] = [];
  let bytes = 0;
  for await (const record of records) {
    if (rows.length === rowsMax || bytes > windowBytesMax) return { rows, hasMore: true };
    rows.unshift(rowOf(record));
    bytes += record.data.length;
  }
  return { rows, hasMore: false };
}

/**
 * The records after the parameter `after`, or else the latest ones, and then every new one. A page cannot show
 * thousands of rows per second, so past a limit this pauses, and then skips to the end.
 */
export async function* liveTail({ query, signal }: Visit, source: Followed): AsyncGenerator<TailEvent> {
  const after = query["after"];
  let batch = await source.latest(after, after === undefined ? openingRows : resumedRowsMax);
  yield { type: "rows", ...batch, isAfterGap: batch.isAfterGap && after !== undefined };
  for (;;) {
    let [since, rows] = [performance.now(), source.follow === undefined ? batch.rows.length : 0];
    for await (batch of source.follow?.(batch.cursor) ?? []) {
      if (performance.now() - since > windowMs) [since, rows] = [performance.now(), 0];
      yield { type: "rows", ...batch };
      rows += batch.rows.length;
      if (rows >= windowRowsMax) break;
    }
    await pause(Math.max(pollMsMin, (windowMs * rows) / windowRowsMax), undefined, { signal });
    batch = await source.latest(batch.cursor, windowRowsMax);
    if (batch.rows.length > 0 || batch.isAfterGap) yield { type: "rows", ...batch };
  }
}
