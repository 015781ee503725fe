import type { LogEnd } from "../../base/entry.ts";
import { LogError } from "../../base/errors.ts";
import { type Micros, mebibyte, second } from "../../base/units.ts";

/**
 * Retention settings of a group's log. The oldest entries are deleted once they are older than `ageMax`, or
 * once the log exceeds `bytesMax`. With neither, nothing is deleted automatically. A group without these
 * settings keeps all entries and stays in the first release's format.
 */
export interface Retention {
  readonly ageMax?: Micros;
  readonly bytesMax?: number;
  /** The minimum log growth between two snapshots. */
  readonly snapshotBytes?: number;
  /** How often the leader checks retention. */
  readonly interval?: Micros;
}

const defaultSnapshotBytes = 64 * mebibyte;
const defaultInterval: Micros = 10 * second;
/** The start moves from snapshot to snapshot, so the retention window is divided into this many steps. */
const snapshotsPerWindow = 8;

/** A snapshot or the end of the log, with its time. */
export interface RetentionPoint {
  readonly end: LogEnd;
  readonly at: Micros;
}

/** The leader's retention decisions, based on its own clock. */
export class RetentionPolicy {
  private readonly retention: Retention;
  /** By the snapshot's index, on the monotonic clock. */
  private firstSeenAt: ReadonlyMap<number, Micros> = new Map();
  private observedAt: Micros = 0;
  private steadyNow: Micros = Number.POSITIVE_INFINITY;

  constructor(retention: Retention) {
    this.retention = retention;
  }

  get interval(): Micros {
    return this.retention.interval ?? defaultInterval;
  }

  /** Whether entries are ever deleted automatically. */
  get isEnabled(): boolean {
    return this.retention.ageMax !== undefined || this.retention.bytesMax !== undefined;
  }

  /** The log growth between two snapshots under size-based retention. */
  private get stepBytes(): number {
    const { bytesMax, snapshotBytes = defaultSnapshotBytes } = this.retention;
    return bytesMax === undefined
      ? Number.POSITIVE_INFINITY
      : Math.max(snapshotBytes, bytesMax / snapshotsPerWindow);
  }

  /** Whether to check before the interval is over, because a fast-growing log would overshoot `bytesMax`. */
  isCheckDue(grownBytes: number, snapshotBytes: number): boolean {
    // Avoid writing large snapshots too often.
    return grownBytes >= Math.max(this.stepBytes / 4, snapshotBytes);
  }

  /** Whether a snapshot is due, given the previous one and the current end of the log. */
  isSnapshotDue(last: RetentionPoint, now: RetentionPoint): boolean {
    const { ageMax, snapshotBytes = defaultSnapshotBytes } = this.retention;
    const bytes = now.end.pos - last.end.pos;
    if (bytes <= 0) return false;
    if (bytes >= this.stepBytes) return true;
    return (
      ageMax !== undefined &&
      bytes >= snapshotBytes &&
      Math.abs(now.at - last.at) >= ageMax / snapshotsPerWindow
    );
  }

  /**
   * Records how long this node has had each snapshot. Its entries are at least that old, whatever any wall clock says.
   * @param steadyNow from `SteadyWall`.
   */
  observe(snapshots: readonly RetentionPoint[], monotonic: Micros, steadyNow: Micros): void {
    this.observedAt = monotonic;
    this.steadyNow = steadyNow;
    this.firstSeenAt = new Map(
      snapshots.map(({ end }) => [end.index, this.firstSeenAt.get(end.index) ?? monotonic]),
    );
  }

  /**
   * The snapshots up to which all entries have expired.
   * @param snapshots in log order.
   * @param startIndex the index before the log's first entry.
   */
  expired(
    snapshots: readonly RetentionPoint[],
    now: RetentionPoint,
    startIndex: number,
  ): readonly RetentionPoint[] {
    const { ageMax = Number.POSITIVE_INFINITY, bytesMax = Number.POSITIVE_INFINITY } = this.retention;
    // A time before that of an earlier snapshot proves no age: the clock may have been behind. If the snapshot at the
    // log's start is lost, that may be true of any time.
    const hasBase = startIndex < 0 || snapshots.some(({ end }) => end.index <= startIndex);
    let latest = hasBase ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
    const steadyNow = Math.min(now.at, this.steadyNow);
    let count = 0;
    for (const [position, { at, end }] of snapshots.entries()) {
      const observedAge = this.observedAt - (this.firstSeenAt.get(end.index) ?? this.observedAt);
      const isOld = observedAge >= ageMax || (at >= latest && steadyNow - at >= ageMax);
      // A time in the future is wrong itself, and says nothing about later snapshots.
      if (at <= now.at) latest = Math.max(latest, at);
      if (isOld || now.end.pos - end.pos >= bytesMax) count = position + 1;
    }
    return snapshots.slice(0, count);
  }
}

/** @throws LogError bad-configuration. */
export function checkRetention(retention: Retention): void {
  for (const [name, value] of Object.entries(retention)) {
    if (Number.isSafeInteger(value) && value >= 0) continue;
    throw new LogError("bad-configuration", `keeping.${name} is ${value}; it must be a non-negative integer`);
  }
}
