import type { GroupId, NodeId } from "../../../core/base/brand.ts";
import { type Micros, second } from "../../../core/base/units.ts";
import type { FaultBudget } from "../../engine/fault-budget.ts";
import type { Phase } from "../../engine/running-service.ts";
import type { WorkloadPort } from "../../engine/scenario.ts";
import type { Simulation } from "../../engine/simulation.ts";
import { AnsweredCalls, busyFor, followWithin } from "./answered-calls.ts";
import type { Checkers } from "./checker/all.ts";
import { progressWithin } from "./checker/liveness/liveness.ts";
import { majorityWithin } from "./checker/liveness/majority-makes-progress.ts";
import { tailsWithin } from "./checker/liveness/tails-catch-up.ts";
import type { Cluster } from "./cluster.ts";
import { failLastReads } from "./last-errors.ts";
import type { Settled } from "./settled.ts";
import { UnhealedMinority } from "./unhealed-minority.ts";

/** The time limit for the final read. */
const finishWithin: Micros = 10 * second;
/** Paused clients stay paused until all members have converged, which must happen without a new append. */
const quietWithin: Micros = 8 * second;

interface Parts {
  readonly cluster: Cluster;
  readonly budget: FaultBudget;
  readonly checkers: Checkers;
  readonly workload: WorkloadPort;
  readonly settled: Settled;
}

/** What the log must do after the faults, and how soon. A run with the budget `unrestricted` requires none of it. */
export class Recovery {
  /** Whether the clients were paused before the faults ended. */
  isQuiet = false;
  /** Whether the final read has failed or timed out. */
  isStalled = false;
  private readonly run: Simulation;
  private readonly parts: Parts;
  private readonly minority: UnhealedMinority;
  private readonly answeredCalls: AnsweredCalls;
  /** The nodes that are not healed yet. Empty except while the majority is checked. */
  private unhealed: readonly NodeId[] = [];
  private isReadBack = false;

  constructor(run: Simulation, parts: Parts) {
    const { cluster, budget, workload, settled } = parts;
    this.run = run;
    this.parts = parts;
    this.minority = new UnhealedMinority(run.world, cluster, budget);
    this.answeredCalls = new AnsweredCalls(
      workload,
      cluster.groups,
      settled,
      run.settings["network.latencyMax"],
    );
  }

  poll(): void {
    const unanswered = this.answeredCalls.overdue(this.run.now);
    if (unanswered !== undefined) return this.run.report.fail({ kind: "liveness", ...unanswered });
    // A membership change can complete after the faults have ended.
    this.avoid(this.unhealed);
  }

  *recover(): Phase {
    const { run } = this;
    const { cluster, budget, checkers } = this.parts;
    failLastReads(run.world, cluster);
    // If clients are paused, skip the majority phase: that run tests convergence without new appends.
    if (!this.isQuiet && this.minority.begin()) yield* this.awaitMajority();
    // By then, every connection or dial that stalled during the faults has timed out.
    const timeoutsExpiredAt = run.now + run.world.settings["network.timeout"];
    this.avoid([]);
    checkers.liveness.healed(run.now);
    run.world.trace.fault("", "healed", "");
    if (!budget.recoverable) return yield run.now + progressWithin;
    if (this.isQuiet) yield* this.awaitConvergence();
    yield* this.awaitProgress();
    yield* this.awaitBurst(timeoutsExpiredAt);
  }

  /** Starts the final read. */
  finish(): void {
    this.parts.workload.stop();
    this.parts.workload.finish((error) => {
      if (error === undefined) this.isReadBack = true;
      else this.stalled(`the final read failed: ${error.message}`);
    });
  }

  /** Waits for the final read, and then for the tailing clients to catch up with it. */
  *readBack(): Phase {
    const { budget, checkers, workload } = this.parts;
    if (!(yield* this.until(finishWithin, () => this.isReadBack || this.isStalled)))
      this.stalled(`the final reads did not complete: ${workload.waitingFor()}`);
    const hasCaughtUp = (): boolean => !checkers.tails.isBehind(workload.histories);
    if (!budget.recoverable || this.isStalled || hasCaughtUp()) return;
    if (!(yield* this.until(tailsWithin, hasCaughtUp)))
      checkers.tails.overdue(this.run.now, workload.histories);
  }

