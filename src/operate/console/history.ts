import type { Role } from "../../prod/platform/process/roles.ts";
import type { Traffic } from "../../prod/runtime/status/report.ts";
import { leaderOf } from "../inspect/diagnose/condition.ts";
import type { Overview } from "../inspect/diagnose/overview.ts";
import { called, capital, groupTitle } from "../inspect/diagnose/wording.ts";
import { type Server, type Snapshot, serversOf } from "../inspect/snapshot.ts";
import type { Chart, Live } from "../page/api.ts";

const spanMs = 300_000;
/** Shorter intervals make the rates jump. */
const sampleMsMin = 900;
const changesMax = 12;

const charts: readonly (readonly [title: string, role: Role, unit: Chart["unit"]])[] = [
  ["Log entries", "log", "/s"],
  ["Log commit latency", "log", "ms"],
  ["Metadata requests", "metadata", "/s"],
  ["Metadata latency", "metadata", "ms"],
  ["Stream records", "write-proxy", "/s"],
  ["Bookie sync latency", "bookie", "ms"],
  ["Broker messages", "broker", "/s"],
  ["Broker sync latency", "broker", "ms"],
];

/** The traffic between two snapshots of the servers with a role; undefined if none has reported in both. */
export function trafficBetween(before: Snapshot, after: Snapshot, role: Role): Traffic | undefined {
  // A restarted server is another instance, and counts from 0 again.
  const earlier = new Map(serversOf(before).map(({ report }) => [report?.instance, report?.traffic]));
  // Every member of a log counts the same entries, and one that catches up counts old ones.
  const counted: readonly Server[] =
    role === "log"
      ? after.groups.flatMap((group) => (group.role === role && leaderOf(group)) || [])
      : serversOf(after).filter((server) => server.role === role);
  const steps = counted.flatMap(({ report }) => {
    const [from, to] = [earlier.get(report?.instance), report?.traffic];
    return from === undefined || to === undefined ? [] : [{ from, to }];
  });
  const sum = (field: keyof Traffic): number =>
    steps.reduce((total, { from, to }) => total + Math.max(0, to[field] - from[field]), 0);
  return steps.length === 0
    ? undefined
    : { operations: sum("operations"), timed: sum("timed"), seconds: sum("seconds") };
}

/** The last minutes of a cluster: its throughput and latency, and what has changed. */
export class History {
  private samples: { readonly at: number; readonly values: readonly (number | null)[] }[] = [];
  private sampled: { readonly elapsedMs: number; readonly snapshot: Snapshot } | undefined;
  private changes: Live["changes"] = [];
  private readonly roles = new Set<Role>();
  /** Sentences by their subject. */
  private states = new Map<string, string>();

  /** @param at in milliseconds since the Unix epoch. @param elapsedMs by a monotonic clock. */
  add(snapshot: Snapshot, overview: Overview, at: number, elapsedMs: number): void {
    for (const { role } of overview.services) this.roles.add(role);
    this.noteChanges(snapshot, at);
    const { sampled } = this;
    if (sampled !== undefined && elapsedMs - sampled.elapsedMs < sampleMsMin) return;
    this.sampled = { elapsedMs, snapshot };
    if (sampled === undefined) return;
    const values = charts.map(([, role, unit]) => {
      const traffic = trafficBetween(sampled.snapshot, snapshot, role);
      if (traffic === undefined || (unit === "ms" && traffic.timed === 0)) return null;
      const perMs =
        unit === "ms"
          ? traffic.seconds / traffic.timed
          : traffic.operations / (elapsedMs - sampled.elapsedMs);
      return Number((1_000 * perMs).toPrecision(3));
    });
    this.samples = [
      ...this.samples.filter((earlier) => earlier.at > at - spanMs && earlier.at < at),
      { at, values },
    ];
  }

  /** An election is over in a moment, so the overview alone would not show that it happened. */
  private noteChanges(snapshot: Snapshot, at: number): void {
    const states = new Map<string, string>();
    for (const server of serversOf(snapshot)) {
      const { report, failure, role, addresses } = server;
      const state = report !== undefined ? "is up" : failure?.kind === "down" ? "is down" : "gives no report";
      states.set(`${role} ${addresses.at(-1)}`, `${called(server)} ${state}.`);
    }
    for (const group of snapshot.groups) {
      const leader = leaderOf(group);
      const state = leader === undefined ? "has no leader" : `is led by ${leader.node}`;
      states.set(
        `group ${group.role} ${group.servers[0]?.addresses.at(-1)}`,
        `${groupTitle(group)} ${state}.`,
      );
    }
    const changed = [...states].filter(([subject, text]) => (this.states.get(subject) ?? text) !== text);
    const added = changed.map(([, text]) => ({ at, text: capital(text) })).reverse();
    this.changes = [...added, ...this.changes].slice(0, changesMax);
    this.states = states;
  }

  get view(): Pick<Live, "changes" | "times" | "charts"> {
    const { samples, changes } = this;
    return {
      changes,
      times: samples.map(({ at }) => at),
      charts: charts.flatMap(([title, role, unit], index) =>
        this.roles.has(role)
          ? [{ title, unit, values: samples.map(({ values }) => values[index] ?? null) }]
          : [],
      ),
    };
  }
}
