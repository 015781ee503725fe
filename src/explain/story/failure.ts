import type { History } from "../../sim/engine/history.ts";
import type { RunViolation } from "../../sim/engine/scenario.ts";
import { spanText } from "./event-text.ts";
import { type Focus, focusOf, momentsThatMatter, timesPattern } from "./focus.ts";
import { timeHead, wrapped } from "./lines.ts";
import { listed } from "./links.ts";
import { byRelevance } from "./object-events.ts";
import { propertyOf } from "./properties.ts";
import { type Moment, type Sentence, sentencesOf } from "./sentences.ts";
import { stepLines } from "./steps.ts";

/** The most events that are shown as leading to the failure. */
const eventsMax = 20;
const objectEventsMax = 14;

/** The top of a stack trace is enough. `--json` has all of it. */
const framesMax = 8;

/** Describes what was violated, where, and the events before it, in the same form for every checker. */
export function failureLines(
  violation: RunViolation,
  moments: readonly Moment[],
  histories: readonly History[] = [],
): string[] {
  const focus = focusOf(violation, moments);
  const sentences = precedingEvents(moments, focus);
  return [
    ...factLines(violation, focus, histories),
    ...(sentences.length === 0 ? [] : ["", "Preceding events:"]),
    ...sentences.flatMap(({ at, text }) => wrapped(timeHead(at), text)),
  ];
}

function precedingEvents(moments: readonly Moment[], focus: Focus): readonly Sentence[] {
  const all = sentencesOf(momentsThatMatter(moments, focus), false);
  const ofObjects = all.filter(({ event }) => event.kind === "service");
  // Faults far outnumber the events of one object, so those are picked first.
  const kept = new Set(byRelevance(ofObjects).slice(0, objectEventsMax));
  for (const sentence of all.toReversed()) if (kept.size < eventsMax) kept.add(sentence);
  return all.filter((sentence) => kept.has(sentence));
}

/** The same for a shrunk run. @param needed how many of its faults are known to be needed. */
export function shortFailureLines(
  violation: RunViolation,
  moments: readonly Moment[],
  { histories, needed }: { readonly histories: readonly History[]; readonly needed: number },
): string[] {
  const focus = focusOf(violation, moments);
  const steps = stepLines(moments, focus, needed);
  return [
    ...factLines(violation, focus, histories),
    ...(steps.length === 0 ? [] : ["", "Step by step:"]),
    ...steps,
  ];
}

function factLines(violation: RunViolation, focus: Focus, histories: readonly History[]): string[] {
  const { sentence, subject } = propertyOf(violation);
  const [, ...frames] = violation.explanation.split("\n");
  return [
    ...wrapped("Violated       ", sentence),
    ...wrapped("What happened  ", happened(violation, focus)),
    ...frames.slice(0, framesMax).map((frame) => `               ${frame.trim()}`),
    ...wrapped("Where          ", whereText(violation, focus)),
    ...wrapped("Found by       ", foundBy(violation)),
    ...(subject === "service" ? lastAppendLines(histories) : []),
  ];
}

/** For a liveness failure, it matters when appends stopped. */
function lastAppendLines(histories: readonly History[]): string[] {
  return histories.flatMap(({ group, operations }) => {
    const answered = operations.filter(({ kind, outcome }) => kind === "append" && outcome === "ok");
    const last = answered.reduce((latest, { returnedAt }) => Math.max(latest, returnedAt), 0);
    return last === 0 ? [] : [`Last append    to ${group} acknowledged at ${(last / 1e6).toFixed(3)} s`];
  });
}

/** One sentence that describes what was observed. */
export function happened(violation: RunViolation, { nodes, term }: Pick<Focus, "nodes" | "term">): string {
  const { checker, message, explanation } = violation;
  const who = nodes[0] ?? /\b[a-z]+\d+\b/.exec(explanation.split("\n")[0] ?? "")?.[0] ?? "the simulator";
  const when = term === undefined ? "" : ` in term ${term}`;
  if (checker === "assertion") return `${who} was about to violate this${when}, and stopped itself.`;
  if (checker === "exception") return `${who} threw ${inSeconds(message)}`;
  const [why = ""] = explanation.split("\n");
  const text = inSeconds(`${message}. ${why}`).trim();
  return /^[a-z]+\d/.test(text) ? text : `${text.charAt(0).toUpperCase()}${text.slice(1)}`;
}

/** Checkers report times in microseconds. */
function inSeconds(text: string): string {
  const seconds = (micros: string): string => (Number(micros) / 1e6).toFixed(3);
  return text.replace(timesPattern, (_, from: string | undefined, to: string) =>
    from === undefined ? `${seconds(to)} s` : `${seconds(from)} to ${seconds(to)} s`,
  );
}

function whereText({ atMicros }: RunViolation, { objects, group, nodes, term, entries }: Focus): string {
  const parts = [`at ${(atMicros / 1e6).toFixed(3)} s`, ...objects];
  if (nodes.length > 0) parts.push(`${nodes.length === 1 ? "node" : "nodes"} ${listed(nodes)}`);
  if (group !== undefined) parts.push(`group ${group}`);
  if (term !== undefined) parts.push(`term ${term}`);
  if (entries !== undefined) parts.push(spanText(...entries));
  return parts.join(", ");
}

function foundBy({ checker, message }: RunViolation): string {
  if (checker === "assertion") return `an assertion in the node's own code: "${message}"`;
  return checker === "exception" ? "an uncaught error" : `the checker ${checker}`;
}
