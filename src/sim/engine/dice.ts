import type { ClientHost, WorkloadWorld } from "./scenario.ts";

/** Seeded choices from one stream of random numbers. */
export class Dice {
  private readonly next: (key: number) => number;
  private drawn = 0;

  constructor(next: (key: number) => number) {
    this.next = next;
  }

  /** From 0 to `count` - 1. */
  below(count: number): number {
    return this.next(this.drawn++) % Math.max(1, Math.floor(count));
  }

  between(low: number, high: number): number {
    return Math.floor(low) + this.below(high - low + 1);
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0;
  }

  pick<const T>(items: readonly T[]): T {
    return items[this.below(items.length)] as T;
  }

  list<T>(lengthMax: number, item: () => T): T[] {
    return Array.from({ length: this.below(lengthMax + 1) }, item);
  }

  /** Runs one of the choices, with a probability that is proportional to its weight. */
  weighted<T>(choices: readonly (readonly [weight: number, run: () => T])[]): T {
    let left = this.below(choices.reduce((sum, [weight]) => sum + weight, 0));
    for (const [weight, run] of choices) {
      left -= weight;
      if (left < 0) return run();
    }
    throw new RangeError("no choice has a weight");
  }
}

/** The choices of one named stream of a run. */
export function worldDice(world: Pick<WorkloadWorld, "draw">, stream: string): Dice {
  return new Dice((key) => world.draw(stream, key));
}

/** The choices of one activity of a process. They do not depend on other processes, which helps shrinking. */
export function processDice(
  { random, process }: Pick<ClientHost, "random" | "process">,
  activity: string,
): Dice {
  const stream = `${activity}.${process.life}`;
  return new Dice((key) => random.draw(stream, key));
}
