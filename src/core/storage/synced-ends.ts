import type { SyncMarker } from "./format/meta.ts";

/** How many batch ends are kept. The oldest are dropped first. */
const endsMax = 1_024;

/**
 * The log end after each synced batch that is not yet known to be committed. A commit index alone does not
 * show that the log on disk is the one that was committed; the end, with its chained checksum, does.
 */
export class SyncedEnds {
  private readonly onCommittedEnd: (end: SyncMarker) => void;
  /** In order. */
  private ends: SyncMarker[] = [];
  private commitIndex = -1;

  /** @param onCommittedEnd receives the latest end that is both synced and committed. */
  constructor(onCommittedEnd: (end: SyncMarker) => void) {
    this.onCommittedEnd = onCommittedEnd;
  }

  synced(end: SyncMarker): void {
    this.ends.push(end);
    if (this.ends.length > endsMax) this.ends.shift();
    // Entries can commit before the leader's own disk has synced them.
    if (end.previous.index <= this.commitIndex) this.committed(this.commitIndex);
  }

  committed(index: number): void {
    this.commitIndex = index;
    let count = 0;
    while ((this.ends[count]?.previous.index ?? Number.POSITIVE_INFINITY) <= index) count += 1;
    const last = this.ends[count - 1];
    if (last === undefined) return;
    this.ends = this.ends.slice(count);
    this.onCommittedEnd(last);
  }

  truncate(from: number): void {
    this.ends = this.ends.filter(({ previous }) => previous.index < from);
  }
}
