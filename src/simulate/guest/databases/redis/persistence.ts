/** The configuration of a real server that corresponds to each value of `persistence`. */
import { type Micros, second } from "../../../../core/base/units.ts";
import type { Correction } from "./corrections.ts";
import type { RedisSettings } from "./database.ts";
import type { Reply } from "./library-types.ts";
import { bulkString, plainReply } from "./replies.ts";

export type Persistence = RedisSettings["persistence"];

/** A stock server saves a snapshot after so many seconds with so many changes. Source: redis.conf. */
const savePoints = [
  [3_600, 1],
  [300, 100],
  [60, 10_000],
] as const;

export function isSnapshotDue(elapsed: Micros, changes: number): boolean {
  return savePoints.some(([seconds, changesMin]) => elapsed >= seconds * second && changes >= changesMin);
}

function matches(pattern: string, name: string): boolean {
  const source = pattern.replace(/\W/g, (sign) => ({ "*": ".*", "?": "." })[sign] ?? `\\${sign}`);
  return new RegExp(`^${source}$`, "i").test(name);
}

/** Makes CONFIG GET and INFO report the persistence that is simulated. */
export function persistenceReports(persistence: Persistence): Readonly<Record<string, Correction>> {
  const isAppendOnly = persistence === "always" || persistence === "everysec";
  const parameters = Object.entries({
    appendonly: isAppendOnly ? "yes" : "no",
    appendfsync: persistence === "always" ? "always" : "everysec",
    save: persistence === "none" ? "" : savePoints.flat().join(" "),
  });
  return {
    config(reply, [subcommand, ...patterns]) {
      if (!("entries" in reply) || `${subcommand}`.toLowerCase() !== "get") return reply;
      const others = reply.entries.filter(([key]) => !parameters.some(([name]) => name === plainReply(key)));
      const asked = parameters.filter(([name]) => patterns.some((pattern) => matches(`${pattern}`, name)));
      const own = asked.map(([name, value]): [Reply, Reply] => [bulkString(name), bulkString(value)]);
      return { ...reply, entries: [...others, ...own] };
    },
    info(reply) {
      if (reply.kind !== "bulk-string" && reply.kind !== "verbatim") return reply;
      const text = `${reply.value}`.replace(/^aof_enabled:\d/m, `aof_enabled:${Number(isAppendOnly)}`);
      return { ...reply, value: Buffer.from(text) };
    },
  };
}
