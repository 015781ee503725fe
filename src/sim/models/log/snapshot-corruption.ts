import type { GroupId, NodeId } from "../../../core/base/brand.ts";
import { backfillHeaderBytes, rangeInName } from "../../../core/storage/format/backfill.ts";
import { isSnapshotName } from "../../../core/storage/snapshot-files.ts";
import type { FaultBudget } from "../../engine/fault-budget.ts";
import type { DiskWorld } from "../../world/disk.ts";
import { RandomStream } from "../../world/random.ts";
import type { SimDirectory } from "../../world/sim-directory.ts";
import type { SimFile } from "../../world/sim-file.ts";
import type { World } from "../../world/world.ts";
import { LogMap } from "./log-map.ts";

/** The fault in the trace. Its detail is the group and the latest affected snapshot: `g0 up to 17`. */
export const snapshotFault = "corrupt-snapshot";

export function parseSnapshotFault(detail: string): { readonly group: string; readonly index: number } {
  const [group = "", index] = detail.split(" up to ");
  return { group, index: Number(index) };
}

/** A durable snapshot or checkpoint. */
interface StateFile {
  readonly directory: SimDirectory;
  readonly name: string;
  readonly file: SimFile;
  /** A snapshot's last index; -1 for a checkpoint, which no node depends on. */
  readonly index: number;
}

export interface SnapshotCorruptionOptions {
  readonly groups: readonly GroupId[];
  readonly budget: FaultBudget;
  readonly disks: ReadonlyMap<NodeId, DiskWorld>;
  isUp(node: NodeId): boolean;
}

/** Corrupts and deletes snapshots and checkpoints, so that the group's state can still be recovered. */
export class SnapshotCorruption {
  private readonly world: World;
  private readonly options: SnapshotCorruptionOptions;
  /** The latest snapshot that was corrupted or deleted, by node and group. */
  private readonly lostUpTo = new Map<string, number>();

  constructor(world: World, options: SnapshotCorruptionOptions) {
    this.world = world;
    this.options = options;
  }

  /** Corrupts some or all files of one group on a node, which may be running. @returns whether it did. */
  corruptOn(node: NodeId, value: number): boolean {
    const group = this.pickGroup(value);
    const random = new RandomStream(value | 0, 0x81, 0x82, 0x83);
    const all = random.draw(0) % 3 !== 0;
    const files = this.filesOf(node, group).filter((_, i) => all || random.draw(1 + i) % 2 === 0);
    if (files.length === 0 || !this.options.budget.mayCorrupt(node)) return false;
    this.inject(node, group, files, value);
    // A backfill file is a copy of retained entries, so the budget counts its node until it has them again.
    for (const [i, file] of this.backfillFilesOf(node, group).entries())
      if (random.draw(100 + 2 * i) % 2 === 0)
        file.flip(
          8 * backfillHeaderBytes + (random.draw(101 + 2 * i) % (8 * (file.length - backfillHeaderBytes))),
        );
    return true;
  }

  /** Corrupts a node's snapshots before its latest intact one, from which it still recovers. @returns whether it did. */
  corruptOlderOn(node: NodeId, value: number): boolean {
    const group = this.pickGroup(value);
    const latest = this.latestIntact(node, group);
    const files = this.filesOf(node, group).filter(({ index }) => index >= 0 && index < latest);
    if (files.length > 0) this.inject(node, group, files, value);
    return files.length > 0;
  }

  /**
   * Corrupts all files of one group on every node except `survivor`. The others must be down, and the
   * survivor must have a snapshot from which their logs continue. @returns whether it did.
   */
  corruptOnAllBut(survivor: NodeId, value: number): boolean {
    const { budget, disks, isUp } = this.options;
    const group = this.pickGroup(value);
    const others = [...disks.keys()].filter((node) => node !== survivor);
    if ([...disks.keys()].some((node) => budget.hasLostData(node))) return false;
    const intact = this.latestIntact(survivor, group);
    if (others.some((node) => isUp(node) || this.startOf(node, group) > intact)) return false;
    const affected = others.filter((node) => this.filesOf(node, group).length > 0);
    for (const [i, node] of affected.entries()) {
      budget.countAsCorrupt(node);
      this.inject(node, group, this.filesOf(node, group), value + i);
    }
    return affected.length > 0;
  }

  hasSnapshot(node: NodeId): boolean {
    return this.options.groups.some((group) => this.filesOf(node, group).length > 0);
  }

  /** Whether the node no longer depends on any snapshot that was corrupted. */
  isWhole(node: NodeId): boolean {
    return this.options.groups.every((group) => {
      const lost = this.lostUpTo.get(`${node}/${group}`);
      return lost === undefined || this.latestIntact(node, group) >= lost;
    });
  }

  private pickGroup(value: number): GroupId {
    const { groups } = this.options;
    return groups[value % groups.length] as GroupId;
  }

  private inject(node: NodeId, group: GroupId, files: readonly StateFile[], value: number): void {
    const random = new RandomStream(value | 0, 0x84, 0x85, 0x86);
    const key = `${node}/${group}`;
    for (const [i, { directory, name, file, index }] of files.entries()) {
      if (random.draw(2 * i) % 4 === 0) {
        directory.entries.delete(name);
        directory.durable.delete(name);
      } else file.flip(random.draw(2 * i + 1) % (8 * file.length));
      if (index >= 0) this.lostUpTo.set(key, Math.max(index, this.lostUpTo.get(key) ?? index));
    }
    this.world.count(snapshotFault);
    this.world.trace.fault(node, snapshotFault, `${group} up to ${this.lostUpTo.get(key) ?? -1}`);
  }

  private latestIntact(node: NodeId, group: GroupId): number {
    const intact = this.filesOf(node, group).filter(({ file }) => file.corruptPositions().length === 0);
    return Math.max(-1, ...intact.map(({ index }) => index));
  }

  /** The last index that the node has trimmed, or -1. */
  private startOf(node: NodeId, group: GroupId): number {
    const disk = this.options.disks.get(node);
    return (disk && LogMap.of(disk.tree, group, 0)?.before?.index) ?? -1;
  }

  private backfillFilesOf(node: NodeId, group: GroupId): SimFile[] {
    const directory = this.options.disks.get(node)?.tree.directory(group);
    return [...(directory?.durable ?? [])].flatMap(([name, file]) =>
      rangeInName("backfill", name) ? [file] : [],
    );
  }

  private filesOf(node: NodeId, group: GroupId): StateFile[] {
    const tree = this.options.disks.get(node)?.tree;
    if (tree === undefined || !tree.list("").includes(group)) return [];
    const directory = tree.directory(group);
    return [...directory.durable].flatMap(([name, file]) => {
      if (directory.entries.get(name) !== file) return [];
      if (name === "checkpoint") return [{ directory, name, file, index: -1 }];
      return isSnapshotName(name) ? [{ directory, name, file, index: Number(name.split("-")[1]) }] : [];
    });
  }
}
