import type { FaultControls } from "./fault-controls.ts";
import type { Every, Lasting } from "./names.ts";
import { lasting, lastsFor, nodeNamed, within } from "./names.ts";

/** The most free space that a filled disk has left. */
export const roomMax: number = 80 * 1_024;

/**
 * Fills disks and frees them again: usually one disk, which is the leader's half of the time, and otherwise a
 * majority or all.
 */
export function fullDisk(world: FaultControls, every: Every, { last = lasting }: Lasting): void {
  const name = "full-disk";
  world.repeat(name, every, (n) => {
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => victims(world, name, n).join(","));
    for (const who of value?.split(",") ?? []) {
      const node = nodeNamed(world, who);
      if (node === undefined || world.isFull(node)) continue;
      const key = n * 16 + world.machines.indexOf(node);
      world.fillDisk(node, within(world, { stream: `${name}.room`, key }, { low: 0, high: roomMax }));
      world.after(lastsFor(world, name, key, last), () => world.fillDisk(node, Number.POSITIVE_INFINITY));
    }
  });
}

function victims(world: FaultControls, name: string, n: number): string[] {
  const { machines } = world;
  const led = world.draw(`${name}.leader`, n) % 2 === 0;
  const first = led ? world.leader({ stream: name, key: n }) : undefined;
  const from = world.draw(`${name}.who`, n) % machines.length;
  const start = first === undefined ? from : machines.indexOf(first);
  const chance = world.draw(`${name}.count`, n) % 8;
  const count = chance < 4 ? 1 : chance < 7 ? Math.floor(machines.length / 2) + 1 : machines.length;
  return machines.map((_, i) => machines[(start + i) % machines.length] as string).slice(0, count);
}
