import type { GroupId, NodeId } from "../../base/brand.ts";
import { emptyLogEnd, type LogEnd } from "../../base/entry.ts";
import { LogError } from "../../base/errors.ts";
import { type Micros, second } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import {
  describeEntries,
  type EntryRange,
  firstAndLast,
  type IndexRange,
  intersect,
  rangeAt,
  subtract,
  union,
} from "../../storage/entry-range.ts";
import type { LogStore } from "../../storage/log-store.ts";
import { lacksBase } from "../snapshot/base-repair.ts";
import { encodeHoldingsRequest } from "../snapshot/snapshot-frame.ts";
import { encodeHoldings, type Holdings, heldByNone } from "./holdings.ts";

export interface CompletenessOptions {
  readonly group: GroupId;
  readonly clock: Clock;
  readonly store: LogStore;
  /** The group's start, as far as this node has applied the log. */
  appliedStart(): LogEnd;
  /** The last entry that this node knows to be committed. */
  commitIndex(): number;
  /** Whether this node has applied all that its leader has committed, and so knows the start. */
  isCaughtUp(): boolean;
  /** The other members. */
  others(): readonly NodeId[];
  /** The id of the directory that responds for a member. */
  directoryOf(node: NodeId): string | undefined;
  send(to: NodeId, frame: Uint8Array): void;
}

/** A member's report counts for this long. */
const reportLifetime: Micros = 3 * second;

interface Report {
  readonly holdings: Holdings;
  readonly directory: string | undefined;
  readonly at: Micros;
}

/**
 * Decides whether this member is complete: it has every entry from the group's start to the end of its log. An
 * incomplete member votes and acknowledges, because its snapshot covers its gaps, but it is not a copy of them.
 */
export class Completeness {
  private readonly options: CompletenessOptions;
  private readonly reports = new Map<NodeId, Report>();
  /** The latest start that a peer has reported. A start is committed, and never moves back. */
  private reportedStart: LogEnd = emptyLogEnd;

  constructor(options: CompletenessOptions) {
    this.options = options;
  }

  /** The log end before the group's first entry. A follower that has just installed a snapshot learns it from peers. */
  get start(): LogEnd {
    const applied = this.options.appliedStart();
    return applied.index < this.reportedStart.index ? this.reportedStart : applied;
  }

  /** Whether any member can have a gap, which takes a trim or a snapshot. */
  get mayHaveGaps(): boolean {
    return this.start.index >= 0 || this.options.store.snapshots.all.length > 0;
  }

  /** Whether no snapshot lets a program replay the retained entries, as a broker does to index them. */
  get lacksBase(): boolean {
    const { store, isCaughtUp } = this.options;
    return isCaughtUp() && lacksBase(store, this.start.index);
  }

  /** The retained entries that this member lacks. */
  get gaps(): readonly EntryRange[] {
    return this.retained(this.options.store.gaps);
  }

  private retained(ranges: readonly EntryRange[]): readonly EntryRange[] {
    return subtract(ranges, [{ before: emptyLogEnd, after: this.start }]);
  }

  /**
   * The gaps that no member can fill. That takes a report from every member. The conclusion then stands while
   * members are down, until one of them reports the entries.
   */
  get lost(): readonly IndexRange[] {
    const { others, store, isCaughtUp } = this.options;
    const { gaps } = this;
    if (gaps.length === 0) return gaps;
    const reports = others().flatMap((peer) => this.holdingsOf(peer) ?? []);
    const isProven = reports.length === others().length && isCaughtUp();
    return heldByNone(isProven ? gaps : intersect(gaps, store.backfill.lost), reports);
  }

  /** Why a read of this entry has failed, if this member lacks it. */
  readFault(index: number): LogError | undefined {
    const lost = rangeAt(this.lost, index);
    if (lost !== undefined) {
      const text = `no member has ${describeEntries([firstAndLast(lost)])}: restore a backup, or continue at ${lost.after.index + 1} and run quorumlog log accept-loss ${lost.after.index}`;
      return new LogError("damaged", text, { retry: "never" });
    }
    const isMissing = index > this.options.appliedStart().index && rangeAt(this.options.store.gaps, index);
    return isMissing ? new LogError("unavailable", `entry ${index} is not on this node`) : undefined;
  }

  get holdings(): Holdings {
    const { store, commitIndex } = this.options;
    const corrupt = store.writer.corruptRanges.all.filter(({ before }) => before.index <= commitIndex());
    const gaps = this.retained(union([...store.gaps, ...subtract(corrupt, store.backfill.ranges)]));
    return { start: this.start, lastIndex: store.durableIndex, gaps };
  }

  /** A peer's latest report; undefined if there is none since that time, or if it is too old. */
  holdingsOf(peer: NodeId, since: Micros = Number.NEGATIVE_INFINITY): Holdings | undefined {
    const { clock, directoryOf } = this.options;
    const report = this.reports.get(peer);
    if (report === undefined || report.directory !== directoryOf(peer)) return undefined;
    return report.at >= Math.max(since, clock.monotonic() - reportLifetime) ? report.holdings : undefined;
  }

  /** Asks peers for their reports. */
  ask(): void {
    const { group, others, send } = this.options;
    for (const peer of others()) send(peer, encodeHoldingsRequest(group));
  }

  answer(peer: NodeId): void {
    this.options.send(peer, encodeHoldings(this.options.group, this.holdings));
  }

  received(peer: NodeId, holdings: Holdings): void {
    const { clock, directoryOf } = this.options;
    this.reports.set(peer, { holdings, directory: directoryOf(peer), at: clock.monotonic() });
    if (holdings.start.index > this.reportedStart.index) this.reportedStart = holdings.start;
  }
}
