/** Reads the schedules of BullMQ, pg-boss and Graphile Worker from where they store them. */
import type { Row, Store } from "./stores/store.ts";
import type { Task } from "./task.ts";

export interface Schedule {
  readonly name: string;
  /** Set if its jobs look like the others of this queue, as in pg-boss. */
  readonly queue?: string;
  /** Whether it is known to run at least once a minute. */
  readonly isFrequent: boolean;
}

const tables = /(^|:)(pgboss\.schedule|graphile_worker\.\w*known_crontabs)$|:repeat(:|$)/;

export function* schedulesIn(stores: readonly Store[]): Task<Schedule[]> {
  const rows: Row[] = [];
  for (const store of stores) rows.push(...((yield* store.rowsIn?.(tables) ?? []) ?? []));
  return rows.flatMap(({ cells }): Schedule | [] => {
    if ("cron" in cells)
      return { name: `${cells["name"]}`, queue: `${cells["name"]}`, isFrequent: isFrequent(cells["cron"]) };
    if ("scheduler" in cells)
      return { name: `${cells["scheduler"]}`, isFrequent: isFrequent(cells["period"]) };
    // Graphile Worker keeps the periods in memory.
    if ("identifier" in cells) return { name: `${cells["identifier"]}`, isFrequent: false };
    if (!(`${cells["key"]}`.endsWith(":repeat") && "score" in cells)) return [];
    // BullMQ stores the period in a hash, and Bull at the end of the name.
    const member = `${cells["member"]}`;
    const hash = rows.find((row) => row.cells["key"] === `${cells["key"]}:${member}`)?.cells;
    const period = hash?.["[every]"] ?? hash?.["[pattern]"] ?? member.split(":").at(-1);
    return { name: `${hash?.["[name]"] ?? member.split(":")[0]}`, isFrequent: isFrequent(period) };
  });
}

/** @param period in milliseconds, or a cron expression with an optional field for seconds. */
function isFrequent(period: unknown): boolean {
  return Number(period) <= 60_000 || /^(\S+ )?\*(\/1)?( [*?]){4}$/.test(`${period}`.trim());
}
