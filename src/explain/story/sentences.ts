import type { Micros } from "../../core/base/units.ts";
import type { FaultEvent, TraceEvent } from "../../core/io/trace.ts";
import { eventText } from "./event-text.ts";
import { faultText, sameFault, sumsUp } from "./fault-text.ts";

/** An event and its time. */
export interface Moment {
  readonly at: Micros;
  readonly event: TraceEvent;
}

export interface Sentence extends Moment {
  readonly text: string;
  /** The nodes that acted or were affected. */
  readonly nodes: readonly string[];
}

/**
 * One sentence per event. Identical faults at the same instant share one. @param several whether to name the
 * group in each.
 */
export function sentencesOf(moments: readonly Moment[], several: boolean): Sentence[] {
  const sentences: Sentence[] = [];
  for (let i = 0; i < moments.length;) {
    const { at } = moments[i] as Moment;
    const events: TraceEvent[] = [];
    for (; moments[i]?.at === at; i++) events.push((moments[i] as Moment).event);
    const reported = new Set<TraceEvent>();
    const faults = events.filter((event) => event.kind === "fault");
    const sum = faults.find(sumsUp);
    for (const event of events) {
      if (reported.has(event)) continue;
      const equal = event.kind === "fault" ? faultsLike(event, faults, sum) : [];
      for (const similar of equal) reported.add(similar);
      const nodes = [...new Set([event, ...equal].map(({ node }) => node))];
      if (event.kind === "fault")
        sentences.push({ at, event: sum ?? event, nodes, text: faultText(equal, sum) });
      else
        sentences.push({ at, event, nodes, text: `${several ? `${event.group}: ` : ""}${eventText(event)}` });
    }
  }
  return sentences.filter(({ text }) => text !== "");
}

/** The faults that one sentence covers: all faults of that instant, if one of them summarizes the rest. */
function faultsLike(
  fault: FaultEvent,
  faults: readonly FaultEvent[],
  sum: FaultEvent | undefined,
): readonly FaultEvent[] {
  return sum === undefined ? faults.filter((other) => sameFault(fault, other)) : faults;
}
