import type { Micros } from "../base/units.ts";
import { millisecond, second } from "../base/units.ts";

/**
 * The lag that a new voter may have. A leader could wait this long for it, which is less than appends may
 * stall.
 */
const lateMin: Micros = 200 * millisecond;
/** Samples are delayed on a busy machine. One older than this is too stale to use. */
const lateMax: Micros = 1 * second;

/**
 * The commit index of a moment ago. Under load, no follower ever has the very last entries. One that keeps up
 * has those from a moment ago, as after the last catch-up round of a new server. Source: dissertation §4.2.1.
 */
export class CommitTimes {
  private noted: readonly { readonly at: Micros; readonly index: number }[] = [];

  note(at: Micros, index: number): void {
    this.noted = [...this.noted.filter((one) => at - one.at <= lateMax), { at, index }];
  }

  /** The commit index of a moment ago; undefined if there is no suitable sample. */
  lately(now: Micros): number | undefined {
    const then = this.noted.filter(({ at }) => now - at >= lateMin && now - at <= lateMax);
    return then[then.length - 1]?.index;
  }
}
