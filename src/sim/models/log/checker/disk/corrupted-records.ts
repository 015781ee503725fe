import type { GroupId, NodeId } from "../../../../../core/base/brand.ts";
import { type Micros, second } from "../../../../../core/base/units.ts";
import type {
  DamageEvent,
  FaultEvent,
  RecoveredEvent,
  SyncEvent,
  TraceEvent,
  TraceKind,
} from "../../../../../core/io/trace.ts";
import type { Checker } from "../../../../engine/checker.ts";
import { parseSnapshotFault, snapshotFault } from "../../snapshot-corruption.ts";

/** `g0 12..15 sector`: the group, and the records that were corrupted. */
const corruptionPattern = /^(\S+) (\d+)\.\.(\d+) /;

/**
 * The longest that a scan takes, even on a slow disk. If corruption is found this soon after it was injected,
 * the header may have been read before.
 */
const readingMax: Micros = second;

interface Range {
  readonly from: number;
  readonly to: number;
  /**
   * The node has reported them as unreadable. Repairing them does not repair corruption that was injected
   * later.
   */
  readonly found: boolean;
  /** Injected before the last restart, so recovery finds either the corruption or what replaced it. */
  readonly former: boolean;
  /** A read returned stale or misdirected content. The data on the disk is intact. */
  readonly transient: boolean;
  /** When the corruption was injected. */
  readonly since: Micros;
  /**
   * Injected during the scan that found it, so the part that had already been read is corrupt but undetected.
   */
  readonly partlyDetected: boolean;
  /** The detected part is repaired. The rest is found on the next read. */
  readonly partlyRepaired: boolean;
}

/**
 * Tracks which records the simulator actually corrupted on each node. It checks nothing: other checkers
 * consult it.
 */
export class CorruptedRecords implements Checker {
  readonly name = "harmed-records";
  readonly kinds: readonly TraceKind[] = ["fault", "damage", "truncate", "sync", "recovered"];
  private readonly corrupted = new Map<string, Range[]>();
  /** Corruption that a node has found since its last restart and has not yet repaired. */
  private readonly open = new Map<string, readonly { readonly from: number; readonly to: number }[]>();
  /** Truncations that a crash may still undo, by node and group. */
  private readonly truncations = new Map<string, number>();
  /** Nodes that have had a stale read since their last start. */
  private readonly hadStaleRead = new Set<string>();
  /** Nodes that have not read their log since their last start. */
  private readonly starting = new Set<string>();
  /** Nodes with undetectable bit flips since their last wipe, if any. */
  private readonly lost = new Set<string>();
  private readonly everWiped = new Set<string>();
  /** The latest snapshot that was corrupted or deleted, by node and group, on any of the node's disks. */
  private readonly lostSnapshots = new Map<string, number>();

  onEvent(event: TraceEvent, at: Micros): void {
    switch (event.kind) {
      case "fault":
        this.note(event, at);
        break;
      case "damage":
        if (event.change === "mended") this.onRepaired(event);
        else if (event.change === "found") this.found(event, at);
        break;
      case "truncate": {
        const key = `${event.node}/${event.group}`;
        if (this.corrupted.has(key))
          this.truncations.set(key, Math.min(event.from, this.truncations.get(key) ?? event.from));
        break;
      }
      case "sync":
        if (this.truncations.size > 0) this.synced(event);
        break;
      case "recovered":
        this.starting.delete(event.node);
        // The truncation may not have reached the disk.
        this.truncations.delete(`${event.node}/${event.group}`);
        this.open.delete(`${event.node}/${event.group}`);
        if (event.standing === "member") this.onIntactRecovery(event);
        break;
      default:
        break;
    }
  }

  /** Once the entries that replace the truncated ones are synced, the truncation is durable too. */
  private synced({ node, group, index }: SyncEvent): void {
    const key = `${node}/${group}`;
    const from = this.truncations.get(key);
    if (from === undefined || index < from) return;
    this.truncations.delete(key);
    const left = this.of(node, group).filter((range) => range.from < from);
    this.corrupted.set(
      key,
      left.map((range) => ({ ...range, to: Math.min(range.to, from - 1) })),
    );
  }

  /** A wipe removes the corruption with everything else. */
  private wiped(node: NodeId | ""): void {
    this.everWiped.add(node);
    this.lost.delete(node);
    for (const map of [this.corrupted, this.open, this.truncations])
      for (const key of map.keys()) if (key.startsWith(`${node}/`)) map.delete(key);
  }

  private restarted(node: NodeId | ""): void {
    this.hadStaleRead.delete(node);
    this.starting.add(node);
    for (const [key, ranges] of this.corrupted) {
      if (key.startsWith(`${node}/`))
        this.corrupted.set(
          key,
          ranges.map((range) => ({ ...range, former: true })),
        );
    }
  }

  /**
   * A node found corruption, stopped before it could report the repair, and has now recovered without errors.
   * It acknowledges those records from now on, so they count as repaired. This does not apply to records that
   * recovery skipped.
   */
  private onIntactRecovery({ node, group, readFrom = 0 }: RecoveredEvent): void {
    if (this.hadStaleRead.has(node)) return;
    const remains = ({ found, former, partlyRepaired, from }: Range): boolean =>
      from < readFrom || (!partlyRepaired && (!found || !former));
    const left = this.of(node, group).filter(remains);
    this.corrupted.set(`${node}/${group}`, left);
  }

