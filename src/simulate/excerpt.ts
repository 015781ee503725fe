/** Reduces the steps of a run to about one screen. */
import { seconds } from "../explain/page/text.ts";
import { count, timeHead } from "../explain/story/lines.ts";
import { relatedStatements } from "./databases/related-statements.ts";
import type { Step } from "./steps.ts";
import { truncated } from "./text.ts";

const linesMax = 26;
/** The last lines are shown whatever else there is. */
const lastLines = 6;
const lineCharsMax = 140;
/** Leaves room for the result after a long statement. */
const statementCharsMax = 190;
/** A key that more steps mention does not single out any of them. */
const mentionsMax = 8;

interface Line {
  readonly step: Step;
  /** The repetitions of the step that this line stands for. */
  readonly repeats: Step[];
}

/** @param key the steps that mention it are always shown. */
export function excerpt(steps: readonly Step[], key = ""): string[] {
  const word = new RegExp(`(?<!\\w)${key.replace(/\W/g, "\\$&")}(?!\\w)`);
  const mentions = key === "" ? [] : steps.filter(({ text }) => word.test(text));
  const singled = mentions.length > mentionsMax ? [] : mentions;
  const involved = new Set([...singled, ...relatedStatements(steps, singled)]);
  const lines = collapsed(steps, involved);
  const shown = selected(lines, involved);
  const text: string[] = [];
  let omitted = 0;
  lines.forEach(({ step, repeats }, i) => {
    if (!shown.has(i)) {
      omitted += 1 + repeats.length;
      return;
    }
    if (omitted > 0) text.push(`${" ".repeat(timeHead(0).length)}  … ${count(omitted, "event")}`);
    omitted = 0;
    const last = repeats.at(-1);
    const more = last === undefined ? "" : `  (and ${repeats.length} similar until ${seconds(last.at)} s)`;
    text.push(
      `${timeHead(step.at)}${step.kind === "fault" ? "! " : "  "}${truncated(step.text, step.kind === "statement" ? statementCharsMax : lineCharsMax)}${more}`,
    );
  });
  return text;
}

/** Between two important steps, keeps the first and the last of the steps that repeat each other. */
function collapsed(steps: readonly Step[], involved: ReadonlySet<Step>): Line[] {
  const lines: Line[] = [];
  const hidden = new Set<Line>();
  const series = new Map<string, { readonly first: Line; last?: Line }>();
  for (const step of steps) {
    const line = { step, repeats: [] };
    lines.push(line);
    if (involved.has(step)) continue;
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

/** The indexes of the involved and the last lines, then of the faults and notes, then of their neighbours. */
function selected(lines: readonly Line[], involved: ReadonlySet<Step>): Set<number> {
  const isAnchor = ({ step }: Line, i: number): boolean =>
    step.kind === "fault" ||
    (step.kind === "note" && step.pattern === undefined) ||
    i >= lines.length - lastLines;
  const distances = lines.map((line, i) => (isAnchor(line, i) ? 0 : lines.length));
  const spread = (from: number, to: number): void => {
    distances[to] = Math.min(distances[to] ?? 0, (distances[from] ?? 0) + 1);
  };
  for (let i = 1; i < lines.length; i++) spread(i - 1, i);
  for (let i = lines.length - 1; i > 0; i--) spread(i, i - 1);
  const ranked = distances
    .map((distance, i) => ({ distance: involved.has((lines[i] as Line).step) ? -1 : distance, i }))
    .sort((a, b) => a.distance - b.distance || b.i - a.i);
  return new Set(ranked.slice(0, linesMax).map(({ i }) => i));
}
