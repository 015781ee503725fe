/** The events of a run as lines of text. */
import type { NodeId } from "../core/base/brand.ts";
import type { Micros } from "../core/base/units.ts";
import type { FaultEvent } from "../core/io/trace.ts";
import { seconds } from "../explain/page/text.ts";
import { isReported } from "../explain/story/fault-text.ts";
import { count, took } from "../explain/story/lines.ts";
import { sentencesOf } from "../explain/story/sentences.ts";
import { isSmall } from "../explain/story/small-faults.ts";
import { abridgedSql } from "./databases/sql-text.ts";
import { splitSegment } from "./fault-groups.ts";
import type { HttpExchange, Statement, TimelineEvent } from "./guest/protocol.ts";
import { printable, truncated } from "./text.ts";

export interface Step {
  readonly at: Micros;
  readonly kind: TimelineEvent["kind"];
  /** The hosts that act or are affected. For a request or a write, its sender and its receiver. */
  readonly hosts: readonly string[];
  /** One line, safe for a terminal. */
  readonly text: string;
  /** Equal for steps that repeat each other. Undefined for a step that matters on its own. */
  readonly pattern: string | undefined;
  readonly event: TimelineEvent;
  /** The parts of `text`, for a request or a statement. */
  readonly call?: { readonly sent: string; readonly result: string };
  /** Set for the end of a stall: the statement whose reply was delayed, if any, and the start of the stall. */
  readonly delayed?: readonly Step[];
}

type CallText = NonNullable<Step["call"]> & { readonly pattern: string };
type Fault = Extract<TimelineEvent, { kind: "fault" }>;
const bodyCharsMax = 40;
const valuesCharsMax = 90;
/** A longer statement has its lists abridged. */
const clauseCharsMax = 100;
/** A response is reported with its delay from this length on. */
const notableDelay: Micros = 100_000;

export function stepsOf(timeline: readonly TimelineEvent[]): Step[] {
  const faults = faultSteps(timeline.filter((event) => event.kind === "fault"));
  const steps = timeline.flatMap((event) =>
    event.kind === "fault" ? (faults.get(event) ?? []) : stepOf(event),
  );
  return [...steps, ...steps.flatMap((_, i) => endOfStall(steps, i))].sort((a, b) => a.at - b.at);
}

function stepOf(event: Exclude<TimelineEvent, Fault>): Step {
  const { at, kind, host } = event;
  if (event.kind === "http" || event.kind === "statement") {
    const { sent, result, pattern } = event.kind === "http" ? requestText(event) : statementText(event);
    const text = oneLine(
      `${event.kind === "http" ? host : event.connection} > ${event.to}: ${sent} -> ${result}`,
    );
    const call = { sent: oneLine(sent), result: oneLine(result) };
    return { at, kind, event, hosts: [host, event.to], text, call, pattern };
  }
  if (event.kind === "tcp") {
    const text = oneLine(`${host} > ${event.to}: ${event.text}`);
    return {
      at,
      kind,
      event,
      hosts: [host, event.to],
      text,
      pattern: `${host} ${event.to} ${patternOf(text)}`,
    };
  }
  const text = oneLine(event.kind === "log" ? `${host} | ${event.text}` : `${host} ${event.text}`);
  const step = { at, kind, event, hosts: [host], text };
  if (event.kind === "log" || event.expired !== undefined)
    return { ...step, pattern: `${host} ${patternOf(text)}` };
  if (event.fault === undefined) return { ...step, pattern: event.isRoutine ? text : undefined };
  return { ...step, kind: "fault", pattern: event.stall === undefined ? event.fault : undefined };
}

/** If `steps[i]` stalls a request, the step at which it continues with a result that may be out of date. */
function endOfStall(steps: readonly Step[], i: number): Step[] {
  const start = steps[i];
  if (start?.event.kind !== "note" || start.event.stall === undefined) return [];
  const { host, stall } = start.event;
  const isOver = steps.some(
    ({ at, event }) =>
      event.kind === "fault" &&
      event.fault === "crash" &&
      event.host === host &&
      start.at <= at &&
      at < stall.until,
  );
  if (isOver || stall.until > (steps.at(-1)?.at ?? 0)) return [];
  const call = steps.findLast(
    ({ at, event }) => at <= start.at && event.kind === "statement" && event.connection === stall.connection,
  );
  const reply =
    call && `, with the reply of ${seconds(call.at)} s: ${call.call?.sent} -> ${call.call?.result}`;
  const text = `${stall.connection ?? host} continues the stalled request${reply ?? ` of ${seconds(start.at)} s`}`;
  return [{ ...start, at: stall.until, text, delayed: call === undefined ? [start] : [call, start] }];
}