  private note({ node, fault, detail }: FaultEvent, at: Micros): void {
    if (fault === "data-loss") this.lost.add(node);
    else if (fault === "wipe") this.wiped(node);
    else if (fault === "stale-read") this.hadStaleRead.add(node);
    else if (fault === "restart") this.restarted(node);
    else if (fault === snapshotFault) {
      const { group, index } = parseSnapshotFault(detail);
      if (index >= 0) this.lostSnapshots.set(`${node}/${group}`, index);
    }
    if (fault !== "damage") return;
    const match = corruptionPattern.exec(detail);
    if (match === null) return;
    const group = match[1] as GroupId;
    const transient = detail.endsWith("stale read") || detail.endsWith("misdirected read");
    const reported = { from: Number(match[2]), to: Number(match[3]) };
    const where = this.withOpen(`${node}/${group}`, reported);
    // No scan is in progress while a process is only starting.
    const since = this.starting.has(node) ? Number.NEGATIVE_INFINITY : at;
    const unseen = { found: false, former: false, partlyDetected: false, partlyRepaired: false };
    const range = { ...where, ...unseen, transient, since };
    this.corrupted.set(`${node}/${group}`, [...this.of(node, group), range]);
  }

  /**
   * Repaired copies are batched differently from the records that they replace, so new corruption in a range
   * under repair may affect the whole range.
   */
  private withOpen(
    key: string,
    reported: { readonly from: number; readonly to: number },
  ): { from: number; to: number } {
    let { from, to } = reported;
    for (const corruption of this.open.get(key) ?? []) {
      if (corruption.from > to || corruption.to < from) continue;
      from = Math.min(from, corruption.from);
      to = Math.max(to, corruption.to);
    }
    return { from, to };
  }

  private found({ node, group, from, to }: DamageEvent, at: Micros): void {
    const key = `${node}/${group}`;
    this.open.set(key, [...(this.open.get(key) ?? []), { from, to }]);
    const ranges = this.of(node, group);
    if (ranges.length === 0) return;
    const touched = (range: Range): boolean => range.from <= to && range.to >= from;
    const found = (range: Range): Range => {
      return {
        ...range,
        found: true,
        partlyDetected: !range.former && !range.transient && at - range.since <= readingMax,
      };
    };
    this.corrupted.set(
      `${node}/${group}`,
      ranges.map((range) => (touched(range) ? found(range) : range)),
    );
  }

  /**
   * Corruption counts as repaired only when all its records are, because only then is its batch intact. After
   * a stale read, or a read just before the injection, a node may have seen a good header where the disk has
   * a bad one. It then repairs only the records, and finds the header on the next read.
   */
  private onRepaired({ node, group, from, to }: DamageEvent): void {
    const key = `${node}/${group}`;
    const open = (this.open.get(key) ?? []).map((corruption) =>
      corruption.from >= from && corruption.from <= to ? { from: to + 1, to: corruption.to } : corruption,
    );
    this.open.set(
      key,
      open.filter((corruption) => corruption.from <= corruption.to),
    );
    const remains = (range: Range): boolean => !range.transient && this.hadStaleRead.has(node);
    const left = this.of(node, group).flatMap((range) => {
      if (!range.found || range.from < from || range.to > to || remains(range)) return [range];
      return range.partlyDetected && !range.partlyRepaired ? [{ ...range, partlyRepaired: true }] : [];
    });
    this.corrupted.set(`${node}/${group}`, left);
  }

  private of(node: NodeId | "", group: GroupId): readonly Range[] {
    return this.corrupted.get(`${node}/${group}`) ?? [];
  }

  /** Whether the node's directory was ever wiped. */
  wasWiped(node: NodeId): boolean {
    return this.everWiped.has(node);
  }

  /**
   * Whether bits were flipped undetectably, so that anything may be missing, even data needed to open the
   * log. This is false after a wipe: the directory is opened as new and keeps what it receives from then on.
   */
  mayHaveSilentLoss(node: NodeId): boolean {
    return this.lost.has(node);
  }

  /** Whether every record of the range was corrupted and has not been repaired. */
  covers(node: NodeId, group: GroupId, from: number, to: number): boolean {
    if (this.mayHaveSilentLoss(node)) return true;
    // A node without a snapshot reports all trimmed records.
    if (from === 0 && to <= (this.lostSnapshots.get(`${node}/${group}`) ?? -1)) return true;
    const ranges = this.of(node, group);
    for (let index = from; index <= to; index++) {
      if (!ranges.some((range) => range.from <= index && index <= range.to)) return false;
    }
    return true;
  }

  /** Whether any record of the node's log is corrupt. */
  any(node: NodeId, group: GroupId): boolean {
    if (this.lostSnapshots.has(`${node}/${group}`)) return true;
    return this.mayHaveSilentLoss(node) || this.of(node, group).length > 0;
  }

  /** Whether records of any of the node's groups are corrupt. */
  hasAny(node: NodeId): boolean {
    return [...this.corrupted].some(([key, ranges]) => key.startsWith(`${node}/`) && ranges.length > 0);
  }
}
