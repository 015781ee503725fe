import type { NodeId } from "../../../../core/base/brand.ts";
import type { Release } from "../../../../core/base/releases.ts";
import { millisecond, second } from "../../../../core/base/units.ts";
import { worldDice } from "../../../engine/dice.ts";
import type { ServiceWorld } from "../../../engine/service.ts";

/**
 * An operator whose nodes start with `compatibleWith=0.5`, and who later restarts them one by one without it. The log
 * then has commands of both rules, which restarts replay and snapshots cover.
 */
export class ProgramUpgrade {
  private readonly world: ServiceWorld;
  /** The nodes whose configuration lacks the setting, and those whose latest process has it. */
  private readonly released = new Set<NodeId>();
  private readonly held = new Set<NodeId>();

  constructor(world: ServiceWorld) {
    this.world = world;
  }

  /** Call at each start of a node. @returns its `compatibleWith`. */
  boot(node: NodeId): Release | undefined {
    if (!this.released.has(node)) this.held.add(node);
    else this.held.delete(node);
    return this.held.has(node) ? "0.5" : undefined;
  }

  /** @param firstStrict the first command that was applied by the current rules. */
  start(firstStrict: () => number | undefined): void {
    const { world } = this;
    const dice = worldDice(world, "upgrade");
    let at = dice.between(2, 14) * second;
    for (const { node } of world.machines["node"] ?? []) {
      at += dice.between(300, 1_500) * millisecond;
      world.at(at, () => {
        const index = firstStrict();
        const message = `command ${index} is applied by rules that ${node} is held back from`;
        if (index !== undefined)
          world.fail({ checker: "held-format", kind: "safety", message, explanation: "" });
        this.released.add(node);
        world.restart(node);
      });
    }
  }
}
