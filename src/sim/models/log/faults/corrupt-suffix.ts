import { millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { type CorruptionKind, corruptionKinds } from "../../../faults/fault-controls.ts";
import { drawsOf, type Every, isolate, nodeNamed, pick } from "../../../faults/helpers.ts";

const kinds: readonly CorruptionKind[] = ["headers", "header", "record", "body", "sector"];
/** Long enough for several unreplicated batches and for a new election. */
const isolatedMin = 600 * millisecond;
const isolatedMax = 1_500 * millisecond;
const downMax = 200 * millisecond;
/** After its restart, the node stays isolated with its corrupt log for up to this long. */
const isolatedAfterRestartMax = 100 * millisecond;

/**
 * Isolates the leader from the other nodes but not from its clients, then crashes it and corrupts its
 * unreplicated entries. No peer has those entries, so they cannot be repaired. The corruption disappears only
 * when the next leader truncates them.
 */
export function corruptSuffix(world: FaultControls, every: Every): void {
  const name = "rot-tail";
  world.repeat(name, every, (n) => {
    const at = { stream: name, key: n };
    const value = world.decide({ kind: name, key: `${name}#${n}`, prepares: true }, () => {
      const leader = world.leader(at);
      if (leader === undefined || !world.mayHarm(leader)) return undefined;
      const kind = pick(world, { stream: `${name}.kind`, key: n }, kinds);
      return `${leader} ${kind} ${world.draw(`${name}.where`, n)}`;
    });
    const [who, what, where] = value?.split(" ") ?? [];
    const node = nodeNamed(world, who);
    const kind = corruptionKinds.find((one) => one === what);
    if (node === undefined || kind === undefined || !world.isUp(node)) return;
    const draw = drawsOf(world, name, n);
    const heal = isolate(world, node);
    const alone = draw("for", isolatedMin, isolatedMax);
    const down = draw("down", 0, downMax);
    world.after(alone, () => {
      world.crash(node, { how: "kill" });
      if (world.damage(node, kind, Number(where) >>> 0)) world.struck();
      world.after(down, () => world.restart(node));
    });
    world.after(alone + down + draw("lonely", 0, isolatedAfterRestartMax), heal);
  });
}
