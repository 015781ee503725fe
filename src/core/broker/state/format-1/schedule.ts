/** The due times of the delayed messages that have not reached their queues yet, by the commit log offset of their first entry. */
export class Schedule {
  private waiting = new Map<number, number>();

  get size(): number {
    return this.waiting.size;
  }

  /** @param due milliseconds since the Unix epoch. */
  add({ commitLogOffset, due }: { readonly commitLogOffset: number; readonly due: number }): void {
    this.waiting.set(commitLogOffset, due);
  }

  /** @returns false if the message was not waiting. */
  remove(commitLogOffset: number): boolean {
    return this.waiting.delete(commitLogOffset);
  }

  /** Drops the messages whose entries have been deleted from the log. */
  dropBefore(end: number): void {
    for (const commitLogOffset of this.waiting.keys()) {
      // The map is in commit log order.
      if (commitLogOffset >= end) break;
      this.remove(commitLogOffset);
    }
  }

  save(): readonly (readonly [number, number])[] {
    return [...this.waiting];
  }

  load(saved: ReturnType<Schedule["save"]>): void {
    this.waiting = new Map(saved);
  }
}
