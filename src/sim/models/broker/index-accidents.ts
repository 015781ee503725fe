import type { NodeId } from "../../../core/base/brand.ts";
import { spanOfName } from "../../../core/broker/index/run-format.ts";
import type { BrokerService } from "../../../core/broker/service.ts";
import type { Report } from "../../engine/checker.ts";
import { brokenPrecondition } from "../../engine/precondition.ts";
import type { ServiceWorld } from "../../engine/service.ts";
import { ServiceFault } from "../../engine/service-fault.ts";
import { SimDirectory } from "../../world/sim-directory.ts";
import { SimFile } from "../../world/sim-file.ts";
import { inheritedNames } from "../log/checker/files/file-rules.ts";
import { aboutGroup, groupName } from "./describe.ts";
import { watchIndexFiles } from "./monitor/index-files.ts";
import type { ReplicaModel } from "./monitor/replica.ts";
import { failureReporter } from "./monitor/violations.ts";

/**
 * Corrupts and deletes the index files of brokers. They hold nothing that the log does not, so this may hit
 * every broker at once.
 */
export class IndexAccidents {
  private readonly world: ServiceWorld;
  private readonly fault: ServiceFault;
  private isFinished = false;
  /** The machines whose index has a reason to be incomplete. */
  private readonly excused = new Set<NodeId>();
  /** The highest offset before which any broker may have dropped its index. */
  private expired = 0;
  private readonly faulty = new Set<NodeId>();
  private readonly deletedUpTo = new Map<NodeId, number>();
  private readonly replicas = new Map<NodeId, ReplicaModel>();

  constructor(world: ServiceWorld) {
    this.world = world;
    this.fault = new ServiceFault(world, "indexAccident", () => this.isFinished);
  }

  start(): void {
    const nodes = (this.world.machines["broker"] ?? []).map(({ node }) => node);
    this.fault.repeat(({ choose, draw }) => {
      const node = choose(nodes) as NodeId;
      const entries = nodes.includes(node) ? this.indexOf(node)?.entries.values() : undefined;
      const files = [...(entries ?? [])].filter((one) => one instanceof SimFile);
      const file = files[draw("file", files.length)];
      if (file === undefined || file.length === 0) return;
      this.fault.struck();
      this.excuse(node);
      // Several bits, since a single page may never be read.
      for (let bit = 0; bit < 8; bit++) file.flip(draw(`bit${bit}`, 8 * file.length));
    });
  }

  finish(): void {
    this.isFinished = true;
  }

  /** Checks each change of a broker's index files. @returns what to call once this process has started. */
  watch(node: NodeId, base: number, replica: ReplicaModel): () => void {
    const { world, replicas } = this;
    // After a failed flush, the checkpoint continues and the broker reports the error in the same turn.
    const fail: Report["fail"] = (violation) =>
      world.at(world.now(), () => {
        if (!this.faulty.has(node)) world.fail(violation);
      });
    if (!replicas.has(node))
      watchIndexFiles({ fail }, world.diskOf(node), {
        base,
        expired: () => Math.max(this.expired, ...[...replicas.values()].map(({ model }) => model.expired)),
        deletedUpTo: () => this.deletedUpTo.get(node) ?? -1,
        isExcused: () => this.faulty.has(node),
      });
    replicas.set(node, replica);
    const checkInherited = inheritedNames(world.diskOf(node), `${groupName}/index`);
    return () => {
      const unsynced = this.faulty.has(node) ? undefined : checkInherited();
      if (unsynced !== undefined)
        world.fail(brokenPrecondition("honest-sync", `${node} starts`, unsynced, [aboutGroup]));
    };
  }

  /** The broker has reported that its index is corrupt, or cannot be written. */
  reported(node: NodeId): void {
    this.faulty.add(node);
    this.excuse(node);
  }

  excuse(node: NodeId): void {
    this.excused.add(node);
  }

  private indexOf(node: NodeId): SimDirectory | undefined {
    const group = this.world.diskOf(node).tree.directory(".").entries.get(groupName);
    const index = group instanceof SimDirectory ? group.entries.get("index") : undefined;
    return index instanceof SimDirectory ? index : undefined;
  }

  /** Sometimes the operator deletes the index of a stopped broker. @param last the replica of its last process. */
  beforeStart(node: NodeId, last: ReplicaModel | undefined): void {
    this.expired = Math.max(this.expired, last?.model.expired ?? 0);
    if (last?.hasSkippedEntries === true) this.excuse(node);
    if (this.indexOf(node) === undefined) return;
    const { decide, draw } = this.fault.next();
    if (decide(() => (draw("deletes", 5) === 0 ? node : undefined)) === undefined) return;
    this.fault.struck();
    this.excuse(node);
    const ends = [...(this.indexOf(node)?.entries.keys() ?? [])].map((name) => spanOfName(name)?.to ?? -1);
    this.deletedUpTo.set(node, Math.max(this.deletedUpTo.get(node) ?? -1, ...ends));
    this.world.diskOf(node).tree.setDirectory(`${groupName}/index`, undefined);
  }

  /** No crash leaves a gap among the entries that a broker had applied. A legacy log is indexed later. */
  checkRecovered(node: NodeId, { broker, state }: BrokerService, last: ReplicaModel | undefined): void {
    const base = state.firstCommitLogOffset;
    const [from, applied] = [Math.max(base, this.expired), base + (last?.applied ?? -1)];
    const gap = broker.rebuilder.gaps.find(({ to }) => to >= from && to <= applied);
    if (gap !== undefined && !this.excused.has(node))
      failureReporter(this.world, node)(
        "broker-index",
        [aboutGroup],
        `after a restart, the index lacks the entries from ${gap.from} to ${gap.to}`,
      );
  }
}
