import type { Backlog, BacklogEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { NodeLimits } from "../../../../../core/node/config.ts";
import type { Report, Topology } from "../../../../engine/checker.ts";
import { simulatedLimits } from "../../core-node.ts";
import { ClusterChecker } from "../base.ts";
import type { ClusterModel } from "../model/cluster-model.ts";

/** The bound of each kind of backlog. */
const boundNames: { readonly [what in Backlog]: Exclude<keyof NodeLimits, "snapshotReadBytes"> } = {
  tails: "tailsMax",
  reads: "pendingReadsMax",
  "in-flight-bytes": "inFlightBytesMax",
  "uncommitted-bytes": "uncommittedBytesMax",
  "unsynced-bytes": "unsyncedBytesMax",
  appends: "pendingAppendsMax",
  "append-bytes": "pendingAppendBytesMax",
  "connection-requests": "connectionRequestsMax",
  "connection-answer-bytes": "connectionAnswerBytesMax",
};

/**
 * No backlog on a node exceeds its bound, however slow, absent or demanding its peers and clients are. This
 * covers a leader's uncommitted and unsynced entries, pending reads and tails, data in flight to a follower,
 * and responses that a client has not read.
 */
export class BoundedBacklog extends ClusterChecker {
  readonly name = "bounded-backlog";
  readonly kinds: readonly TraceKind[] = ["append", "backlog"];
  private readonly limits: Topology["limits"];

  constructor(report: Report, model: ClusterModel, topology?: Topology) {
    super(report, model);
    this.limits = topology?.limits;
  }

  onEvent(event: TraceEvent): void {
    if (event.kind === "backlog") return this.onBacklog(event);
    if (event.kind !== "append") return;
    const { role, lastIndex, commitIndex } = this.model.of(event);
    const { uncommittedEntriesMax } = this.limits?.get(event.group) ?? simulatedLimits;
    if (role !== "leader" || lastIndex - commitIndex <= uncommittedEntriesMax) return;
    if (event.entries.every(({ kind }) => kind === "no-op" || kind === "configuration")) return;
    this.failSafety(
      `the leader ${event.node} of ${event.group} accepted an entry with ${uncommittedEntriesMax} already uncommitted`,
      `Its log ends at ${lastIndex}; it has committed up to ${commitIndex}.`,
    );
  }

  private onBacklog({ node, group, what, size, last }: BacklogEvent): void {
    const limits = this.limits?.get(group) ?? simulatedLimits;
    const bound = limits[boundNames[what]];
    if (size <= bound) return;
    // An entry's size is unknown until it has been read from disk, so an oversized entry is sent alone.
    if (what === "in-flight-bytes" && last > limits.messageBytesMax) return;
    this.failSafety(
      `the backlog of ${what} on ${node} for ${group} is ${size}; its bound is ${bound}`,
      `The last addition was ${last}.`,
    );
  }
}
