import { groupId, type NodeId } from "#core/base/brand";
import { type Application, type Command, noOutcome } from "#core/commitlog/application";
import { SnapshotMap } from "#core/commitlog/snapshot-map";
import type { Group } from "#core/node/group";
import { Node } from "#core/node/node";
import type { Retention } from "#core/node/snapshot/retention";
import type { Cluster } from "#sim/models/log/cluster";
import { simulatedLimits } from "#sim/models/log/core-node";
import type { World } from "#sim/world/world";
import { clusterOf, seededWorld } from "../../sim/support/unrestricted-cluster.ts";

const second = 1_000_000;
export const group = groupId("g0");

/** Keeps the last command for each key, which is the command's first byte. */
export class Registers implements Application {
  private readonly registers = new SnapshotMap<Uint8Array>();
  /** Commands applied since the program started. */
  applied = 0;

  apply({ body }: Command): Uint8Array {
    this.applied += 1;
    this.registers.set(String(body[0]), body.slice());
    return noOutcome;
  }

  *snapshot(): Iterator<Uint8Array> {
    for (const [, body] of this.registers.snapshot()) yield body;
  }

  restore(chunks: Iterable<Uint8Array>): void {
    for (const key of [...this.registers.keys()]) this.registers.delete(key);
    for (const body of chunks) this.registers.set(String(body[0]), body);
  }

  get state(): string[] {
    return [...this.registers.entries()].map(([key, body]) => `${key}: ${body.join(",")}`).sort();
  }
}

/** A simulated group with the retention policy `keeping`, and a program on it. */
export class TrimmedGroup {
  readonly cluster: Cluster;
  readonly world: World;
  private readonly nodes = new Map<NodeId, { readonly node: Node; readonly registers: Registers }>();

  constructor(
    seed: number,
    nodes: number,
    keeping: (node: NodeId) => Retention | undefined,
    vary = (_node: NodeId, _ports) => ({}),
  ) {
    this.world = seededWorld(seed);
    this.cluster = clusterOf(this.world, group, nodes, ({ node: self, address, peers }, ports) => {
      const registers = new Registers();
      const kept = keeping(self);
      const config = {
        group,
        peers,
        directory: group,
        forceBootstrap: false,
        application: registers,
        ...(kept && { keeping: kept }),
      };
      const { ports: varied } = vary(self, ports);
      const node = new Node(
        {
          self,
          processId: 0,
          listen: address,
          groups: [config],
          readOnly: false,
          limits: simulatedLimits,
        },
        // As in production, recovery applies the committed entries before the node starts.
        { ...ports, ...varied, trace: { detailed: false, emit: (event) => ports.trace.emit(event) } },
      );
      this.nodes.set(self, { node, registers });
      return node;
    });
    for (const node of this.cluster.nodes) this.cluster.start(node);
    this.run(5);
  }

  run(seconds: number): void {
    this.world.scheduler.run(this.world.scheduler.now + seconds * second);
  }

  groupOf(node: NodeId): Group {
    return this.nodes.get(node)?.node.groups.get(group) as Group;
  }

  registersOf(node: NodeId): Registers {
    return this.nodes.get(node)?.registers as Registers;
  }

  /** Appends `count` commands of about 1 KiB each, a few at a time. @returns how many were acknowledged. */
  append(count: number): number {
    let acked = 0;
    for (let n = 0; n < count; n++) {
      const leader = this.cluster.nodes.find(
        (node) => this.cluster.isUp(node) && this.groupOf(node).leader === node,
      );
      if (leader === undefined) this.run(0.5);
      else {
        const body = new Uint8Array(1_000).fill(n, 1);
        body[0] = n % 7;
        this.groupOf(leader).append({ session: 0, firstSequence: 0, bodies: [body] }, (error) => {
          if (error === undefined) acked += 1;
        });
      }
      this.run(0.05);
    }
    this.run(1);
    return acked;
  }

  filesOf(node: NodeId): string[] {
    return this.cluster.diskOf(node).tree.list(group).map(String);
  }
}
