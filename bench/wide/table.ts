import { median } from "#harness/figures";
import { table } from "#harness/table";
import { figure } from "../compare/report.ts";
import type { CpuTime } from "./cpu-time.ts";

/** The CPU time per operation in each round, at one size. */
export interface Rounds {
  readonly count: number;
  readonly own: readonly CpuTime[];
  /** Of the other build. Empty without one. */
  readonly other: readonly CpuTime[];
}

export interface Row {
  readonly name: string;
  /** The small size, and usually the large one. */
  readonly sizes: readonly Rounds[];
}

/** From this growth of the time per operation on, a case is marked. */
const growthMax = 2;

const totalOf = ({ client, servers }: CpuTime): number => client + servers;
const growthOf = ({ sizes: [small, large] }: Row): number =>
  small && large ? median(large.own.map(totalOf)) / median(small.own.map(totalOf)) : 1;

function timeText(times: readonly CpuTime[] | undefined): string {
  if (times === undefined) return "";
  return (["client", "servers"] as const)
    .map((part) => figure(median(times.map((time) => time[part]))))
    .join(" + ");
}

function gainText(rounds: Rounds | undefined): string {
  if (rounds === undefined) return "";
  const gains = rounds.other.map((other, at) => totalOf(other) / totalOf(rounds.own[at] as CpuTime));
  return `${median(gains).toFixed(2)} (${Math.min(...gains).toFixed(2)}-${Math.max(...gains).toFixed(2)})`;
}

export function wideTable(rows: readonly Row[], isMarkdown: boolean): string {
  const isPaired = rows.some(({ sizes }) => sizes.some(({ other }) => other.length > 0));
  const head = [
    "operation",
    "count",
    "small",
    "ten times",
    ...(isPaired ? ["gain, small", "gain, ten times"] : []),
  ];
  const body = rows.map((row) => {
    const [small, large] = row.sizes;
    return [
      `${row.name}${growthOf(row) >= growthMax ? " †" : ""}`,
      figure(small?.count ?? 0),
      timeText(small?.own),
      timeText(large?.own),
      ...(isPaired ? [gainText(small), gainText(large)] : []),
    ];
  });
  const rule = head.map((_, column) => (column === 0 ? "---" : "--:"));
  const lines = isMarkdown
    ? [head, rule, ...body].map((cells) => `| ${cells.join(" | ")} |`)
    : table([head, ...body], (_, column) => column > 0);
  const legend = [
    "CPU time per operation in µs, as client + servers: the median of the rounds.",
    ...(isPaired
      ? ["A gain is the other build's time divided by this one's, with the range of the rounds."]
      : []),
    ...(rows.some((row) => growthOf(row) >= growthMax)
      ? [`† An operation costs at least ${growthMax} times as much at the larger size.`]
      : []),
  ];
  return `${[...lines, "", ...legend].join("\n")}\n`;
}
