/**
 * The corrupt ranges of a log, as a map from last index to first index. Only the leader can say what their
 * records are.
 */
export class CorruptIndexRanges {
  private readonly firsts = new Map<number, number>();

  get isEmpty(): boolean {
    return this.firsts.size === 0;
  }

  found(from: number, to: number): void {
    this.firsts.set(to, from);
  }

  repaired(from: number, to: number): void {
    for (const [last, first] of [...this.firsts]) {
      if (first > to || last < from) continue;
      this.firsts.delete(last);
      if (last > to) this.firsts.set(last, to + 1);
    }
  }

  /** Truncation removes the ranges together with their records. */
  truncate(from: number): void {
    for (const [last, first] of [...this.firsts]) {
      if (last < from) continue;
      this.firsts.delete(last);
      if (first < from) this.firsts.set(from - 1, first);
    }
  }

  has(index: number): boolean {
    for (const [last, first] of this.firsts) if (first <= index && index <= last) return true;
    return false;
  }

  clear(): void {
    this.firsts.clear();
  }
}
