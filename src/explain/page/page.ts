import type { History } from "../../sim/engine/history.ts";
import type { RunResult, RunViolation } from "../../sim/engine/scenario.ts";
import { happened } from "../story/failure.ts";
import { focusOf } from "../story/focus.ts";
import { count, took } from "../story/lines.ts";
import { objectsOf } from "../story/object-events.ts";
import { propertyOf } from "../story/properties.ts";
import type { RunTimeline } from "../story/run-timeline.ts";
import type { Moment } from "../story/sentences.ts";
import { lengthOf } from "../story/stalls.ts";
import { omittedText, stepsOf, withoutText } from "../story/steps.ts";
import type { RunSummary } from "../story/story.ts";
import { diagram } from "./diagram.ts";
import { commandField, htmlDocument, searchField, settingsRows } from "./document.ts";
import { eventList, listedEvents } from "./events.ts";
import { lanes } from "./lanes.ts";
import type { CapturedMessage } from "./messages.ts";
import { NodeStateHistory } from "./node-states.ts";
import { escaped, seconds } from "./text.ts";

/** A run as its listener observed it. */
export interface ObservedRun {
  readonly result: RunResult;
  readonly moments: readonly Moment[];
  readonly course: RunTimeline;
  readonly histories: readonly History[];
  readonly summary: RunSummary;
}

/** The same failure after shrinking. */
export interface ShortRun {
  readonly violation: RunViolation;
  readonly nodes: readonly string[];
  readonly moments: readonly Moment[];
  readonly messages: readonly CapturedMessage[];
  readonly faults: number;
  /** How many of them are known to be needed. */
  readonly needed: number;
  /** Whether shrinking finished. False if it spent its budget or was interrupted. */
  readonly minimal: boolean;
}

export interface PageOptions {
  readonly run: ObservedRun;
  readonly short?: ShortRun | undefined;
  readonly summary: string;
  /** The command that repeats the run. */
  readonly command: string;
  readonly nodes: readonly string[];
  /** The number of failed seeds, if several were run. */
  readonly seeds?: { readonly failed: number; readonly of: number } | undefined;
}

/** One self-contained HTML file: first the violation, then its cause, then the whole run. */
export function page(options: PageOptions): string {
  const { run, short, summary, command, nodes, seeds } = options;
  const { result, moments, course, histories } = run;
  const groups = histories.map(({ group }) => group as string).filter((group) => group !== "");
  const events = listedEvents(
    moments,
    groups.length > 1,
    result.violation && objectsOf(result.violation, moments),
  );
  const standstills = run.summary.stalls;
  const title = `${result.scenario}, seed ${result.seed}`;
  const of = seeds === undefined ? "" : ` ${count(seeds.failed, "seed")} of ${seeds.of} failed.`;
  const overview = lanes({ nodes, groups, course, standstills, events, until: result.simulatedMicros });
  const changed = settingsRows(result.settings);
  const body = `${headline(short?.violation ?? result.violation, result.acked)}
<p class="soft">${escaped(`${title}: ${summary}.${of}`)}</p>
${commandField(command)}
${short === undefined ? "" : story(short)}
${overview === "" ? "" : `<h2>The whole run</h2><div class="wide">${overview}</div>`}
${faultsAndStalls(run.summary, groups.length > 1)}
${events.length === 0 ? "" : `<h2>Events</h2>${searchField}${eventList(events)}`}
${changed === "" ? "" : `<h2>Settings</h2><div class="wide"><table>${changed}</table></div>`}`;
  return htmlDocument(title, body);
}

/** @param violation that of the shrunk run if there is one, because the steps below are its own. */
function headline(violation: RunViolation | undefined, acked: number): string {
  if (violation === undefined)
    return `<h1><b class="good">Passed.</b> ${count(acked, "client operation")} acknowledged; no invariant was violated.</h1>`;
  const { sentence } = propertyOf(violation);
  const what = happened(violation, focusOf(violation, []));
  return `<h1><b>Violated:</b> ${escaped(sentence)}</h1><p>${escaped(what)}</p>`;
}

function faultsAndStalls({ faults, stalled, stalls }: RunSummary, several: boolean): string {
  const rows = stalls.map((stall) => {
    const why = `${several ? `${stall.group}: ` : ""}${stall.why}`;
    return `<tr><td><time>${seconds(stall.from)} s</time></td><td>${took(lengthOf(stall))}</td><td>${escaped(why)}</td></tr>`;
  });
  return `<h2>Faults and stalls</h2><p>Faults: ${escaped(faults)}.</p>
${stalled === undefined ? "" : `<p>${stalled}</p>`}
${rows.length === 0 ? "" : `<div id="stalls"><table>${rows.join("\n")}</table></div>`}`;
}

/** The failure step by step. */
function story({ violation, nodes, moments, messages, needed, faults, minimal }: ShortRun): string {
  const focus = focusOf(violation, moments);
  const { steps, omitted } = stepsOf(moments, focus);
  const states = new NodeStateHistory(focus.group ?? (nodes.includes("n0") ? "g0" : undefined));
  const changed = new Map(moments.map(({ event }) => [event, states.listen(event)]));
  const isOfService = focus.objects.length > 0;
  const counts = `${faults === 0 ? "no faults" : count(faults, "fault")} and ${count(nodes.length, "machine")}`;
  const size = minimal
    ? `The shrunk run has ${counts}.`
    : `Shrinking was stopped early. The smallest failing run found has ${counts}; a smaller one may exist.`;
  return `<h2>Step by step</h2>
<p class="soft">${escaped(size)}${needed > 0 ? ` ${withoutText(needed)}` : ""} <button id="save">Save the picture</button></p>
<div class="picture">${diagram({
    nodes: isOfService
      ? [...new Set(steps.flatMap((step) => step.nodes))].filter((node) => node !== "").sort()
      : nodes,
    steps,
    changes: new Map(steps.map((step) => [step, changed.get(step.event) ?? []])),
    // The events of a service say more than its binary frames.
    messages: isOfService ? [] : messages,
    broken: happened(violation, focus),
    brokenAt: violation.atMicros,
    stateOf: isOfService ? undefined : (node) => states.of(node),
  })}</div>${isOfService && omitted > 0 ? `<p class="note">${escaped(omittedText(omitted))}</p>` : ""}`;
}
