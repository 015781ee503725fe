import type { TraceEvent, TraceKind } from "../../core/io/trace.ts";
import { nounOf } from "../story/fault-summary.ts";
import { concerns } from "../story/object-events.ts";
import { type Moment, sentencesOf } from "../story/sentences.ts";
import { isCause } from "../story/steps.ts";
import { NodeStateHistory } from "./node-states.ts";
import { escaped, seconds } from "./text.ts";

/** One line of the list of a run's events. */
export interface Listed {
  readonly id: number;
  readonly at: number;
  readonly node: string;
  readonly kind: string;
  readonly fault: boolean;
  readonly text: string;
  /** A term under which readers look for it, and which its text lacks. */
  readonly label?: string | undefined;
  /** What it changed on its node. */
  readonly changed: string;
}

/**
 * These occur for every entry and would hide all other events. Only the last ones are shown, because they may
 * explain the ending.
 */
const routineKinds: ReadonlySet<TraceKind> = new Set([
  "append",
  "sync",
  "match",
  "commit",
  "apply",
  "read-arrived",
  "read",
  "session",
  "duplicate",
]);
const routineKept = 200;

/**
 * A page holds this many characters of full events, and as many again of older events reduced to time, node
 * and kind.
 */
const bytesMax = 350_000;

/** The events of a run, in the order of time. @param objects those that broke, whose events are all kept. */
export function listedEvents(
  moments: readonly Moment[],
  several: boolean,
  objects: readonly string[] = [],
): Listed[] {
  const states = new NodeStateHistory();
  const changes = new Map(moments.map(({ event }) => [event, states.listen(event)]));
  const isRoutine = ({ event }: Moment): boolean =>
    event.kind === "service"
      ? event.isHandOver !== true && !concerns(event, objects)
      : routineKinds.has(event.kind);
  const last = new Set(moments.filter(isRoutine).slice(-routineKept));
  const kept = moments.filter((moment) => (!isRoutine(moment) || last.has(moment)) && !isAdopting(moment));
  return sentencesOf(kept, several).map(({ at, event, text }, id) => ({
    id,
    at,
    node: event.node,
    kind: event.kind === "fault" ? event.fault : event.kind,
    fault: isCause(event),
    text,
    label: labelOf(event, text),
    changed: several ? "" : (changes.get(event) ?? []).join("; "),
  }));
}

function labelOf(event: TraceEvent, text: string): string | undefined {
  const isElection =
    event.kind === "vote" ||
    event.kind === "vote-refused" ||
    (event.kind === "role" && event.role !== "follower");
  const label = isElection ? "election" : event.kind === "fault" ? nounOf(event) : undefined;
  return label === undefined || text.includes(label) ? undefined : label;
}

/** Every new cluster begins with these state changes. */
function isAdopting({ event }: Moment): boolean {
  return event.kind === "standing" && /adopted/.test(event.reason);
}

/** The list as HTML: the newest events in full, and older ones abbreviated. */
export function eventList(events: readonly Listed[]): string {
  const lines: string[] = [];
  let bytes = 0;
  let short = 0;
  let left = 0;
  for (const listed of [...events].reverse()) {
    const whole = bytes < bytesMax;
    const line = whole
      ? fullLine(listed)
      : `<li data-e="${listed.id}"><time>${seconds(listed.at)}</time> ${escaped(`${listed.node} ${listed.kind}`)}${labelText(listed)}</li>`;
    if (bytes + line.length > 2 * bytesMax) {
      left += 1;
      continue;
    }
    if (!whole) short += 1;
    bytes += line.length;
    lines.push(line);
  }
  const notes = [
    short === 0 ? "" : `The oldest ${short} events show only time, node and kind. `,
    left === 0 ? "" : `${left} older events are omitted. `,
    "--trace FILE writes all of them.",
  ];
  return `${short + left === 0 ? "" : `<p class="note">${notes.join("")}</p>`}<ol id="events">${lines.reverse().join("\n")}</ol>`;
}

const labelText = ({ label }: Listed): string => (label === undefined ? "" : ` <small>${label}</small>`);

function fullLine(listed: Listed): string {
  const { id, at, text, changed, fault } = listed;
  const change = changed === "" ? "" : ` data-changed="${escaped(changed)}"`;
  return `<li data-e="${id}"${change}${fault ? ' class="fault"' : ""} tabindex="0"><time>${seconds(at)}</time> ${escaped(text)}${labelText(listed)}</li>`;
}
