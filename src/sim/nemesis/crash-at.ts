import type { NodeId } from "../../core/base/brand.ts";
import type { FaultControls } from "./fault-controls.ts";
import { nodeNamed, within } from "./helpers.ts";

const downMax = 100_000;

/**
 * Crashes a node within `high` more turns of its process, typically after a file operation. @returns whether
 * a crash was scheduled.
 */
export function crashAt(
  world: FaultControls,
  {
    node: aimed,
    name,
    n,
    how,
    high,
    prepares = false,
  }: { node: NodeId; name: string; n: number; how: "kill" | "power"; high: number; prepares?: boolean },
): boolean {
  const value = world.decide({ kind: name, key: `${name}#${n}`, prepares }, () => {
    return `${aimed} ${within(world, { stream: `${name}.turns`, key: n }, { low: 1, high })}`;
  });
  const [who, turns] = value?.split(" ") ?? [];
  const node = nodeNamed(world, who);
  if (node === undefined) return false;
  const downFor = within(world, { stream: `${name}.down`, key: n }, { low: 0, high: downMax });
  world.crash(node, { how, afterTurns: Math.max(1, Number(turns) | 0), downFor });
  return true;
}
