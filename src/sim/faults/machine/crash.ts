import type { NodeId } from "../../../core/base/brand.ts";
import type { FaultControls } from "../fault-controls.ts";
import { type Every, nodeNamed, within } from "../helpers.ts";

/** A crash is delayed by up to this many turns, so that it can fall between any two events of a burst. */
const turnsMax = 24;

/** How long a node stays down after occurrence `n`. */
export function downFor(world: FaultControls, name: string, n: number): number {
  const { settings } = world;
  return within(
    world,
    { stream: `${name}.down`, key: n },
    { low: settings["process.downMin"], high: settings["process.downMax"] },
  );
}

/** Crashes one node, which restarts after a random downtime. */
function crashOne(
  world: FaultControls,
  node: NodeId,
  at: { readonly name: string; readonly n: number; readonly how: "kill" | "power" },
): void {
  const afterTurns = within(world, { stream: `${at.name}.turns`, key: at.n }, { low: 0, high: turnsMax });
  world.crash(node, { how: at.how, afterTurns, downFor: downFor(world, at.name, at.n) });
}

/** Picks a process kill or a power loss, according to `process.powerLoss`. */
function crashKind(world: FaultControls, name: string, n: number): "kill" | "power" {
  return world.draw(`${name}.how`, n) < world.settings["process.powerLoss"] * 0x1_0000_0000
    ? "power"
    : "kill";
}

interface Crash {
  readonly name: string;
  readonly every: Every;
  /** The node to crash at occurrence n; undefined for none. */
  readonly choose: (n: number) => NodeId | undefined;
}

export function crashRepeatedly(world: FaultControls, { name, every, choose }: Crash): void {
  world.repeat(name, every, (n) => {
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => {
      const node = choose(n);
      return node === undefined || !world.isUp(node) ? undefined : `${node} ${crashKind(world, name, n)}`;
    });
    const [who, how] = value?.split(" ") ?? [];
    const node = nodeNamed(world, who);
    if (node !== undefined) crashOne(world, node, { name, n, how: how === "power" ? "power" : "kill" });
  });
}