export function traceEventOf({ host, fault, detail }: Fault): FaultEvent {
  return { kind: "fault", node: host as NodeId, fault, detail };
}

/** Faults of one kind at one instant share a step, which belongs to one of them. */
function faultSteps(faults: readonly Fault[]): Map<Fault, Step[]> {
  const steps = new Map<Fault, Step[]>();
  const seen = new Set<string>();
  const add = (event: Fault | undefined, text: string, hosts: readonly string[], repeats = false): void => {
    if (event === undefined || seen.has(`${event.at} ${text}`)) return;
    seen.add(`${event.at} ${text}`);
    const pattern = repeats ? `${event.fault} ${event.host}` : undefined;
    steps.set(event, [{ at: event.at, kind: "fault", event, hosts, text: oneLine(text), pattern }]);
  };
  const origins = new Map<unknown, Fault>();
  const moments = faults.flatMap((fault) => {
    const event = traceEventOf(fault);
    origins.set(event, fault);
    return isReported(event) || isSmall(event) ? [{ at: fault.at, event }] : [];
  });
  for (const { event, text, nodes } of sentencesOf(moments, false)) {
    const fault = origins.get(event);
    if (fault?.fault === "healed" && steps.size === 0) continue;
    const repeats = event.kind === "fault" && (isSmall(event) || event.fault === "io-failed");
    add(fault, fault?.fault === "healed" ? "faults end; every host is up" : text, nodes, repeats);
  }
  for (const fault of faults)
    if (fault.fault === "flipped-bit") add(fault, `a bit flips on ${fault.host}'s disk`, [fault.host]);
  const splits = faults.filter(({ fault }) => fault === splitSegment);
  const last = splits.at(-1);
  const earlier = splits.length > 1 ? `, as did ${count(splits.length - 1, "earlier write")}` : "";
  add(last, `a TCP write of ${last?.host} arrives in two parts${earlier}`, [last?.host ?? ""]);
  return steps;
}

function requestText({ at, host, to, method, path, body, response, end }: HttpExchange): CallText {
  const shown = (text: string): string => (text === "" ? "" : ` ${truncated(oneLine(text), bodyCharsMax)}`);
  const answer = response === undefined ? "" : `${response.status}${shown(response.body)}`;
  const error = end === undefined ? "no response" : end.error;
  const result =
    error === undefined ? answer : response === undefined ? error : `${error} (${to} sent ${answer})`;
  const delay = end !== undefined && end.at - at >= notableDelay ? `, after ${took(end.at - at)}` : "";
  return {
    sent: `${method} ${truncated(path, 80)}${shown(body)}`,
    result: `${result}${delay}`,
    pattern: [host, to, method, patternOf(path), response?.status, error].join(" "),
  };
}

function statementText({ at, to, text, parameters, blockers, end }: Statement): CallText {
  const list = parameters.map((value) => truncated(value, bodyCharsMax)).join(", ");
  const values = parameters.length === 0 ? "" : ` [${truncated(list, valuesCharsMax)}]`;
  const span = end === undefined || end.at === at ? "" : ` ${took(end.at - at)}`;
  const wait = blockers === undefined ? "" : `waits${span} for ${blockers.join(", ")} -> `;
  const delay = wait === "" && end !== undefined && end.at - at >= notableDelay ? `, after${span}` : "";
  return {
    sent: `${shortStatement(text)}${values}`,
    result: `${wait}${truncated(end?.result ?? "no result", valuesCharsMax)}${delay}`,
    pattern: [to, patternOf(text), wait === "", end?.isError && patternOf(end.result)].join(" "),
  };
}

/** Its start, which names the table, and its condition are truncated separately. */
function shortStatement(text: string): string {
  const line = text.replace(/\s+/g, " ");
  if (line.length <= clauseCharsMax) return line;
  const abridged = abridgedSql(line);
  const condition = abridged.search(/ (where|on conflict) /i);
  if (condition < 0 || abridged.length <= 2 * clauseCharsMax) return truncated(abridged, 2 * clauseCharsMax);
  const start = truncated(abridged.slice(0, condition), clauseCharsMax);
  return truncated(start + abridged.slice(condition), 2 * clauseCharsMax);
}

/** Ignores words with digits: counters, times and most ids. */
function patternOf(text: string): string {
  return text.replace(/\w+/g, (word) => (/\d/.test(word) ? "0" : word));
}

function oneLine(text: string): string {
  return printable(text).trimEnd().replace(/\n\s*/g, " ");
}
