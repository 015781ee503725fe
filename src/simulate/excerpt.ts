/** Reduces the steps of a run to about one screen. */
import { causesOf } from "./causes.ts";
import { drawn } from "./excerpt-text.ts";
import { type Span, Spans } from "./spans.ts";
import type { Step } from "./steps.ts";

/** The surroundings of the important steps are shown up to this many lines in all. */
const linesWanted = 26;
/** The causes, and both sides of what overlaps, may take this many. */
const linesMax = 48;
/** The last lines are shown whatever else there is. */
const lastLines = 6;
const overlapsMax = 5;
/** Of a longer transaction, the start and the end are shown. */
const statementsMax = 8;

interface Line {
  readonly step: Step;
  /** The repetitions of the step that this line stands for. */
  readonly repeats: Step[];
}

/** @param keys the ids that the failure names. */
export function excerpt(steps: readonly Step[], keys: readonly string[] = []): string[] {
  const spans = new Spans(steps);
  const causes = causesOf(steps, spans, keys);
  const whole = [...causes.steps].flatMap((step) => spans.of(step)?.steps ?? step);
  const lines = collapsed(steps, new Set(whole), spans.concurrentSteps(steps));
  const shown = selected(lines, spans, causes.steps);
  const printed = lines.filter(({ step }) => shown.has(step));
  return drawn(steps, new Map(printed.map(({ step, repeats }) => [step, repeats])), spans, causes);
}

/** Between two important steps, keeps the first and the last of the steps that repeat each other. */
function collapsed(steps: readonly Step[], causes: ReadonlySet<Step>, concurrent: ReadonlySet<Step>): Line[] {
  const lines: Line[] = [];
  const hidden = new Set<Line>();
  const series = new Map<string, { readonly first: Line; last?: Line }>();
  for (const step of steps) {
    const line = { step, repeats: [] };
    lines.push(line);
    // A series that went on through a race would seem to include it.
    if (concurrent.has(step)) series.delete(step.pattern ?? "");
    if (concurrent.has(step) || causes.has(step)) continue;
    const known = step.pattern === undefined ? undefined : series.get(step.pattern);
    if (step.pattern === undefined) series.clear();
    else if (known === undefined) series.set(step.pattern, { first: line });
    else {
      if (known.last !== undefined) {
        hidden.add(known.last);
        known.first.repeats.push(known.last.step);
      }
      known.last = line;
    }
  }
  return lines.filter((line) => !hidden.has(line));
}

/** The causes and the last lines, then the faults and notes, then their neighbours. Each brings what overlaps it. */
function selected(lines: readonly Line[], spans: Spans, causes: ReadonlySet<Step>): Set<Step> {
  const steps = lines.map(({ step }) => step);
  const unfolded = new Set(steps);
  const shown = new Set<Step>();
  const show = (group: readonly Step[], limit: number): boolean => {
    const added = new Set(group.filter((step) => unfolded.has(step) && !shown.has(step)));
    if (shown.size + added.size > limit) return false;
    for (const step of added) shown.add(step);
    return true;
  };
  /** @returns false if there is no space for it. */
  const showWhole = (step: Step, limit: number): boolean => {
    const span = spans.of(step);
    if (span === undefined) return show([step], limit);
    return show([step, ...[span, ...nearest(span, spans.overlapping(span))].flatMap(abridged)], limit);
  };
  const isEvent = ({ kind, pattern }: Step): boolean =>
    kind === "fault" || (kind === "note" && pattern === undefined);
  const last = steps.slice(causes.size === 0 ? -lastLines : -lastLines / 2).reverse();
  const leading = [...causes].slice(0, linesWanted);
  show([...leading, ...last], linesMax);
  for (const step of leading) show(abridged(spans.of(step)), linesMax - lastLines);
  const near = byDistance(steps, (step) => shown.has(step));
  for (const step of near.filter(isEvent).slice(0, linesWanted / 2)) show([step], linesMax);
  for (const step of [...leading, ...last]) showWhole(step, linesMax);
  const anchors = new Set([...leading, ...last]);
  const ranked = byDistance(steps, (step) => anchors.has(step) || isEvent(step));
  for (const step of ranked.slice(0, 4 * linesMax)) {
    if (shown.size >= linesWanted) break;
    showWhole(step, (linesWanted + linesMax) / 2);
  }
  // A single step takes no more space than the line that would count it.
  const gaps = steps.filter((_, i) => [i - 1, i + 1].every((next) => shown.has(steps[next] as Step)));
  return new Set([...shown, ...gaps]);
}

function abridged(span: Span | undefined): readonly Step[] {
  const steps = span?.steps ?? [];
  const half = statementsMax / 2;
  return steps.length <= statementsMax ? steps : [...steps.slice(0, half), ...steps.slice(-half)];
}

/** Those that began closest to the start or the end of `span`. */
function nearest({ from, until }: Span, others: readonly Span[]): Span[] {
  const distance = (other: Span): number => Math.min(Math.abs(other.from - from), until - other.from);
  return others.toSorted((a, b) => distance(a) - distance(b)).slice(0, overlapsMax);
}

/** The steps by their distance from the nearest anchor, and the later first. */
function byDistance(steps: readonly Step[], isAnchor: (step: Step) => boolean): Step[] {
  const distances = steps.map((step) => (isAnchor(step) ? 0 : steps.length));
  const spread = (from: number, to: number): void => {
    distances[to] = Math.min(distances[to] ?? 0, (distances[from] ?? 0) + 1);
  };
  for (let i = 1; i < steps.length; i++) spread(i - 1, i);
  for (let i = steps.length - 1; i > 0; i--) spread(i, i - 1);
  return steps
    .map((step, i) => ({ step, distance: distances[i] ?? 0, i }))
    .sort((a, b) => a.distance - b.distance || b.i - a.i)
    .map(({ step }) => step);
}
