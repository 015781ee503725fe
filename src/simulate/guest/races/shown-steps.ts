/** The steps of a trial that a report shows. */
import { abridgedSql } from "../../databases/sql-text.ts";
import type { StaleRead } from "./cause.ts";
import { commitOf } from "./points.ts";
import type { RaceStep } from "./results.ts";
import { hasChanged, hasFailed, resultOf, type Side, type Step, touched } from "./steps.ts";

const stepsMax = 40;
/** Of the steps before the stale read. */
const contextMax = 3;
const textCharsMax = 240;
const valuesCharsMax = 120;

/**
 * Leaves out the steps on tables that have no part in the outcome, and transactions that have nothing else. If
 * too many remain, it shows only the transactions, the stale read and the writes that decide the outcome; without a
 * stale read, all writes.
 * @param differing the tables whose data is wrong.
 */
export function shownSteps(
  steps: readonly Step[],
  stale: StaleRead | undefined,
  differing: readonly string[],
): RaceStep[] {
  const own = withoutWaits(steps);
  const written = new Set(own.flatMap(({ writes, locks }) => [...writes, ...locks]));
  const relevant = own.filter(
    (step) =>
      step.control !== undefined || hasFailed(step) || touched(step).some((table) => written.has(table)),
  );
  const isEmptyTransaction = (step: Step): boolean => {
    const ofSide = relevant.filter(({ by }) => by === step.by);
    const at = ofSide.indexOf(step);
    return step.control === "begin"
      ? ofSide[at + 1]?.control !== undefined
      : step.control !== undefined && ofSide[at - 1]?.control === "begin";
  };
  const shown = relevant.filter((step) => !isEmptyTransaction(step));
  const isDecisive = (step: Step): boolean =>
    hasFailed(step) || step === stale?.write || step.writes.some((table) => differing.includes(table));
  const ends = shown.filter(isDecisive).map((step) => shown.indexOf(commitOf(step, shown)) + 1);
  const untilDecided = shown.slice(0, stale === undefined ? undefined : Math.max(...ends));
  const isEssential = (step: Step): boolean =>
    (stale === undefined ? step.writes.length > 0 : step === stale.step) ||
    step.control !== undefined ||
    isDecisive(step);
  const complete = folded(untilDecided, stale?.step);
  const all = complete.length <= stepsMax ? complete : folded(untilDecided.filter(isEssential), stale?.step);
  const staleAt = all.findIndex(({ isStale }) => isStale);
  const start = Math.max(0, Math.min(staleAt - contextMax, all.length - stepsMax));
  const page = all.slice(start, start + stepsMax);
  const rest = all.slice(start + stepsMax);
  const more = (side: Side): RaceStep[] => {
    const { length } = rest.filter((step) => step.side === side);
    return length === 0 ? [] : [{ side, text: `… and ${length} more`, result: "", isStale: false }];
  };
  return [...page, ...more("A"), ...more("B")];
}

/** The writes before the crash, the one that it has prevented, and those after the restart. */
export function crashSteps(steps: readonly Step[], missing: Step, differing: readonly string[]): RaceStep[] {
  const effectsOf = (side: Side): Step[] =>
    withoutWaits(steps).filter(
      (step) => step.by === side && (hasChanged(step) || step.control !== undefined || hasFailed(step)),
    );
  const before = effectsOf("A");
  const isLasting = (step: Step): boolean =>
    step.kind === "http" || !/^rollback|^\(/.test(commitOf(step, before).shape);
  const isRepeated = (step: Step): boolean =>
    !step.isPoll &&
    step.writes.some((table) => differing.includes(table)) &&
    before.some((other) => other.shape === step.shape && isLasting(other));
  const shown = (step: Step, side: Side): RaceStep => ({
    side,
    text: textOf(step),
    result: resultText(step),
    isStale: false,
  });
  return [
    ...before
      .filter(({ shape }) => !shape.startsWith("("))
      .slice(-stepsMax / 2)
      .map((step) => shown(step, "A")),
    { ...shown(missing, "A"), result: "", mark: "missing write" },
    ...effectsOf("B")
      .slice(0, stepsMax / 2)
      .map(
        (step): RaceStep => ({ ...shown(step, "B"), ...(isRepeated(step) && { mark: "repeated write" }) }),
      ),
  ];
}

/** The steps of the sides. That a worker has woken up says nothing, nor does each further step of its queue. */
function withoutWaits(steps: readonly Step[]): Step[] {
  const own = steps.filter(({ by, isOfQueue, isBlocking }) => by !== undefined && !(isOfQueue && isBlocking));
  return own.filter(
    (step, i) => !(step.isOfQueue && !step.isPoll && own[i - 1]?.isOfQueue && own[i - 1]?.by === step.by),
  );
}

/** Shows a step that a request repeats at once only for the first time. */
function folded(steps: readonly Step[], stale: Step | undefined): RaceStep[] {
  const runs: Step[][] = [];
  for (const step of steps) {
    const first = runs.at(-1)?.[0];
    const isRepeat =
      first !== undefined && first.by === step.by && first.shape === step.shape && first.writes.length === 0;
    if (isRepeat && first !== stale && step !== stale) runs.at(-1)?.push(step);
    else runs.push([step]);
  }
  return (runs as [Step, ...Step[]][]).map(([step, ...repeats]) => ({
    side: step.by as Side,
    text: textOf(step),
    result: `${resultText(step)}${repeats.length === 0 ? "" : ` (and ${repeats.length} more like it)`}`,
    isStale: step === stale,
  }));
}

function textOf({ event, kind, shape, isOfQueue, isPoll }: Step): string {
  if (isOfQueue) return isPoll ? "(takes a job from its queue)" : "(writes to the job queue)";
  // The text of a script, or its hash, says less than its keys.
  if (kind === "redis" && /^EVAL/.test(shape)) return oneLine(shape, valuesCharsMax);
  if (event.kind === "http")
    return oneLine(`${event.method} ${event.to}${event.path} ${event.body}`, textCharsMax);
  const text = oneLine(kind === "redis" ? event.text : abridgedSql(event.text), textCharsMax);
  return event.parameters.length === 0
    ? text
    : `${text} [${oneLine(event.parameters.join(", "), valuesCharsMax)}]`;
}

function resultText(step: Step): string {
  const { event, control } = step;
  const result = resultOf(step) ?? "no result";
  const hasWaited = event.kind === "statement" && event.blockers !== undefined;
  const isEvident =
    (step.isOfQueue && !hasFailed(step)) ||
    result === "'QUEUED'" ||
    (control !== undefined && /^'?(begin|start transaction|commit|rollback|ok)'?$/i.test(result));
  return `${hasWaited ? "waits for a lock, then " : ""}${isEvident ? "" : oneLine(result, valuesCharsMax)}`;
}

export function oneLine(text: string, charsMax: number): string {
  const line = text
    .slice(0, 4 * charsMax)
    .replace(/\s+/g, " ")
    .trim();
  return line.length > charsMax ? `${line.slice(0, charsMax)}…` : line;
}
