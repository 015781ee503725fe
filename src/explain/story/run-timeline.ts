import type { Micros } from "../../core/base/units.ts";
import type { FaultEvent, RoleEvent, TraceEvent } from "../../core/io/trace.ts";
import { parseLinks } from "./links.ts";

/** A time interval. `to` is Infinity while it lasts. */
export interface Span {
  readonly from: Micros;
  to: Micros;
}

/** The time for which a node leads one term of a group. */
export interface Leadership extends Span {
  readonly group: string;
  readonly node: string;
  readonly term: number;
}

/**
 * A time in which a node is down, paused, partitioned from the majority, unable to vote, or rejecting
 * appends.
 */
export interface Outage extends Span {
  readonly node: string;
  readonly why: "down" | "frozen" | "apart" | "unfit" | "full" | "read-only";
}

/** Whether such a node cannot receive or cannot send. */
function isUnreachable(why: Outage["why"]): boolean {
  return why === "down" || why === "frozen" || why === "apart";
}

/** The leaders and the outages of a run over time, derived from its elections and faults. */
export class RunTimeline {
  readonly leaderships: Leadership[] = [];
  readonly outages: Outage[] = [];

  listen(at: Micros, event: TraceEvent): void {
    if (event.kind === "role") this.onRole(at, event);
    else if (event.kind === "standing" || event.kind === "recovered") {
      // With several groups, a node counts as unfit if it is in any of them. Which one rarely matters.
      if (event.standing === "member") this.endOf(at, event.node, "unfit");
      else this.begin(at, event.node, "unfit");
    }
    if (event.kind === "fault") this.onFault(at, event);
  }

  /** The last leadership that had begun by then. It may have ended. */
  leadershipAt(group: string, at: Micros): Leadership | undefined {
    return this.leaderships.findLast((leadership) => leadership.group === group && leadership.from <= at);
  }

  /** The nodes that are unreachable at a given time. */
  unreachableAt(at: Micros): ReadonlySet<string> {
    const out = this.outages.filter(({ why, from, to }) => isUnreachable(why) && from <= at && at < to);
    return new Set(out.map(({ node }) => node));
  }

  /** For how much of an interval at least `nodesMin` nodes had such an outage. */
  timeOf({ from, to }: Span, reasons: readonly Outage["why"][], nodesMin: number): Micros {
    const stopped = this.outages.filter(
      (outage) => reasons.includes(outage.why) && outage.from < to && outage.to > from,
    );
    const bounds = stopped.flatMap((outage) => [Math.max(from, outage.from), Math.min(to, outage.to)]);
    const cuts = [...new Set([from, ...bounds, to])].sort((a, b) => a - b);
    let sum = 0;
    for (let i = 1; i < cuts.length; i++) {
      const [begin, end] = [cuts[i - 1] ?? from, cuts[i] ?? to];
      const down = new Set(
        stopped.filter((outage) => outage.from <= begin && outage.to >= end).map(({ node }) => node),
      );
      if (down.size >= nodesMin) sum += end - begin;
    }
    return sum;
  }

  private onRole(at: Micros, { node, group, role, term }: RoleEvent): void {
    // Only a group's newest leader counts. An older one may not have noticed its successor yet.
    const leadership = this.leaderships.findLast((leadership) => leadership.group === group);
    const leaderships = leadership !== undefined && leadership.to > at;
    if (role === "leader") {
      if (leaderships) leadership.to = at;
      this.leaderships.push({ group, node, term, from: at, to: Number.POSITIVE_INFINITY });
    } else if (leaderships && leadership.node === node) leadership.to = at;
  }

  private onFault(at: Micros, { fault, node, detail }: FaultEvent): void {
    if (fault === "crash") {
      this.endOf(at, node, "frozen");
      this.begin(at, node, "down");
      for (const leadership of this.leaderships)
        if (leadership.node === node && leadership.to > at) leadership.to = at;
    } else if (fault === "restart") this.endOf(at, node, "down");
    else if (fault === "pause") this.begin(at, node, "frozen");
    else if (fault === "resume") this.endOf(at, node, "frozen");
    else if (fault === "full-disk") this.begin(at, node, "full");
    else if (fault === "free-disk") this.endOf(at, node, "full");
    else if (fault === "read-only") this.begin(at, node, "read-only");
    else if (fault === "writable") this.endOf(at, node, "read-only");
    else if (fault === "cut") {
      // Each cut blocks one direction. The nodes on its smaller side count as partitioned.
      const [from = [], to = []] = detail.split(">").map((side) => side.split(","));
      for (const isolated of from.length <= to.length ? from : to) this.begin(at, isolated, "apart");
    } else if (fault === "heal") {
      for (const [from, to] of parseLinks(detail))
        for (const endpoint of [from, to]) this.endOf(at, endpoint, "apart");
    } else if (fault === "healed") for (const outage of this.outages) outage.to = Math.min(outage.to, at);
  }

  private begin(at: Micros, node: string, why: Outage["why"]): void {
    const known = this.outages.some((outage) => outage.node === node && outage.why === why && outage.to > at);
    if (!known) this.outages.push({ node, why, from: at, to: Number.POSITIVE_INFINITY });
  }

  private endOf(at: Micros, node: string, why: Outage["why"]): void {
    for (const outage of this.outages)
      if (outage.node === node && outage.why === why) outage.to = Math.min(outage.to, at);
  }
}
