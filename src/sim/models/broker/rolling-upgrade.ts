import type { NodeId } from "../../../core/base/brand.ts";
import type { Release } from "../../../core/base/releases.ts";
import { type Micros, millisecond } from "../../../core/base/units.ts";
import { identityName } from "../../../core/storage/format/identity.ts";
import { worldDice } from "../../engine/dice.ts";
import type { ServiceWorld } from "../../engine/service.ts";
import { failureReporter } from "./monitor/violations.ts";

/** What each release reads, stated independently of core. */
const stages: readonly { readonly release: Release; readonly directoryFormatMax: number }[] = [
  { release: "0.2", directoryFormatMax: 2 },
  { release: "0.3", directoryFormatMax: 4 },
  { release: "0.4", directoryFormatMax: 5 },
  { release: "0.5", directoryFormatMax: 7 },
];
const checkInterval: Micros = 20 * millisecond;

/**
 * An operator who restarts the brokers one by one: from `compatibleWith=0.2` through each later release, and then without it. Every
 * directory must stay readable by the oldest release that a member is held to. After the switch the setting returns
 * by mistake, as from an old template, and must do no harm.
 */
export class RollingUpgrade {
  private readonly world: ServiceWorld;
  private readonly group: string;
  private readonly nodes: readonly NodeId[];
  /** The stage in each machine's configuration, and that of its latest process. */
  private readonly configured = new Map<NodeId, number>();
  private readonly running = new Map<NodeId, number>();
  private isFinalized = false;

  constructor(world: ServiceWorld, group: string) {
    this.world = world;
    this.group = group;
    this.nodes = (world.machines["broker"] ?? []).map(({ node }) => node);
  }

  /** Call at each start of a broker. @returns its `compatibleWith`. */
  boot(node: NodeId): Release | undefined {
    const stage = this.configured.get(node) ?? 0;
    this.running.set(node, stage);
    return stages[this.isFinalized ? 0 : stage]?.release;
  }

  start(): void {
    const dice = worldDice(this.world, "upgrade");
    let at: Micros = 500 * millisecond;
    for (let stage = 1; stage <= stages.length; stage++)
      for (const node of this.nodes) {
        at += (200 + dice.below(300)) * millisecond;
        // The last broker usually leads by now. It must also hold the group back as a follower.
        if (node === this.nodes.at(-1)) {
          this.world.at(at, () => this.world.restart(node));
          at += 1_200 * millisecond;
        }
        this.world.at(at, () => this.advance(node, stage));
      }
    this.check();
  }

  /** A short run ends before the upgrade does. */
  finish(): void {
    const { world } = this;
    for (const node of this.nodes) world.at(world.now(), () => this.advance(node, stages.length));
  }

  private advance(node: NodeId, stage: number): void {
    if (stage <= (this.configured.get(node) ?? 0)) return;
    this.configured.set(node, stage);
    this.world.restart(node);
  }

  private check(): void {
    const { world, nodes } = this;
    const held = stages[Math.min(...nodes.map((node) => this.running.get(node) ?? 0))];
    for (const node of nodes) {
      const format = this.directoryFormat(node);
      if (held !== undefined && format > held.directoryFormatMax) {
        const problem = `the directory has format ${format}, while a member is held to release ${held.release}`;
        return failureReporter(world, node)("held-format", [`group ${this.group}`], problem);
      }
      this.isFinalized ||= stages.every(({ directoryFormatMax }) => format > directoryFormatMax);
    }
    if (!this.isFinalized) world.at(world.now() + checkInterval, () => this.check());
  }

  /** 0 for an empty disk. */
  private directoryFormat(node: NodeId): number {
    const { tree } = this.world.diskOf(node);
    const file = tree.list("").includes(this.group) ? tree.find(`${this.group}/${identityName}`) : undefined;
    const text = new TextDecoder().decode(file?.read(0, file.length));
    return Number(/^formatVersion=(\d+)$/m.exec(text)?.[1] ?? 0);
  }
}
