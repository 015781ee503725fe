import type { GroupId } from "../../../../../core/base/brand.ts";
import { bodyOf, type Entry } from "../../../../../core/base/entry.ts";
import type { Micros } from "../../../../../core/base/units.ts";
import type { TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import { type Checker, groupsOf, type Topology } from "../../../../engine/checker.ts";
import { internalKey } from "../../../../engine/history.ts";
import { decodePayload } from "../../workload/payload.ts";

/** What the state machines of one group applied. The first node to apply an index defines it. */
export interface Applied {
  readonly chainCrcs: number[];
  readonly keys: number[];
  /** By index: the first node that applied it. */
  readonly firstNodes: string[];
  /** When the last data entry was first applied. */
  lastDataAt: Micros;
}

/** The reference copy of the applied log. It checks nothing itself; state-machine-safety reads it. */
export class AppliedLog implements Checker {
  readonly name = "applied-log";
  readonly kinds: readonly TraceKind[] = ["apply"];
  private readonly groups = new Map<GroupId, Applied>();

  constructor(topology: Topology) {
    for (const group of groupsOf(topology))
      this.groups.set(group, { chainCrcs: [], keys: [], firstNodes: [], lastDataAt: 0 });
  }

  of(group: GroupId): Applied {
    const applied = this.groups.get(group);
    if (applied === undefined)
      throw new RangeError(`the trace names the group ${group}, which is not in the topology`);
    return applied;
  }

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind !== "apply") return;
    const applied = this.of(event.group);
    const { chainCrcs, keys, firstNodes } = applied;
    for (const entry of event.entries) {
      if (entry.index !== chainCrcs.length) continue;
      chainCrcs.push(entry.chainCrc);
      keys.push(keyOf(entry));
      firstNodes.push(event.node);
      if (entry.kind === "data") applied.lastDataAt = at;
    }
  }
}

function keyOf(entry: Entry): number {
  return entry.kind === "data" ? decodePayload(bodyOf(entry)) : internalKey;
}
