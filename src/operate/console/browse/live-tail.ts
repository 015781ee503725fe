import { setTimeout as pause } from "node:timers/promises";
import type { Cell, TailEvent } from "../../page/api.ts";

/** The first cell is the record's position. */
type Row = readonly Cell[];

/** The end of a log or a stream. */
export interface Followed {
  /** The latest rows, oldest first. */
  readonly recent: readonly Row[];
  readonly later: AsyncIterable<Row>;
}

export const recentRows = 20;
const [rowsMax, windowMs] = [100, 1_000];

/** A page cannot show thousands of rows per second, so past a limit this pauses, and then skips to the end. */
export async function* liveTail(
  open: () => Promise<Followed>,
  signal: AbortSignal,
): AsyncGenerator<TailEvent> {
  for (let sent: Cell | undefined; ; await pause(windowMs, undefined, { signal })) {
    const { recent, later } = await open();
    const known = recent.findIndex(([position]) => position === sent);
    if (sent !== undefined && known === -1) yield { type: "skipped" };
    for (const cells of recent.slice(known + 1)) yield { type: "row", cells };
    yield { type: "live" };
    let [since, rows] = [performance.now(), 0];
    for await (const cells of later) {
      if (performance.now() - since > windowMs) [since, rows] = [performance.now(), 0];
      yield { type: "row", cells };
      sent = cells[0];
      rows += 1;
      if (rows === rowsMax) break;
    }
    if (rows < rowsMax) return;
  }
}
