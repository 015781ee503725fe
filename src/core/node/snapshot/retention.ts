import type { LogEnd } from "../../base/entry.ts";
import { LogError } from "../../base/errors.ts";
import { type Micros, mebibyte, second } from "../../base/units.ts";
import { type Application, type RetentionOutlook, stateBytesOf } from "../../commitlog/application.ts";

/**
 * Retention settings of a group's log. The oldest entries are deleted once they are older than `ageMax`, or
 * once the log exceeds `bytesMax`. With neither, nothing is deleted automatically. A group without these
 * settings keeps all entries and stays in the first release's format.
 */
export interface Retention {
  readonly ageMax?: Micros;
  readonly bytesMax?: number;
  /** The minimum log growth between two snapshots under the size limit. */
  readonly snapshotBytes?: number;
  /** How often the leader checks retention. */
  readonly interval?: Micros;
}

const defaultSnapshotBytes = 64 * mebibyte;
const defaultInterval: Micros = 10 * second;
/** The start moves from snapshot to snapshot, so the retention window is divided into this many steps. */
const snapshotsPerWindow = 8;
/** Entries expire soon once they have reached this share of a limit. */
const soonShare = 3 / 4;

/** Unless a limit is configured, the log of a program with `stateBytes` is cut back to what the program needs. */
export function retentionFor(
  application: Application | undefined,
  configured: Retention | undefined,
  segmentBytes: number,
): Retention | undefined {
  if (stateBytesOf(application) === undefined || configured?.ageMax !== undefined) return configured;
  return { bytesMax: segmentBytes, snapshotBytes: segmentBytes, ...configured };
}

/** The leader's retention decisions. */
export class RetentionPolicy {
  private readonly retention: Retention;
  private readonly ageOf: (index: number) => Micros;

  /** @param ageOf returns the proven age of the entries up to an index. */
  constructor(retention: Retention, ageOf: (index: number) => Micros) {
    this.retention = retention;
    this.ageOf = ageOf;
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

  /**
   * Whether a snapshot is due, given the previous one and the current end of the log. However little data a log gets,
   * it must expire.
   * @param hasNewData whether a data entry follows the latest snapshot. Without one, an idle log comes to rest.
   */
  isSnapshotDue(last: LogEnd, now: LogEnd, hasNewData: boolean): boolean {
    const { ageMax, snapshotBytes = defaultSnapshotBytes } = this.retention;
    const bytes = now.pos - last.pos;
    if (bytes >= this.stepBytes) return true;
    if (ageMax === undefined || !hasNewData) return false;
    // The first snapshot has no predecessor to keep a distance from.
    if (last.index < 0 && bytes >= snapshotBytes) return true;
    return this.ageOf(Math.max(0, last.index)) >= ageMax / snapshotsPerWindow;
  }

  /** Whether the entries up to `end` have expired, if the log ends at `now`. */
  isExpired(end: LogEnd, now: LogEnd): boolean {
    return this.isOversized(end, now) || this.isOld(end);
  }

  /** @param ends those of the snapshots after the log's start, ascending. */
  forecast(ends: readonly LogEnd[], now: LogEnd): Omit<RetentionOutlook, "bytes"> {
    const startAfter = (isPast: (end: LogEnd) => boolean): number => (ends.findLast(isPast)?.index ?? -1) + 1;
    return {
      oversizedBefore: startAfter((end) => this.isOversized(end, now)),
      soon: {
        oldBefore: startAfter((end) => this.isOld(end, soonShare)),
        oversizedBefore: startAfter((end) => this.isOversized(end, now, soonShare)),
      },
    };
  }

  private isOld(end: LogEnd, share = 1): boolean {
    return this.ageOf(end.index) >= share * (this.retention.ageMax ?? Number.POSITIVE_INFINITY);
  }

  private isOversized(end: LogEnd, now: LogEnd, share = 1): boolean {
    return now.pos - end.pos >= share * (this.retention.bytesMax ?? Number.POSITIVE_INFINITY);
  }
}

/** @throws LogError bad-configuration. */
export function checkRetention(retention: Retention): void {
  for (const [name, value] of Object.entries(retention)) {
    if (Number.isSafeInteger(value) && value >= 0) continue;
    throw new LogError("bad-configuration", `keeping.${name} is ${value}; it must be a non-negative integer`);
  }
}
