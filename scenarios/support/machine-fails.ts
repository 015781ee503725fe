import { millisecond, second } from "#core/base/units";
import type { FaultControls } from "#sim/faults/fault-controls";

/**
 * Repeatedly crashes or pauses one machine of a kind under load. By the time it returns, others may have
 * taken over.
 */
export function machineFails(world: FaultControls, kind: string): void {
  const name = `${kind}-fails`;
  world.repeat(name, { min: 300 * millisecond, max: 3 * second }, (n) => {
    const chosen = world.decide({ kind: name, key: `${name}#${n}` }, () => {
      const candidates = world.machines.filter((node) => node.startsWith(kind) && world.hasStarted(node));
      return candidates[world.draw(name, n) % candidates.length];
    });
    const node = world.machines.find((one) => one === chosen);
    if (node === undefined) return;
    const drawn = world.draw(`${name}.how`, n);
    if (drawn % 2 === 0)
      return world.crash(node, {
        how: "kill",
        afterTurns: (drawn >>> 1) % 100,
        downFor: 300 * millisecond,
      });
    world.pause(node);
    world.after(1 * second + ((drawn >>> 1) % (6 * second)), () => world.resume(node));
  });
}
