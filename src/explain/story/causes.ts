import { failuresTolerated } from "../../core/base/quorum.ts";
import { type Micros, millisecond } from "../../core/base/units.ts";
import type { FaultEvent, TraceEvent } from "../../core/io/trace.ts";
import { together, took } from "./lines.ts";
import { parseLinks } from "./links.ts";
import type { Leadership, RunTimeline } from "./run-timeline.ts";
import type { Moment } from "./sentences.ts";
import { lengthOf, type Stall } from "./stalls.ts";

/** A fault that occurs just before appends resume did not stall them. */
const tooLateWithin: Micros = 20 * millisecond;

/** A fault may occur this long before clients notice it. */
const noticedWithin: Micros = 50 * millisecond;

interface Step {
  readonly who: string;
  readonly does: string;
  /** If several things happen to a leader, the most severe one is reported. */
  readonly weight: number;
}

/** The most clauses that are easy to read in one sentence. */
const clausesMax = 5;

/**
 * Explains why a group's appends stalled: `n3 crashes; n1 leads and is partitioned; n2 leads`. Empty if no
 * event explains it.
 */
export function causesOf(
  stall: Stall,
  moments: readonly Moment[],
  { course, nodes }: { readonly course: RunTimeline; readonly nodes: number },
): string {
  const last = course.leadershipAt(stall.group, stall.from - noticedWithin);
  // If there was no leader, the stall began with whatever happened to the last one.
  const before = Math.min(stall.from - noticedWithin, last?.to ?? 0);
  let leader = last?.node;
  const held = last === undefined || last.to <= stall.from ? undefined : stillInForce(moments, last, before);
  const clauses: Clause[] = held === undefined ? [] : [{ who: held.who, leads: false, ends: held }];
  for (const { at, event } of moments) {
    if (at < before || at > stall.to) continue;
    if (event.kind === "role" && event.role === "leader") {
      if (event.group !== stall.group) continue;
      leader = event.node;
      clauses.push({ who: leader, leads: true, ends: undefined });
      continue;
    }
    const step = stepOf(event, { group: stall.group, leader });
    if (step === undefined || at > stall.to - tooLateWithin) continue;
    const clause = clauses.at(-1);
    if (clause?.who !== step.who) clauses.push({ who: step.who, leads: false, ends: step });
    else if (step.weight > (clause.ends?.weight ?? 0)) clause.ends = step;
  }
  const texts = clauses.map(clauseText);
  if (texts.length > clausesMax)
    texts.splice(3, texts.length - 4, `${texts.length - 4} more similar changes`);
  texts.push(...shortagesOf(stall, course, nodes));
  if (texts.length === 0 && leader !== undefined) return `${leader} leads throughout`;
  return texts.join("; ");
}

/**
 * Conditions that block appends if too many nodes have them. From each inner list, the first that applies is
 * reported.
 */
const shortages = [
  [
    { reasons: ["down", "frozen"], text: "too few nodes are up", tolerated: failuresTolerated },
    {
      reasons: ["down", "frozen", "unfit"],
      text: "too few nodes have an intact log",
      tolerated: failuresTolerated,
    },
  ],
  [{ reasons: ["full"], text: "too few disks have space", tolerated: failuresTolerated }],
  // One writable node is enough: it leads, and the others follow.
  [{ reasons: ["read-only"], text: "all nodes are read-only", tolerated: (nodes: number) => nodes - 1 }],
] as const;

function shortagesOf(stall: Stall, course: RunTimeline, nodes: number): string[] {
  // A service scenario has no group size, so the number of tolerated failures is unknown.
  if (nodes === 0) return [];
  return shortages.flatMap((line) => {
    for (const { reasons, text, tolerated } of line) {
      const lasted = course.timeOf(stall, reasons, tolerated(nodes) + 1);
      if (lasted * 10 > lengthOf(stall)) return [`${text} for ${together(took(lasted))}`];
    }
    return [];
  });
}

