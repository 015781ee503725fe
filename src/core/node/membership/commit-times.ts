import { type Micros, millisecond, second } from "../../base/units.ts";

/**
 * The lag that a new voter may have. A leader could wait this long for it, which is less than appends may
 * stall.
 */
const sampleAgeMin: Micros = 200 * millisecond;
/** Samples are delayed on a busy machine. One older than this is too stale to use. */
const sampleAgeMax: Micros = 1 * second;

/**
 * The commit index of a moment ago. Under load, no follower ever has the very last entries. One that keeps up
 * has those from a moment ago, as after the last catch-up round of a new server. Source: dissertation §4.2.1.
 */
export class CommitTimes {
  private samples: readonly { readonly at: Micros; readonly index: number }[] = [];

  record(at: Micros, index: number): void {
    this.samples = [...this.samples.filter((one) => at - one.at <= sampleAgeMax), { at, index }];
  }

  /** The commit index of a moment ago; undefined if there is no suitable sample. */
  recentCommitIndex(now: Micros): number | undefined {
    const eligible = this.samples.filter(({ at }) => now - at >= sampleAgeMin && now - at <= sampleAgeMax);
    return eligible[eligible.length - 1]?.index;
  }
}
