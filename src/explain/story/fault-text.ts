import type { FaultEvent } from "../../core/io/trace.ts";
import { linksText, listed, parseLinks } from "./links.ts";
import { isSmall, smallFaultText } from "./small-faults.ts";

/** A verb phrase, in the singular and the plural. */
type VerbPhrase = readonly [one: string, many: string];

const crashes: { readonly [how: string]: VerbPhrase } = {
  kill: ["crashes", "crash"],
  power: ["loses power", "lose power"],
  "stopped in good order": ["shuts down gracefully", "shut down gracefully"],
  "an operator starts it anew": ["is restarted by an operator", "are restarted by an operator"],
  "its start failed": ["fails to start", "fail to start"],
};

/** Faults that affect a node. All nodes in one sentence have the same detail. */
const nodeFaults: { readonly [fault: string]: (detail: string) => VerbPhrase } = {
  crash: (how) => crashes[how] ?? [`crashes (${how})`, `crash (${how})`],
  restart: () => ["restarts", "restart"],
  "failed-first-start": (why) => [`cannot start: ${why}`, `cannot start: ${why}`],
  "failed-start": (why) => [`cannot start: ${why}`, `cannot start: ${why}`],
  pause: () => ["is paused", "are paused"],
  resume: () => ["resumes", "resume"],
  hold: (step) => [`has one step held: ${step}`, `have one step held: ${step}`],
  release: (step) => [`has its step released: ${step}`, `have their steps released: ${step}`],
  "slow-disk": (factor) =>
    factor === "1"
      ? ["has normal disk speed again", "have normal disk speed again"]
      : [`has a disk that is ${factor} times slower`, `have disks that are ${factor} times slower`],
  "hung-disk": (until) => {
    const end = `until ${(Number(until.replace("until ", "")) / 1e6).toFixed(1)} s`;
    return [`has a disk that hangs ${end}`, `have disks that hang ${end}`];
  },
  "full-disk": () => ["has a full disk", "have full disks"],
  "free-disk": () => ["has disk space again", "have disk space again"],
  "read-outage": () => ["cannot read its disk", "cannot read their disks"],
  readable: () => ["can read its disk again", "can read their disks again"],
  "io-failed": (what) => [`has a disk error: ${what}`, `have disk errors: ${what}`],
  damage: (what) => [`has disk corruption: ${what}`, `have disk corruption: ${what}`],
  "corrupt-snapshot": (what) => [`has corrupt snapshots: ${what}`, `have corrupt snapshots: ${what}`],
  "data-loss": (what) => [`has disk corruption: ${what}`, `have disk corruption: ${what}`],
  wipe: () => ["loses its whole directory", "lose their whole directories"],
  "second-process": (how) => {
    const shared = `an id with a second process (${how})`;
    return [`shares ${shared}`, `share ${shared}`];
  },
  "one-process": (who) => [`is one process again: ${who}`, `are one process again: ${who}`],
  "address-reused": (taker) => [`loses its address to ${taker}`, `lose their addresses to ${taker}`],
  "address-restored": () => ["is reachable at its address again", "are reachable at their addresses again"],
  "clock-jump": (by) => {
    const jump = `${(Number(by) / 1e6).toFixed(3)} s`;
    return [`has a wall clock that jumps by ${jump}`, `have wall clocks that jump by ${jump}`];
  },
  "read-only": () => ["is made read-only", "are made read-only"],
  writable: () => ["accepts appends again", "accept appends again"],
  "left-alone": () => ["has failed and is not restarted", "have failed and are not restarted"],
};

const delayed: { readonly [fault: string]: string } = {
  clog: "links",
  "clog-bulk": "entries",
  "clog-control": "votes, heartbeats and responses",
};

/**
 * Whether a fault is worth reporting. Faults of single frames and disk operations are not: there are
 * thousands.
 */
export function isReported({ fault }: FaultEvent): boolean {
  return fault in nodeFaults || fault in delayed || others.has(fault);
}
const others: ReadonlySet<string> = new Set([
  ...["cut", "heal", "crowd", "lull", "missing", "healed"],
  ...["request-lost", "request-delayed"],
]);

/** The end of the faults consists of many changes, which are reported in one sentence. */
export function sumsUp({ fault }: FaultEvent): boolean {
  return fault === "missing" || fault === "healed";
}

/** Identical faults at the same instant share one sentence. */
export function sameFault(a: FaultEvent, b: FaultEvent): boolean {
  if (a.fault !== b.fault || isSmall(a)) return a === b;
  if (a.fault in nodeFaults) return a.fault === "full-disk" || a.detail === b.detail;
  if (a.fault in delayed) return untilOf(a) === untilOf(b);
  return true;
}

/** One sentence for identical faults at the same instant. @param sum the event that summarizes the others. */
export function faultText(equal: readonly FaultEvent[], sum?: FaultEvent): string {
  const first = sum ?? equal[0];
  if (first === undefined) return "";
  if (isSmall(first)) return smallFaultText(first);
  const { fault, detail } = first;
  const phrase = nodeFaults[fault]?.(detail);
  if (phrase !== undefined) {
    const nodes = [...new Set(equal.map(({ node }) => node))].sort();
    return `${listed(nodes)} ${nodes.length === 1 ? phrase[0] : phrase[1]}`;
  }
  if (fault in delayed) {
    const { text } = linksText(equal.flatMap((event) => parseLinks(event.detail.split(" ")[0] ?? "")));
    return `${delayed[fault]} ${text} are delayed until ${(Number(untilOf(first)) / 1e6).toFixed(1)} s`;
  }
  return otherText(fault, sum === undefined ? equal : [sum]);
}

function untilOf({ detail }: FaultEvent): string {
  return /until (\d+)$/.exec(detail)?.[1] ?? "0";
}

function otherText(fault: string, equal: readonly FaultEvent[]): string {
  const details = equal.map(({ detail }) => detail);
  if (fault === "cut" || fault === "heal") {
    const { text, sides } = linksText(details.flatMap(parseLinks));
    if (fault === "heal") return `the partition heals ${text}`;
    if (sides === undefined) return `traffic is blocked ${text}`;
    return `${listed(sides[0])} ${sides[0].length === 1 ? "is" : "are"} partitioned from ${listed(sides[1])}`;
  }
  if (fault.startsWith("request-")) {
    const [from, to] = details[0]?.split(/[> ]/) ?? [];
    const until = (Number(untilOf(equal[0] as FaultEvent)) / 1e6).toFixed(1);
    return `a request from ${from} to ${to} is ${fault === "request-lost" ? "lost" : `delayed until ${until} s`}`;
  }
  if (fault === "crowd") return `many new clients connect to ${listed(details)}`;
  if (fault === "lull")
    return `all clients are idle ${details[0]?.replace(/\d+$/, (at) => `${(Number(at) / 1e6).toFixed(1)} s`)}`;
  if (fault === "missing") return `${missingText(details[0] ?? "")}; all other faults end`;
  return "all faults end; every node is up and must catch up";
}

const conditions: { readonly [condition: string]: string } = {
  down: "is down",
  paused: "is paused",
  apart: "is partitioned",
  mute: "cannot send to its peers",
  deaf: "cannot receive from its peers",
  full: "has a full disk",
  "read-only": "is read-only",
};

/** `n2 full, n3 down`. */
function missingText(detail: string): string {
  const clauses = detail.split(", ").map((part) => {
    const [node = "", condition = ""] = part.split(" ");
    return `${node} ${conditions[condition] ?? condition}`;
  });
  return listed(clauses);
}
