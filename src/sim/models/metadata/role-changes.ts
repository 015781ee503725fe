import type { NodeId } from "../../../core/base/brand.ts";
import { millisecond } from "../../../core/base/units.ts";
import type { MachineAddress } from "../../engine/scenario.ts";
import type { ServiceWorld } from "../../engine/service.ts";
import type { ServerMonitor } from "./monitor/server-monitor.ts";

/**
 * An operator who makes an observer a participant, and then an observer again, by editing its file and restarting
 * it. This follows the faults, because their budget assumes fixed voters.
 */
export class RoleChanges {
  private readonly world: ServiceWorld;
  private readonly monitors: ReadonlyMap<string, ServerMonitor>;
  private readonly server: MachineAddress | undefined;
  private phase: "unchanged" | "participant" | "observer" = "unchanged";

  constructor(world: ServiceWorld, monitors: ReadonlyMap<string, ServerMonitor>) {
    this.world = world;
    this.monitors = monitors;
    this.server = world.machines["observer"]?.[0];
  }

  wasParticipant(node: NodeId): boolean {
    return node === this.server?.node && this.phase !== "unchanged";
  }

  /** The members in a server's file. */
  configurationOf(node: NodeId): Record<"peers" | "observers", readonly MachineAddress[]> {
    const { server: peers = [], observer: observers = [] } = this.world.machines;
    if (node !== this.server?.node || this.phase !== "participant") return { peers, observers };
    return { peers: [...peers, this.server], observers: observers.slice(1) };
  }

  /** Call it whenever the ensemble is at rest. @returns what it waits for; undefined once it has finished. */
  advance(): string | undefined {
    if (this.server === undefined) return undefined;
    const { world, phase } = this;
    const { node } = this.server;
    const monitors = [...this.monitors.values()];
    const votes = monitors.map(
      ({ config }) => config.members.find((member) => member.node === node)?.isVoter,
    );
    const waitingFor = `${node} has not taken the role in its configuration`;
    if (votes.some((isVoter) => isVoter !== (phase === "participant"))) return waitingFor;
    if (phase === "observer") return undefined;
    this.phase = phase === "unchanged" ? "participant" : "observer";
    world.at(world.now(), () => {
      world.restart(node);
      if (phase === "participant" && world.draw("metadata/roles", 0) % 4 > 0) this.makeLeader(node);
    });
    return waitingFor;
  }

  /** Until it is demoted, an observer can win an election. */
  private makeLeader(node: NodeId): void {
    const { world, monitors } = this;
    const leader = monitors.get(node)?.group()?.leader ?? "";
    if (leader === "") world.at(world.now() + 5 * millisecond, () => this.makeLeader(node));
    else {
      const leading = monitors.get(leader);
      leading?.clock.soon(() => leading.group()?.transfer(node, () => undefined));
    }
  }
}
