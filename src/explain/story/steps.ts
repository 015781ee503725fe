import type { FaultEvent, TraceEvent } from "../../core/io/trace.ts";
import { type Focus, momentsThatMatter } from "./focus.ts";
import { count, timeHead, wrapped } from "./lines.ts";
import { byRelevance } from "./object-events.ts";
import { type Moment, type Sentence, sentencesOf } from "./sentences.ts";
import { isSmall } from "./small-faults.ts";

/** More steps than this are hard to follow. */
const stepsMax = 15;
/** A service has more actors. */
const serviceStepsMax = 24;
/** However many faults are left, they never crowd out all other events. */
const otherStepsMin = 8;
/** A run that could not be shrunk has hundreds of faults. */
const faultsMax = 12;

/** Fault events that result from another fault, or end it. */
const consequences: ReadonlySet<string> = new Set([
  ...["restart", "resume", "heal", "free-disk", "writable", "readable", "healed"],
  ...["failed-first-start", "failed-start", "left-alone", "queue-full", "release"],
]);

/** Whether the event is an injected fault, and not a consequence of one. */
export function isCause(event: TraceEvent): event is FaultEvent {
  if (event.kind !== "fault" || consequences.has(event.fault)) return false;
  return event.fault !== "slow-disk" || event.detail !== "1";
}

export interface Steps {
  readonly steps: readonly Sentence[];
  /** The number of relevant events that did not fit. */
  readonly omitted: number;
}

/** The faults of a shrunk run, and as many of the events that are relevant to its failure as fit. */
export function stepsOf(moments: readonly Moment[], focus: Focus): Steps {
  const matters = new Set(momentsThatMatter(moments, focus));
  const shown = moments.filter(
    (moment) => moment.at <= focus.until && (matters.has(moment) || isCause(moment.event)),
  );
  const all = sentencesOf(shown, false);
  const others = all.filter(({ event }) => !isCause(event));
  const actors = new Set([
    ...focus.nodes,
    ...others.flatMap(({ event, nodes }) => (event.kind === "fault" ? [] : nodes)),
  ]);
  const remoteness = ({ event, nodes }: Sentence): number =>
    (event.kind === "fault" && (isSmall(event) || event.fault === "io-failed") ? 2 : 0) +
    (nodes.some((node) => node === "" || actors.has(node)) ? 0 : 1);
  const faults = all
    .filter(({ event }) => isCause(event))
    .reverse()
    .sort((a, b) => remoteness(a) - remoteness(b));
  const isOfService = focus.objects.length > 0;
  const room = (isOfService ? serviceStepsMax : stepsMax) - Math.min(faults.length, faultsMax);
  const ranked = isOfService ? byRelevance(others) : others.toReversed();
  const omitted = new Set([...ranked.slice(Math.max(room, otherStepsMin)), ...faults.slice(faultsMax)]);
  return { steps: all.filter((sentence) => !omitted.has(sentence)), omitted: omitted.size };
}

/**
 * The same as lines of text. @param needed the number of faults, if removing any single one is known to make
 * the run pass.
 */
export function stepLines(moments: readonly Moment[], focus: Focus, needed: number): string[] {
  const { steps, omitted } = stepsOf(moments, focus);
  const lines = steps.flatMap(({ at, event, text }) =>
    wrapped(isCause(event) && needed > 0 ? `*${timeHead(at).slice(1)}` : timeHead(at), text),
  );
  if (omitted > 0 && (focus.objects.length > 0 || steps.length > stepsMax)) lines.push(omittedText(omitted));
  return needed === 0 ? lines : [...lines, `* ${withoutText(needed)}`];
}

export function withoutText(needed: number): string {
  return needed === 1 ? "Without this the run passes." : "Without any one of these the run passes.";
}

export function omittedText(omitted: number): string {
  return `${count(omitted, "related event is", "related events are")} omitted; --trace FILE writes all events.`;
}
