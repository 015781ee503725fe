import { type Micros, second } from "../../core/base/units.ts";
import type { RunTimeline, Span } from "./run-timeline.ts";
import type { Stall } from "./stalls.ts";

/** The most columns that fit in 80 characters together with the label. */
const columnsMax = 66;
const labelWidth = 11;
/** Samples per column, for counting the nodes that were unreachable at the same time. */
const samplesPerColumn = 10;

export interface TimelineOptions {
  readonly course: RunTimeline;
  readonly stalls: readonly Stall[];
  readonly groups: readonly string[];
  /** The groups whose appends are recorded. */
  readonly groupsWithHistory: readonly string[];
  readonly nodes: number;
  readonly until: Micros;
}

/**
 * The whole run as a few rows of characters, with a second or more per column: the leader, whether appends
 * succeeded, and how many nodes were unreachable.
 */
export function timelineLines(options: TimelineOptions): string[] {
  const { course, stalls, groups, groupsWithHistory, nodes, until } = options;
  const width = Math.ceil(until / columnsMax / second) * second;
  const columns = Array.from({ length: Math.ceil(until / width) }, (_, i): Span => {
    return { from: i * width, to: Math.min(until, (i + 1) * width) };
  });
  const row = (label: string, mark: (column: Span) => string): string =>
    `  ${label.padEnd(labelWidth)}${columns.map(mark).join("")}`.trimEnd();
  const each = width === second ? "a second" : `${width / second} seconds`;
  const lines = [
    `Each column is ${each}; 1 is ${course.leaderships[0]?.node.replace(/\d+$/, "") ?? "n"}1, - is no leader${groupsWithHistory.length === 0 ? "" : ", or no append acknowledged"}.`,
    rulerLine(columns.length, width),
  ];
  for (const group of groups) {
    const of = groups.length === 1 ? "" : ` ${group}`;
    const reigns = course.leaderships.filter((leadership) => leadership.group === group);
    lines.push(row(`leader${of}`, (column) => longest(reigns, column)?.node.replace(/^\D+/, "") ?? "-"));
    if (!groupsWithHistory.includes(group)) continue;
    const waits = stalls.filter((stall) => stall.group === group);
    lines.push(
      row(`appends${of}`, (column) =>
        waits.reduce((sum, stall) => sum + overlap(stall, column), 0) * 2 > column.to - column.from
          ? "-"
          : "+",
      ),
    );
  }
  if (nodes > 1) lines.push(row("nodes out", (column) => String(mostOut(course, column) || ".")));
  return lines;
}

function rulerLine(columns: number, width: Micros): string {
  let ruler = "";
  for (let i = 0; i < columns; i += 10) ruler = ruler.padEnd(i) + String((i * width) / second);
  return `  ${"second".padEnd(labelWidth)}${ruler}`;
}

function overlap(span: Span, other: Span): Micros {
  return Math.max(0, Math.min(span.to, other.to) - Math.max(span.from, other.from));
}

/** The span that covers most of a column. Undefined if the uncovered part is longer. */
function longest<T extends Span>(spans: readonly T[], column: Span): T | undefined {
  let best: T | undefined;
  let rest = column.to - column.from;
  for (const span of spans) {
    rest -= overlap(span, column);
    if (overlap(span, column) > (best === undefined ? 0 : overlap(best, column))) best = span;
  }
  return best !== undefined && overlap(best, column) >= rest ? best : undefined;
}

function mostOut(course: RunTimeline, { from, to }: Span): number {
  const samples = Array.from(
    { length: samplesPerColumn },
    (_, i) => from + ((to - from) * i) / samplesPerColumn,
  );
  return Math.max(...samples.map((at) => course.unreachableAt(at).size));
}
