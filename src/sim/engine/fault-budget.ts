import type { NodeId } from "../../core/base/brand.ts";
import { failuresTolerated } from "../../core/base/quorum.ts";
import type { FaultBudgetKind } from "./scenario.ts";

/** Decides which machines may lose data. */
export interface DiskBudget {
  /** Whether this machine's disk may be corrupted now. */
  allows(node: NodeId): boolean;
  /** Whether this machine may lose its whole disk. If so, it counts against the budget from now on. */
  mayLose(node: NodeId): boolean;
  /** Whether data that this machine's disk held is still missing. */
  hasLostData(node: NodeId): boolean;
}

/**
 * Limits how many voters may lose data: in a recoverable run, at most a minority at a time. A corrupt disk
 * counts until it is repaired. A wiped disk counts until a committed entry gives the vote to the new
 * directory. A member that lacks retained entries counts until it has fetched them.
 *
 * This is enough because committed data is synced on a majority, and at most a minority cannot read what it
 * synced. An intact copy of every committed record therefore remains, and so does a majority of intact voters
 * to elect a leader.
 */
export class FaultBudget implements DiskBudget {
  private readonly kind: FaultBudgetKind;
  private readonly voters: number;
  private readonly isWhole: (node: NodeId) => boolean;
  private readonly corrupt = new Set<NodeId>();
  private readonly lost = new Set<NodeId>();
  private readonly hasVote: (node: NodeId) => boolean;
  private readonly incomplete: () => readonly NodeId[];

  /**
   * @param isWhole whether all corruption on a node's disk has been repaired.
   * @param hasVote whether the node's current directory has the vote in all its groups.
   * @param incomplete the voters that lack retained entries.
   */
  constructor(
    kind: FaultBudgetKind,
    voters: number,
    isWhole: (node: NodeId) => boolean = (): boolean => false,
    hasVote: (node: NodeId) => boolean = (): boolean => false,
    incomplete: () => readonly NodeId[] = (): readonly NodeId[] => [],
  ) {
    this.incomplete = incomplete;
    this.kind = kind;
    this.voters = voters;
    this.isWhole = isWhole;
    this.hasVote = hasVote;
  }

  /** Whether corruption must be detectable by recovery, and must leave a good copy elsewhere. */
  get recoverable(): boolean {
    return this.kind === "recoverable";
  }

  /** Whether this voter's disk may be corrupted now. */
  allows(node: NodeId): boolean {
    this.forgetRepaired();
    if (!this.recoverable || this.lost.has(node)) return true;
    const affected = new Set([...this.corrupt, ...this.lost, ...this.incomplete()]);
    affected.delete(node);
    return affected.size < failuresTolerated(this.voters);
  }

  /** Whether data is missing from this voter's disk. */
  hasLostData(node: NodeId): boolean {
    this.forgetRepaired();
    return this.corrupt.has(node) || this.lost.has(node) || this.incomplete().includes(node);
  }

  private forgetRepaired(): void {
    for (const node of this.corrupt) if (this.isWhole(node)) this.corrupt.delete(node);
    for (const node of this.lost) if (this.hasVote(node)) this.lost.delete(node);
  }

  /** Whether this voter's disk may be corrupted. If so, it counts as corrupt until it is repaired. */
  mayCorrupt(node: NodeId): boolean {
    const allowed = this.allows(node);
    if (allowed && !this.lost.has(node)) this.corrupt.add(node);
    return allowed;
  }

  /** Counts a voter as corrupt even beyond the limit. The caller has checked that an intact copy remains. */
  countAsCorrupt(node: NodeId): void {
    this.corrupt.add(node);
  }

  /** Whether this voter may lose its disk. If so, it counts as lost until a new directory has its vote. */
  mayLose(node: NodeId): boolean {
    if (!this.allows(node)) return false;
    this.corrupt.delete(node);
    this.lost.add(node);
    return true;
  }
}