  private *awaitMajority(): Phase {
    const { run, minority } = this;
    const { workload } = this.parts;
    const { majority } = this.parts.checkers;
    workload.patient?.(true);
    this.unhealed = minority.missing;
    this.avoid(this.unhealed);
    majority.begins(run.now, minority);
    const deadline = run.now + majorityWithin;
    let isPastHalfway = false;
    do {
      yield deadline;
      // A light load may make no append before the deadline.
      if (!isPastHalfway && run.now >= deadline - majorityWithin / 2) {
        isPastHalfway = true;
        if (majority.lacksAppendCall(workload.histories)) workload.appendNow?.();
      }
    } while (run.now < deadline && !majority.isOver(run.now, workload.histories));
    if (run.now >= deadline) majority.overdue(run.now, workload.histories);
    // The report shows the nodes as they were at the violation.
    if (run.over) yield deadline;
    minority.end();
    this.unhealed = [];
    workload.patient?.(false);
  }

  /** The effects of lost messages must be repaired even though nothing new is appended. */
  private *awaitConvergence(): Phase {
    const { run } = this;
    const { checkers, workload, settled } = this.parts;
    const applied = new Map(
      settled.groups.map((group) => [group, checkers.applied.of(group).chainCrcs.length - 1]),
    );
    // A service may never rest, such as a broker that takes longer than the retention time to copy its backlog.
    const keepsUpWithService = (group: GroupId): boolean =>
      run.now - checkers.applied.of(group).lastDataAt < second &&
      settled.members(group).every(({ appliedIndex }) => appliedIndex > (applied.get(group) as number));
    for (let deadline = run.now + quietWithin; !settled.isSettled(); yield deadline) {
      if (run.now < deadline) continue;
      if (settled.anyMemberUnavailable()) break;
      // Appends that the clients queued before their pause can keep a slow group busy past the deadline.
      const lastAppends = workload.histories.map(({ group }) => checkers.applied.of(group).lastDataAt);
      deadline = Math.max(0, ...lastAppends) + quietWithin;
      if (run.now < deadline) continue;
      if (settled.groups.every(keepsUpWithService)) break;
      this.stalled("the members did not converge while no entries were appended");
      return yield deadline;
    }
    workload.pause?.(false);
    checkers.liveness.healed(run.now);
  }

  private *awaitProgress(): Phase {
    const { run } = this;
    const { checkers, workload } = this.parts;
    const hasProgressed = (): boolean => checkers.liveness.progressed(workload.histories);
    if (yield* this.until(progressWithin / 2, hasProgressed)) return;
    // A light load may make no append before the deadline.
    workload.appendNow?.();
    if (yield* this.until(progressWithin / 2, hasProgressed)) return;
    checkers.liveness.overdue(run.now, workload.histories);
    if (!run.over) this.stalled(workload.waitingFor());
  }

  /** See `AnsweredCalls`. A run whose members do not follow a leader in time skips the burst. */
  private *awaitBurst(notBefore: Micros): Phase {
    const { run } = this;
    const begins = (): boolean => run.now >= notBefore && this.answeredCalls.begins(run.now);
    if (yield* this.until(Math.max(0, notBefore - run.now) + followWithin, begins))
      yield* this.until(busyFor, () => false);
  }

  /** @returns whether the condition held at a poll within the time. */
  private *until(within: Micros, holds: () => boolean): Generator<Micros, boolean, void> {
    const deadline = this.run.now + within;
    do {
      yield deadline;
      if (holds()) return true;
    } while (this.run.now < deadline);
    return false;
  }

  private avoid(nodes: readonly NodeId[]): void {
    this.parts.workload.avoid?.([...this.parts.settled.outsiders, ...nodes]);
  }

  private stalled(explanation: string): void {
    this.isStalled = true;
    if (!this.parts.budget.recoverable) return;
    const message = `no progress within ${progressWithin / second} s of healing`;
    this.run.report.fail({ checker: "liveness", kind: "liveness", message, explanation });
  }
}
