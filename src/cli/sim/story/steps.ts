import type { FaultEvent, TraceEvent } from "../../../core/io/trace.ts";
import type { Focus } from "./focus.ts";
import { momentsThatMatter } from "./focus.ts";
import { timeHead, wrapped } from "./lines.ts";
import type { Moment, Sentence } from "./sentences.ts";
import { sentencesOf } from "./sentences.ts";

/** More steps than this are hard to follow. */
const stepsMax = 15;

/** Fault events that result from another fault, or end it. */
const consequences: ReadonlySet<string> = new Set([
  ...["restart", "resume", "heal", "free-disk", "writable", "readable", "healed"],
  ...["failed-start", "left-alone", "queue-full", "io-failed"],
]);

/** Whether the event is an injected fault, and not a consequence of one. */
export function isCause(event: TraceEvent): event is FaultEvent {
  if (event.kind !== "fault" || consequences.has(event.fault)) return false;
  return event.fault !== "slow-disk" || event.detail !== "1";
}

/** Every fault of a shrunk run, and the node events that are relevant to its failure. */
export function stepsOf(moments: readonly Moment[], focus: Focus): readonly Sentence[] {
  const matters = new Set(momentsThatMatter(moments, focus));
  const shown = moments.filter((one) => one.at <= focus.until && (matters.has(one) || isCause(one.event)));
  return latest(sentencesOf(shown, false));
}

/**
 * The same as lines of text. @param needed the number of faults, if removing any single one is known to make
 * the run pass.
 */
export function stepLines(moments: readonly Moment[], focus: Focus, needed: number): string[] {
  const steps = stepsOf(moments, focus);
  const lines = steps.flatMap(({ at, event, text }) =>
    wrapped(isCause(event) && needed > 0 ? `*${timeHead(at).slice(1)}` : timeHead(at), text),
  );
  return needed === 0 ? lines : [...lines, `* ${withoutText(needed)}`];
}

export function withoutText(needed: number): string {
  return needed === 1 ? "Without this the run passes." : "Without any one of these the run passes.";
}

/** All faults, and as many of the latest other steps as fit. */
function latest(sentences: readonly Sentence[]): readonly Sentence[] {
  let remaining = stepsMax - sentences.filter(({ event }) => isCause(event)).length;
  const kept = new Set<Sentence>();
  for (const one of [...sentences].reverse()) if (isCause(one.event) || remaining-- > 0) kept.add(one);
  return sentences.filter((one) => kept.has(one));
}
