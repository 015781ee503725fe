import type { Backlog, BacklogEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { Checker, Report } from "../../../../engine/checker.ts";
import { simulatedLimits } from "../../core-node.ts";
import type { ClusterModel } from "../model/cluster-model.ts";

const limits = simulatedLimits;

/** The bound of each kind of backlog. */
const bounds: { readonly [what in Backlog]: number } = {
  tails: limits.tailsMax,
  reads: limits.pendingReadsMax,
  "in-flight-bytes": limits.inFlightBytesMax,
  "uncommitted-bytes": limits.uncommittedBytesMax,
  "unsynced-bytes": limits.unsyncedBytesMax,
  appends: limits.pendingAppendsMax,
  "append-bytes": limits.pendingAppendBytesMax,
  "connection-requests": limits.connectionRequestsMax,
  "connection-answer-bytes": limits.connectionAnswerBytesMax,
};

/**
 * No backlog on a node exceeds its bound, however slow, absent or demanding its peers and clients are. This
 * covers a leader's uncommitted and unsynced entries, pending reads and tails, data in flight to a follower,
 * and responses that a client has not read.
 */
export class BoundedBacklog implements Checker {
  readonly name = "bounded-backlog";
  readonly kinds: readonly TraceKind[] = ["append", "backlog"];
  private readonly report: Report;
  private readonly model: ClusterModel;

  constructor(report: Report, model: ClusterModel) {
    this.report = report;
    this.model = model;
  }

  onEvent(event: TraceEvent): void {
    if (event.kind === "backlog") return this.onBacklog(event);
    if (event.kind !== "append") return;
    const { role, lastIndex, commitIndex } = this.model.of(event);
    const { uncommittedEntriesMax } = simulatedLimits;
    if (role !== "leader" || lastIndex - commitIndex <= uncommittedEntriesMax) return;
    if (event.entries.every(({ kind }) => kind === "no-op" || kind === "configuration")) return;
    this.report.fail({
      checker: this.name,
      kind: "safety",
      message: `the leader ${event.node} of ${event.group} accepted an entry with ${uncommittedEntriesMax} already uncommitted`,
      explanation: `Its log ends at ${lastIndex}; it has committed up to ${commitIndex}.`,
    });
  }

  private onBacklog({ node, group, what, size, last }: BacklogEvent): void {
    const bound = bounds[what];
    if (size <= bound) return;
    // An entry's size is unknown until it has been read from disk, so an oversized entry is sent alone.
    if (what === "in-flight-bytes" && last > limits.messageBytesMax) return;
    this.report.fail({
      checker: this.name,
      kind: "safety",
      message: `the backlog of ${what} on ${node} for ${group} is ${size}; its bound is ${bound}`,
      explanation: `The last addition was ${last}.`,
    });
  }
}
