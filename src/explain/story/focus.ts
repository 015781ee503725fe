import type { Micros } from "../../core/base/units.ts";
import type { TraceEvent, TraceKind } from "../../core/io/trace.ts";
import type { RunViolation } from "../../sim/engine/scenario.ts";
import { concerns, objectsOf } from "./object-events.ts";
import { propertyOf, type Subject } from "./properties.ts";
import type { Moment } from "./sentences.ts";

/** What a failure is about, as far as its message says. */
export interface Focus {
  readonly subject: Subject;
  /** The objects of a service that broke. Empty for a failure of the log. */
  readonly objects: readonly string[];
  readonly group: string | undefined;
  readonly nodes: readonly string[];
  readonly term: number | undefined;
  /** The first and the last entry. */
  readonly entries: readonly [from: number, to: number] | undefined;
  /**
   * The latest relevant time. Client histories are checked only at the end of a run, but their causes lie
   * before this.
   */
  readonly until: Micros;
}

/** Matches times in a checker's message: `5 us`, `5..7 us`. */
export const timesPattern: RegExp = /\b(?:(\d+)\.\.)?(\d+) us\b/g;

const termKinds: ReadonlySet<TraceKind> = new Set(["role", "vote", "vote-refused", "hard-state", "transfer"]);
const entryKinds: ReadonlySet<TraceKind> = new Set([
  ...["append", "truncate", "sync", "match", "commit", "apply", "recovered", "damage"],
] as TraceKind[]);
const clientKinds: ReadonlySet<TraceKind> = new Set(["session", "duplicate", "read", "reads-aborted"]);
const serviceKinds: ReadonlySet<TraceKind> = new Set(["standing", "intake", "transfer", "disk", "damage"]);

/**
 * Extracts the focus from a violation's text. An assertion names only its node, so the rest comes from that
 * node's last event.
 */
export function focusOf(violation: RunViolation, moments: readonly Moment[]): Focus {
  const objects = objectsOf(violation, moments);
  if (objects.length === 0) return logFocusOf(violation, moments);
  const none = { group: undefined, nodes: [], term: undefined, entries: undefined };
  return { subject: "service", objects, ...none, until: violation.atMicros };
}

function logFocusOf(violation: RunViolation, moments: readonly Moment[]): Focus {
  const { subject } = propertyOf(violation);
  const text = `${violation.message} ${violation.explanation.split("\n")[0]}`;
  const machines = new Set<string>(moments.map(({ event }) => event.node));
  const nodes = [...new Set(text.match(/\b[a-z]+\d+\b/g))].filter(
    (name) => machines.has(name) || /^n\d/.test(name),
  );
  const entries = /\b(?:index|entry|entries|records?) (\d+)(?: to (\d+))?/.exec(text);
  const from = entries === null ? undefined : Number(entries[1]);
  const term = /\bterm (\d+)/.exec(text)?.[1];
  const group = /\bg\d+\b/.exec(text)?.[0];
  const named = [...text.matchAll(timesPattern)].map((match) => Number(match[2]));
  const times = named.length === 0 ? [violation.atMicros] : named;
  const last = violation.checker === "assertion" ? lastOf(nodes[0], moments) : undefined;
  return {
    subject,
    objects: [],
    nodes,
    group: group ?? last?.group,
    term: term === undefined ? last?.term : Number(term),
    entries: from === undefined ? undefined : [from, Number(entries?.[2] ?? from)],
    until: subject === "clients" ? Math.max(...times) : violation.atMicros,
  };
}

function lastOf(
  node: string | undefined,
  moments: readonly Moment[],
): { readonly group: string; readonly term: number } | undefined {
  const found = moments.findLast(
    ({ event }) => event.node === node && "term" in event && "group" in event,
  )?.event;
  return found !== undefined && "term" in found && "group" in found
    ? { group: found.group, term: found.term }
    : undefined;
}