/** An earlier fault or leadership transfer that still affects the leader. */
function stillInForce(moments: readonly Moment[], reign: Leadership, until: Micros): Step | undefined {
  const steps = new Map<string, Step>();
  for (const { at, event } of moments) {
    if (at < reign.from || at >= until || event.kind === "role") continue;
    const over = endedBy(event);
    if (over !== undefined) {
      if (event.node === reign.node || event.node === "") steps.delete(over);
      continue;
    }
    const step = stepOf(event, { group: reign.group, leader: reign.node });
    if (step !== undefined && lastsUntil(event) > until) steps.set(nameOf(event), step);
  }
  return [...steps.values()].sort((a, b) => b.weight - a.weight)[0];
}

function nameOf(event: TraceEvent): string {
  return event.kind === "fault" ? event.fault : event.kind;
}

const ends: { readonly [fault: string]: string } = {
  resume: "pause",
  "free-disk": "full-disk",
  writable: "read-only",
  readable: "read-outage",
  heal: "cut",
};

/** The fault or transfer that an event ends. */
function endedBy(event: TraceEvent): string | undefined {
  if (event.kind === "transfer") return event.change === "begun" ? undefined : "transfer";
  if (event.kind !== "fault") return undefined;
  return event.fault === "slow-disk" && event.detail === "1" ? "slow-disk" : ends[event.fault];
}

/** When a fault expires: a clog has its end time in its detail, and an I/O error is instantaneous. */
function lastsUntil(event: TraceEvent): Micros {
  if (event.kind !== "fault") return Number.POSITIVE_INFINITY;
  if (event.fault === "io-failed") return 0;
  return Number(/ until (\d+)$/.exec(event.detail)?.[1] ?? Number.POSITIVE_INFINITY);
}

interface Clause {
  readonly who: string;
  readonly leads: boolean;
  ends: Step | undefined;
}

function clauseText({ who, leads, ends }: Clause): string {
  return `${who} ${[...(leads ? ["leads"] : []), ...(ends === undefined ? [] : [ends.does])].join(" and ")}`;
}

function stepOf(
  event: TraceEvent,
  { group, leader }: { readonly group: string; readonly leader: string | undefined },
): Step | undefined {
  if (event.kind === "fault") return faultStep(event, leader);
  if (!("group" in event) || event.group !== group) return undefined;
  if (event.kind === "role" && event.reason === "check-quorum" && event.node === leader)
    return { who: event.node, does: "loses its quorum", weight: 1 };
  if (event.kind === "transfer" && event.change === "begun")
    return { who: event.node, does: `transfers leadership to ${event.to}`, weight: 5 };
  return undefined;
}

/** Describes a fault on the leader. Faults on other nodes do not stall appends. */
function faultStep({ fault, node, detail }: FaultEvent, leader: string | undefined): Step | undefined {
  if (leader === undefined) return undefined;
  if (fault === "cut") {
    const [from = "", to = ""] = detail.split(">");
    const [a, b] = [from.split(","), to.split(",")];
    const few = a.length <= b.length ? a : b;
    return few.includes(leader) ? { who: leader, does: "is partitioned", weight: 7 } : undefined;
  }
  if (fault === "clog" || fault === "clog-bulk") {
    const held = parseLinks(detail.split(" ")[0] ?? "").some(([from]) => from === leader);
    return held ? { who: leader, does: "has its entries delayed", weight: 2 } : undefined;
  }
  if (node !== leader) return undefined;
  const does = leaderFaults[fault]?.(detail);
  return does === undefined ? undefined : { who: leader, does: does[0], weight: does[1] };
}

const leaderFaults: { readonly [fault: string]: (detail: string) => readonly [string, number] | undefined } =
  {
    crash: (how) => [how === "power" ? "loses power" : how === "kill" ? "crashes" : "is stopped", 8],
    pause: () => ["is paused", 6],
    "full-disk": () => ["has a full disk", 4],
    "read-outage": () => ["cannot read its disk", 4],
    "read-only": () => ["is made read-only", 4],
    "io-failed": () => ["has a disk error", 4],
    "slow-disk": (factor) => (factor === "1" ? undefined : ["has a slow disk", 3]),
  };
