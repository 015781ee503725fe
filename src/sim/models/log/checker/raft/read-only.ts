import { type Micros, second } from "../../../../../core/base/units.ts";
import type { AppendEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { ActiveFaults } from "../../../../engine/active-faults.ts";
import type { Report } from "../../../../engine/checker.ts";
import { ClusterChecker } from "../base.ts";
import type { ClusterModel, Member } from "../model/cluster-model.ts";
import type { Watched, WriteModes } from "../model/write-modes.ts";

/** After this long without a fault between them, a leader knows that a follower's disk is full. */
const heardWithin: Micros = 2 * second;

/**
 * A leader rejects client appends when it must:
 * - A leader that is read-only, or whose own disk is full, appends no client entry.
 * - No leader appends one while it knows that a majority's disks are full.
 */
export class ReadOnlyNodes extends ClusterChecker {
  readonly name = "read-only";
  readonly kinds: readonly TraceKind[] = ["append"];
  private readonly intakes: WriteModes;
  private readonly troubles: ActiveFaults;

  constructor(report: Report, model: ClusterModel, { intakes, troubles }: Watched) {
    super(report, model);
    this.intakes = intakes;
    this.troubles = troubles;
  }

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind === "append") this.onAppend(event, at);
  }

  private onAppend(event: AppendEvent, at: Micros): void {
    const member = this.model.of(event);
    if (member.role !== "leader") return;
    const taken = event.entries.find(
      ({ kind, term }) => kind !== "no-op" && kind !== "configuration" && term === member.term,
    );
    if (taken === undefined) return;
    const intake = this.intakes.of(member)?.intake ?? "open";
    if (intake === "open") return this.checkMajoritySpace(member, taken.index, at);
    this.failSafety(
      `${event.node} leads ${event.group}, is ${intake}, and accepted a client's entry`,
      `Index ${taken.index} of term ${taken.term} is of kind ${taken.kind}.`,
    );
  }

  /** A leader that knows a majority is full accepts nothing, because it could not be committed. */
  private checkMajoritySpace(leader: Member, index: number, at: Micros): void {
    const { voters, majority } = leader.group.lists.votersBy(leader);
    const full = voters.filter((member) => this.knownFullSince(leader, member) <= at - heardWithin);
    if (voters.length - full.length >= majority) return;
    this.failSafety(
      `${leader.node} accepted a client's entry at index ${index} of ${leader.group.group}, although a majority has no space for it`,
      `Full and reachable for at least ${heardWithin / second} s: ${full.map(({ node }) => node).join(", ")}.`,
    );
  }

  private knownFullSince(leader: Member, member: Member): Micros {
    const mode = this.intakes.of(member);
    if (mode?.intake !== "full") return Number.POSITIVE_INFINITY;
    return Math.max(mode.since, leader.roleSince, this.troubles.quietSince(leader.node, member.node));
  }
}
