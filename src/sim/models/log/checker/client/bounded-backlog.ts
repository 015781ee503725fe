import type { Backlog, BacklogEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import { simulatedLimits } from "../../core-node.ts";
import { ClusterChecker } from "../base.ts";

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
export class BoundedBacklog extends ClusterChecker {
  readonly name = "bounded-backlog";
  readonly kinds: readonly TraceKind[] = ["append", "backlog"];

  onEvent(event: TraceEvent): void {
    if (event.kind === "backlog") return this.onBacklog(event);
    if (event.kind !== "append") return;
    const { role, lastIndex, commitIndex } = this.model.of(event);
    const { uncommittedEntriesMax } = simulatedLimits;
    if (role !== "leader" || lastIndex - commitIndex <= uncommittedEntriesMax) return;
    if (event.entries.every(({ kind }) => kind === "no-op" || kind === "configuration")) return;
    this.failSafety(
      `the leader ${event.node} of ${event.group} accepted an entry with ${uncommittedEntriesMax} already uncommitted`,
      `Its log ends at ${lastIndex}; it has committed up to ${commitIndex}.`,
    );
  }

  private onBacklog({ node, group, what, size, last }: BacklogEvent): void {
    const bound = bounds[what];
    if (size <= bound) return;
    // An entry's size is unknown until it has been read from disk, so an oversized entry is sent alone.
    if (what === "in-flight-bytes" && last > limits.messageBytesMax) return;
    this.failSafety(
      `the backlog of ${what} on ${node} for ${group} is ${size}; its bound is ${bound}`,
      `The last addition was ${last}.`,
    );
  }
}
