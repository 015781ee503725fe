import type { GroupId } from "../../../core/base/brand.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { RunViolation, WorkloadPort } from "../../engine/scenario.ts";
import type { Settled } from "./settled.ts";

/** Shorter than the time after which a client drops an unresponsive connection. */
const answeredWithin: Micros = 2_500 * millisecond;
/** How long to wait for all members to follow one leader. A slower run skips this check. */
export const followWithin: Micros = 3 * second;
/** The check is skipped if frames may take longer than this. */
const checkedLatencyMax: Micros = 10 * millisecond;
/** How long the workload continues after the burst. */
export const busyFor: Micros = 400 * millisecond;

/**
 * After the faults, once every member follows a leader and has caught up, each client sends a burst of calls.
 * Every one must get a prompt response: no other check notices a response that is lost on an open connection.
 */
export class AnsweredCalls {
  private readonly workload: WorkloadPort;
  private readonly groups: readonly GroupId[];
  private readonly settled: Pick<Settled, "members">;
  private readonly isSlowNetwork: boolean;
  private readonly floors = new Map<GroupId, number>();
  /** When the burst began. */
  since: Micros = Number.POSITIVE_INFINITY;

  /**
   * @param settled knows the current members.
   * @param latencyMax on a slow network a burst takes longer, and the check is skipped.
   */
  constructor(
    workload: WorkloadPort,
    groups: readonly GroupId[],
    settled: Pick<Settled, "members">,
    latencyMax: Micros = 0,
  ) {
    this.isSlowNetwork = latencyMax > checkedLatencyMax;
    this.workload = workload;
    this.groups = groups;
    this.settled = settled;
  }

  /** @returns whether the burst begins now. */
  begins(now: Micros): boolean {
    if (this.isSlowNetwork || this.since <= now || !this.groups.every((group) => this.isHealthy(group)))
      return false;
    this.since = now;
    this.workload.burst?.("reads");
    return true;
  }

  /** Frames that a clog delayed before the faults ended may still be in flight to a member. */
  private isHealthy(group: GroupId): boolean {
    const members = this.settled.members(group);
    const leader = members.find(({ role }) => role === "leader");
    if (leader === undefined) return false;
    const floor = this.floors.getOrInsert(group, leader.commitIndex);
    return members.every(
      (member) =>
        (member.state === "member" || member.state === "wiped") &&
        (member === leader || member.leader === leader.node) &&
        member.commitIndex >= floor,
    );
  }

  overdue(now: Micros): Omit<RunViolation, "atMicros"> | undefined {
    // Usually no burst is being timed, so avoid scanning all calls in flight.
    if (now - this.since <= answeredWithin) return undefined;
    const call = this.workload.overdue?.(this.since, answeredWithin);
    if (call === undefined) return undefined;
    return {
      checker: "answered-calls",
      message: `a call got no response within ${answeredWithin / second} s although all members follow a leader`,
      explanation: `${call} at ${now} us.`,
    };
  }
}
