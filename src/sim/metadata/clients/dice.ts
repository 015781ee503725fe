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

  pick<T>(items: readonly T[]): T {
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
