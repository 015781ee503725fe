import { type Micros, millisecond } from "../base/units.ts";

/** The longest that a follower's readers wait for a commit index that was delayed. */
export const commitNoticeDelayMax: Micros = 5 * millisecond;
/** The number of immediate notices at the start of a term, and the most that follow a useless delay. */
const immediateAtStart = 16;
const immediateMax = 512;

/**
 * Decides when a leader notifies one follower of a new commit index. A message for that alone, with its
 * response, doubles the messages of an append, and is wasted if the next AppendEntries follows at once. So
 * the notice is delayed as long as that keeps happening. If it does not, the log is idle or a client is
 * waiting at the follower, and each such delay doubles the number of notices that are then sent immediately.
 */
export class CommitNotice {
  /** When the delayed notice must be sent; Infinity if there is none. */
  deadline: Micros = Number.POSITIVE_INFINITY;
  private immediate = immediateAtStart;
  private penalty = immediateAtStart;

  /** The commit index advanced. @returns false if the notice must be sent now. */
  delay(now: Micros): boolean {
    if (this.immediate > 0) {
      this.immediate -= 1;
      return false;
    }
    this.deadline = Math.min(this.deadline, now + commitNoticeDelayMax);
    return true;
  }

  carriedByAppend(): void {
    // Halving rather than resetting keeps the delays rare if only some of them are useful.
    if (this.deadline !== Number.POSITIVE_INFINITY) this.penalty = Math.max(1, this.penalty >> 1);
    this.sent();
  }

  sent(): void {
    this.deadline = Number.POSITIVE_INFINITY;
  }

  /** @returns whether a delayed notice is due. */
  expire(now: Micros): boolean {
    if (now < this.deadline) return false;
    this.penalty = Math.min(immediateMax, 2 * this.penalty);
    this.immediate = this.penalty;
    return true;
  }
}
