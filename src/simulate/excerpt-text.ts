/** Prints the selected steps of a run, with overlapping transactions and requests in columns. */
import type { Micros } from "../core/base/units.ts";
import { seconds } from "../explain/page/text.ts";
import { count, timeHead } from "../explain/story/lines.ts";
import type { Causes } from "./causes.ts";
import { Columns, columnsMax } from "./columns.ts";
import { overlappingGroups, type Span, type Spans } from "./spans.ts";
import type { Step } from "./steps.ts";
import { printable, truncated } from "./text.ts";

const lineCharsMax = 140;
const margin = " ".repeat(timeHead(0).length + 2);
const columnsChars = 118 - margin.length;

/** Where the steps of a span are drawn. */
interface Place {
  readonly columns: Columns;
  readonly column: number;
}

/** @param shown the steps to print, each with the repetitions that its line stands for. */
export function drawn(
  steps: readonly Step[],
  shown: ReadonlyMap<Step, readonly Step[]>,
  spans: Spans,
  causes: Causes,
): string[] {
  const folded = new Set([...shown.values()].flat());
  const places = placesOf(new Set(shown.keys()), spans, causes.steps);
  const text: string[] = [];
  let current: Columns | undefined;
  const addCell = (at: Micros, { columns, column }: Place, cell: string): void => {
    if (columns !== current) text.push(...columns.heading().map((line) => margin + line));
    current = columns;
    text.push(
      ...columns.cell(column, cell).map((line, i) => (i === 0 ? `${timeHead(at)}  ` : margin) + line),
    );
  };
  /** The results of the requests in columns, the earliest first. */
  let due: { readonly at: Micros; readonly place: Place; readonly cell: string }[] = [];
  const addResults = (until: Micros): void => {
    for (const { at, place, cell } of due) if (at <= until) addCell(at, place, cell);
    due = due.filter(({ at }) => at > until);
  };
  let omitted = 0;
  for (const step of steps) {
    const repeats = shown.get(step);
    if (repeats === undefined) {
      if (!folded.has(step)) omitted += 1;
      continue;
    }
    addResults(step.at);
    if (omitted > 0) text.push(`${margin}… ${count(omitted, "event")}`);
    omitted = 0;
    const last = repeats.at(-1);
    const remark = last
      ? `and ${repeats.length} similar until ${seconds(last.at)} s`
      : causes.remarks.get(step);
    const more = remark === undefined ? "" : `  (${printable(remark).replaceAll("\n", " ")})`;
    const span = spans.of(step);
    const place = span && places.get(span);
    if (span === undefined || place === undefined || step.call === undefined) {
      const whole =
        step.kind === "statement" || step.delayed ? step.text : truncated(step.text, lineCharsMax);
      text.push(`${timeHead(step.at)}${step.kind === "fault" ? "! " : "  "}${whole}${more}`);
      continue;
    }
    const result = `-> ${step.call.result}${more}`;
    addCell(step.at, place, span.kind === "request" ? step.call.sent : `${step.call.sent} ${result}`);
    if (span.kind === "request")
      due = [...due, { at: span.until, place, cell: result }].sort((a, b) => a.at - b.at);
  }
  addResults(Number.POSITIVE_INFINITY);
  return text;
}

/**
 * Overlapping transactions get a column for each connection. So do the requests of the last overlap and of those with
 * a cause, unless statements, which cannot be assigned to them, are shown meanwhile. If there are too many for the
 * width, only the causes get columns, or none does.
 */
function placesOf(shown: ReadonlySet<Step>, spans: Spans, causes: ReadonlySet<Step>): Map<Span, Place> {
  const visible = spans.all.filter(({ steps }) => steps.some((step) => shown.has(step)));
  const groupsOf = (kind: Span["kind"]): Span[][] =>
    overlappingGroups(visible.filter((span) => span.kind === kind));
  const isCause = ({ steps }: Span): boolean => steps.some((step) => causes.has(step));
  const statements = [...shown].filter(({ kind }) => kind === "statement");
  const requests = groupsOf("request")
    .filter((group, i, all) => (causes.size === 0 ? i === all.length - 1 : group.filter(isCause).length > 1))
    .filter(
      (group) => !group.some(({ from, until }) => statements.some(({ at }) => from <= at && at <= until)),
    );
  const places = new Map<Span, Place>();
  for (const group of [...groupsOf("transaction"), ...requests]) {
    const fitting =
      [group, group.filter(isCause)].map(lanesOf).find(({ length }) => length <= columnsMax) ?? [];
    if (fitting.length < 2) continue;
    const titles = fitting.map(([first]) => printable(`${first?.sender} > ${first?.receiver}`));
    const columns = new Columns(titles, columnsChars);
    for (const [column, lane] of fitting.entries())
      for (const span of lane) places.set(span, { columns, column });
  }
  return places;
}

/** Spans share a lane if they have one sender and follow each other. */
function lanesOf(group: readonly Span[]): Span[][] {
  const lanes: Span[][] = [];
  for (const span of group) {
    const lane = lanes.find((one) =>
      one.every(({ sender, until }) => sender === span.sender && until <= span.from),
    );
    if (lane === undefined) lanes.push([span]);
    else lane.push(span);
  }
  return lanes;
}
