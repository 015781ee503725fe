import type { WorkloadWorld } from "../scenario.ts";

/** Seeded choices from one random stream. */
export class Dice {
  private readonly world: Pick<WorkloadWorld, "draw">;
  private readonly stream: string;
  private count = 0;

  constructor(world: Pick<WorkloadWorld, "draw">, stream: string) {
    this.world = world;
    this.stream = stream;
  }

  below(limit: number): number {
    return this.world.draw(this.stream, this.count++) % limit;
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0;
  }

  pick<const T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)] as T;
  }
}
