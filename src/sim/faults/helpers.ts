import type { NodeId } from "../../core/base/brand.ts";
import { millisecond } from "../../core/base/units.ts";
import type { FaultControls } from "./fault-controls.ts";

/** The schedule of a repeating action. */
export interface Every {
  readonly first?: number;
  readonly min: number;
  readonly max: number;
}

/** Bounds on a duration. */
export interface Span {
  readonly min: number;
  readonly max: number;
}

/** How long a temporary fault lasts, unless the scenario overrides it. */
export const defaultDuration: Span = { min: 300 * millisecond, max: 3_000 * millisecond };

export interface DurationOption {
  readonly last?: Span;
}

/** The duration of occurrence `n` of a temporary fault. */
export function durationOf(world: FaultControls, name: string, n: number, last: Span): number {
  return within(world, { stream: `${name}.for`, key: n }, { low: last.min, high: last.max });
}

/**
 * For a fault that waits for a trigger. Occurrences become due at these intervals, and only the latest due
 * one counts.
 * @returns a function that takes the due occurrence's number, or returns undefined if none is due.
 */
export function dueOf(world: FaultControls, name: string, every: Every): () => number | undefined {
  let due: number | undefined;
  world.repeat(name, every, (n) => {
    due = n;
  });
  return () => {
    const n = due;
    due = undefined;
    return n;
  };
}

/** Picks a random element of `list`, determined by (stream, key). */
export function pick<T>(
  world: FaultControls,
  at: { readonly stream: string; readonly key: number },
  list: readonly T[],
): T | undefined {
  return list.length === 0 ? undefined : list[world.draw(at.stream, at.key) % list.length];
}

/** Picks a random integer in [low, high], determined by (stream, key). */
export function within(
  world: FaultControls,
  at: { readonly stream: string; readonly key: number },
  range: { readonly low: number; readonly high: number },
): number {
  const { low, high } = range;
  return high <= low ? low : low + (world.draw(at.stream, at.key) % (high - low + 1));
}

/**
 * Returns a function that picks integers in [low, high] for occurrence `key` of a fault, each from its own
 * stream.
 */
export function drawsOf(
  world: FaultControls,
  name: string,
  key: number,
): (stream: string, low: number, high: number) => number {
  return (stream, low, high) => within(world, { stream: `${name}.${stream}`, key }, { low, high });
}

/** A random order of `list`. */
export function shuffled<T>(
  world: FaultControls,
  at: { readonly stream: string; readonly key: number },
  list: readonly T[],
): T[] {
  const left = [...list];
  const out: T[] = [];
  for (let i = 0; left.length > 0; i++) {
    const [next] = left.splice(world.draw(`${at.stream}.order`, at.key * 16 + i) % left.length, 1);
    out.push(next as T);
  }
  return out;
}

/**
 * Decides on the leader as the target of occurrence `n` of a fault. Undefined if no leader is running.
 * @param prepares true if this only prepares the fault and does not count as an injection yet.
 */
export function runningLeader(
  world: FaultControls,
  name: string,
  n: number,
  prepares = false,
): NodeId | undefined {
  const value = world.decide({ kind: name, key: `${name}#${n}`, prepares }, () =>
    world.leader({ stream: name, key: n }),
  );
  const leader = nodeNamed(world, value);
  return leader !== undefined && world.isUp(leader) ? leader : undefined;
}

/**
 * Partitions a node from all other machines, in both directions. @returns a function that heals the
 * partition.
 */
export function isolate(world: FaultControls, node: NodeId): () => void {
  const others = world.machines.filter((other) => other !== node);
  const cuts = [world.cut([node], others), world.cut(others, [node])];
  return () => {
    for (const cut of cuts) cut.heal();
  };
}

/** A machine's id from a decision's value; undefined when a hand-edited list names none of this run. */
export function nodeNamed(world: FaultControls, name: string | undefined): NodeId | undefined {
  return world.machines.find((node) => node === name);
}
