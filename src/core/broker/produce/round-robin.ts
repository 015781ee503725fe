/** More than one broker group can have. Above it, all topics start again. */
const topicsMax = 131_072;

/** A round robin for each topic. With one counter, a regular sequence of topics would map each to a fixed subset. */
export class RoundRobin {
  private readonly turns = new Map<string, number>();
  /** The turns of all topics. A new topic starts here, so that first messages are spread too. */
  private total = 0;

  /** @returns the position, below `count`, that is next for the topic. */
  peek(topic: string, count: number): number {
    return (this.turns.get(topic) ?? this.total) % count;
  }

  advance(topic: string): void {
    const turn = this.turns.get(topic);
    if (turn === undefined && this.turns.size === topicsMax) this.turns.clear();
    this.turns.set(topic, (turn ?? this.total) + 1);
    this.total += 1;
  }
}
