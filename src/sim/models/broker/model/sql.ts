import type { Properties } from "./messages.ts";

/** The SQL92 expressions of the workload, each with its meaning. The model has no parser: all others are invalid. */
export const sqlExpressions: ReadonlyMap<string, (properties: Properties) => boolean> = new Map([
  ["TAGS IN ('A', 'buckeroo')", ({ TAGS }: Properties) => TAGS === "A" || TAGS === "buckeroo"],
  ["NOT (TAGS = 'A')", ({ TAGS }) => TAGS !== undefined && TAGS !== "A"],
  ["KEYS CONTAINS 'k2' AND TAGS IS NULL", ({ KEYS = "", TAGS }) => KEYS.includes("k2") && TAGS === undefined],
  [
    "DELAY BETWEEN 1 AND 2 OR KEYS = 'k11'",
    ({ DELAY, KEYS }) => DELAY === "1" || DELAY === "2" || KEYS === "k11",
  ],
  ["__SHARDINGKEY <> 'group 1'", ({ __SHARDINGKEY: group }) => group !== undefined && group !== "group 1"],
]);
