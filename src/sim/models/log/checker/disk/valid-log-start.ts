import type { GroupId } from "../../../../../core/base/brand.ts";
import type { RecoveredEvent, SnapshotEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { EndOfRun, Report } from "../../../../engine/checker.ts";
import { deletedKey } from "../../../../engine/history.ts";
import { PropertyChecker } from "../base.ts";
import type { LogStarts } from "../raft/log-starts.ts";

/**
 * A log's first index advances only past an entry for which some node has a durable snapshot. No client is
 * informed that an entry was deleted while the log still retains it.
 */
export class ValidLogStart extends PropertyChecker {
  readonly name = "valid-log-start";
  readonly kinds: readonly TraceKind[] = ["snapshot", "start", "recovered"];
  private readonly starts: LogStarts;
  private readonly written = new Map<GroupId, Set<number>>();
  /** The index of the snapshot in progress, by node and group. */
  private readonly snapshotInProgress = new Map<string, number>();

  constructor(report: Report, starts: LogStarts) {
    super(report);
    this.starts = starts;
  }

  onEvent(event: TraceEvent): void {
    if (event.kind === "snapshot") this.onSnapshot(event);
    else if (event.kind === "recovered") this.onRecovered(event);
    if (event.kind !== "start" || event.first === 0 || this.of(event.group).has(event.first - 1)) return;
    this.failSafety(
      `the log of ${event.group} begins at ${event.first}, but no snapshot covers the entries before that`,
      `${event.node} applied it. Snapshots end with the entries ${[...this.of(event.group)].slice(-8).join(", ")}.`,
    );
  }

  private onSnapshot({ node, group, change, index }: SnapshotEvent): void {
    const key = `${node}/${group}`;
    if (change === "begun") this.snapshotInProgress.set(key, index);
    else this.snapshotInProgress.delete(key);
    if (change === "written") this.of(group).add(index);
  }

  /** The snapshot may have been renamed just before the node stopped, without being reported. */
  private onRecovered({ node, group }: RecoveredEvent): void {
    const index = this.snapshotInProgress.get(`${node}/${group}`);
    if (index !== undefined) this.of(group).add(index);
  }

  private of(group: GroupId): Set<number> {
    return this.written.getOrInsertComputed(group, () => new Set<number>());
  }

  atEnd({ histories }: EndOfRun): void {
    for (const { group, operations } of histories) {
      for (const operation of operations) {
        if (operation.kind !== "get" || operation.outcome !== "ok" || operation.key !== deletedKey) continue;
        const { index, client, returnedAt } = operation;
        const first = this.starts.firstAt(group, returnedAt);
        if (index < first) continue;
        this.failSafety(
          `a client's read of index ${index} of ${group} failed as deleted, but the log begins at ${first}`,
          `Client ${client} received the error at ${returnedAt} us.`,
        );
      }
    }
  }
}
