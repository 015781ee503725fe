/** The events of a run as lines of text. */
import type { NodeId } from "../core/base/brand.ts";
import type { Micros } from "../core/base/units.ts";
import type { FaultEvent } from "../core/io/trace.ts";
import { isReported } from "../explain/story/fault-text.ts";
import { count, took } from "../explain/story/lines.ts";
import { sentencesOf } from "../explain/story/sentences.ts";
import { isSmall } from "../explain/story/small-faults.ts";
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
}

type Fault = Extract<TimelineEvent, { kind: "fault" }>;
const bodyCharsMax = 40;
const statementCharsMax = 70;
/** A response is reported with its delay from this length on. */
const notableDelay: Micros = 100_000;

export function stepsOf(timeline: readonly TimelineEvent[]): Step[] {
  const faults = faultSteps(timeline.filter((event) => event.kind === "fault"));
  return timeline.flatMap((event): Step[] => {
    if (event.kind === "fault") return faults.get(event) ?? [];
    const { at, kind, host } = event;
    if (event.kind === "http") return [{ at, kind, event, hosts: [host, event.to], ...requestText(event) }];
    if (event.kind === "statement")
      return [{ at, kind, event, hosts: [host, event.to], ...statementText(event) }];
    if (event.kind === "tcp") {
      const text = oneLine(`${host} > ${event.to}: ${event.text}`);
      return [
        { at, kind, event, hosts: [host, event.to], text, pattern: `${host} ${event.to} ${patternOf(text)}` },
      ];
    }
    const text = oneLine(event.kind === "log" ? `${host} | ${event.text}` : `${host} ${event.text}`);
    const pattern = event.kind === "log" ? `${host} ${patternOf(text)}` : event.isRoutine ? text : undefined;
    return [{ at, kind, event, hosts: [host], text, pattern }];
  });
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

function requestText({
  at,
  host,
  to,
  method,
  path,
  body,
  response,
  end,
}: HttpExchange): Pick<Step, "text" | "pattern"> {
  const shown = (text: string): string => (text === "" ? "" : ` ${truncated(oneLine(text), bodyCharsMax)}`);
  const answer = response === undefined ? "" : `${response.status}${shown(response.body)}`;
  const error = end === undefined ? "no response" : end.error;
  const result =
    error === undefined ? answer : response === undefined ? error : `${error} (${to} sent ${answer})`;
  const delay = end !== undefined && end.at - at >= notableDelay ? `, after ${took(end.at - at)}` : "";
  return {
    text: oneLine(`${host} > ${to}: ${method} ${truncated(path, 80)}${shown(body)} -> ${result}${delay}`),
    pattern: [host, to, method, patternOf(path), response?.status, error].join(" "),
  };
}

function statementText(statement: Statement): Pick<Step, "text" | "pattern"> {
  const { at, to, connection, text, parameters, blockers, end } = statement;
  const sent = truncated(text.replace(/\s+/g, " "), statementCharsMax);
  const values = parameters.length === 0 ? "" : ` [${truncated(parameters.join(", "), bodyCharsMax)}]`;
  const span = end === undefined || end.at === at ? "" : ` ${took(end.at - at)}`;
  const wait = blockers === undefined ? "" : `waits${span} for ${blockers.join(", ")} -> `;
  const delay = wait === "" && end !== undefined && end.at - at >= notableDelay ? `, after${span}` : "";
  return {
    text: oneLine(`${connection} > ${to}: ${sent}${values} -> ${wait}${end?.result ?? "no result"}${delay}`),
    pattern: [to, patternOf(sent), wait === "", end?.isError && patternOf(end.result)].join(" "),
  };
}

/** Ignores words with digits: counters, times and most ids. */
function patternOf(text: string): string {
  return text.replace(/\w+/g, (word) => (/\d/.test(word) ? "0" : word));
}

function oneLine(text: string): string {
  return printable(text).trimEnd().replace(/\n\s*/g, " ");
}