/** The events that matter to a failure, oldest first. */
export function momentsThatMatter(moments: readonly Moment[], focus: Focus): Moment[] {
  const chosen: Moment[] = [];
  const reached = new Map<string, number>();
  for (const moment of moments) {
    const { at, event } = moment;
    if (at > focus.until) break;
    if (
      event.kind === "fault" ? faultMatters(event, focus, chosen.length > 0) : matters(event, focus, reached)
    )
      chosen.push(moment);
  }
  return focus.subject === "votes" ? [...lastLeader(moments, chosen[0]), ...chosen] : chosen;
}

/** The previous leader and the fault that affected it, which explain why there was an election. */
function lastLeader(moments: readonly Moment[], first: Moment | undefined): Moment[] {
  const before = first === undefined ? [] : moments.slice(0, moments.indexOf(first));
  const leads = before.findLast(({ event }) => event.kind === "role" && event.role === "leader");
  if (leads === undefined) return [];
  const fault = before
    .slice(before.indexOf(leads))
    .find(({ event }) => event.kind === "fault" && event.node === leads.event.node);
  return fault === undefined ? [leads] : [leads, fault];
}

type FaultEvent = Extract<TraceEvent, { readonly kind: "fault" }>;
type NodeEvent = Exclude<TraceEvent, FaultEvent>;

/** A crash between two votes is relevant, but one long before them is not. */
function faultMatters({ node, fault }: FaultEvent, { subject, nodes }: Focus, hasStarted: boolean): boolean {
  if (subject === "service") return true;
  return hasStarted && nodes.includes(node) && fault !== "clock-jump";
}

function matters(event: NodeEvent, focus: Focus, reached: Map<string, number>): boolean {
  if (event.kind === "service") return concerns(event, focus.objects);
  // Of the Raft group under a service, only elections and snapshots explain what happens to an object.
  if (focus.objects.length > 0)
    return event.kind === "restored" || (event.kind === "role" && event.role === "leader");
  if (focus.group !== undefined && event.group !== focus.group) return false;
  const { subject, nodes } = focus;
  const involved = nodes.length === 0 || nodes.includes(event.node);
  if (event.kind === "role" && event.role === "leader")
    return subject !== "votes" || focus.term === undefined || event.term === focus.term;
  if (subject === "service") return serviceKinds.has(event.kind) && !adopting(event);
  if (subject === "votes") {
    if (event.kind === "recovered")
      return involved && (focus.term === undefined || event.term === focus.term);
    if (!termKinds.has(event.kind) || !("term" in event)) return false;
    return focus.term === undefined ? involved : event.term === focus.term;
  }
  // A node may violate a log property through its vote.
  if (event.kind === "vote" && subject === "entries") return involved && event.term === focus.term;
  if (subject === "clients" && clientKinds.has(event.kind)) return involved && touches(event, focus, reached);
  return (
    entryKinds.has(event.kind) && touches(event, focus, reached) && (involved || focus.entries !== undefined)
  );
}

function adopting(event: NodeEvent): boolean {
  return event.kind === "standing" && /adopted/.test(event.reason);
}

/**
 * Whether an event concerns the entries in question. Of the events that reach an entry, only each node's
 * first counts.
 */
function touches(event: NodeEvent, { entries }: Focus, reached: Map<string, number>): boolean {
  if (entries === undefined) return true;
  const [from, to] = entries;
  if (event.kind === "recovered") return event.lastIndex >= from;
  if (event.kind === "damage") return event.from <= to && event.to >= from;
  if (event.kind === "append" || event.kind === "apply") {
    const [first, last] = [event.entries[0], event.entries.at(-1)];
    return first !== undefined && last !== undefined && first.index <= to && last.index >= from;
  }
  if (event.kind === "truncate") {
    if (event.from > to) return false;
    for (const key of reached.keys()) if (key.startsWith(`${event.node} `)) reached.delete(key);
    return true;
  }
  // A session's id is the index of the entry that opened it.
  if (event.kind === "session") return event.session >= from && event.session <= to;
  if (!("index" in event)) return false;
  if (event.kind === "duplicate" || event.kind === "read") return event.index >= from && event.index <= to;
  const key = `${event.node} ${event.kind}`;
  const before = reached.get(key) ?? -1;
  reached.set(key, event.index);
  return before < from && event.index >= from;
}
