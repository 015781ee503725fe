import type { FaultControls } from "../fault-controls.ts";
import {
  type DurationOption,
  defaultDuration,
  durationOf,
  type Every,
  nodeNamed,
  within,
} from "../helpers.ts";

/** The most free space that a filled disk has left. */
export const freeBytesMax: number = 80 * 1_024;

/**
 * Fills disks and frees them again: usually one disk, which is the leader's half of the time, and otherwise a
 * majority or all.
 */
export function fullDisk(
  world: FaultControls,
  every: Every,
  { last = defaultDuration, freeMax = freeBytesMax }: DurationOption & { readonly freeMax?: number },
): void {
  const name = "full-disk";
  world.repeat(name, every, (n) => {
    const value = world.decide({ kind: name, key: `${name}#${n}` }, () => victims(world, name, n).join(","));
    for (const who of value?.split(",") ?? []) {
      const node = nodeNamed(world, who);
      if (node === undefined || world.isFull(node)) continue;
      const key = n * 16 + world.machines.indexOf(node);
      world.fillDisk(node, within(world, { stream: `${name}.room`, key }, { low: 0, high: freeMax }));
      world.after(durationOf(world, name, key, last), () => world.fillDisk(node, Number.POSITIVE_INFINITY));
    }
  });
}

function victims(world: FaultControls, name: string, n: number): string[] {
  const { machines } = world;
  const targetsLeader = world.draw(`${name}.leader`, n) % 2 === 0;
  const first = targetsLeader ? world.leader({ stream: name, key: n }) : undefined;
  const from = world.draw(`${name}.who`, n) % machines.length;
  const start = first === undefined ? from : machines.indexOf(first);
  const roll = world.draw(`${name}.count`, n) % 8;
  const count = roll < 4 ? 1 : roll < 7 ? Math.floor(machines.length / 2) + 1 : machines.length;
  return machines.map((_, i) => machines[(start + i) % machines.length] as string).slice(0, count);
}
