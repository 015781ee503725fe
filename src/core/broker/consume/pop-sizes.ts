/** Maximum messages per pop. */
export const popMessagesMax = 32;

/**
 * How many messages the next pop of a consumer group may take. Queues do not know the sizes of their
 * messages, so a pop can take more than its response holds. The surplus goes to the next pop, which costs log
 * entries. To keep that rare, the next pop takes only as many as fitted, and the number doubles while
 * everything fits.
 */
export class PopSizes {
  private readonly reduced = new Map<string, number>();

  countMax(group: string, topic: string): number {
    return this.reduced.get(`${group}@${topic}`) ?? popMessagesMax;
  }

  /** @param fitted how many of the `taken` messages fitted into the response. */
  record(
    group: string,
    topic: string,
    { taken, fitted }: { readonly taken: number; readonly fitted: number },
  ): void {
    const next = fitted < taken ? Math.max(1, fitted) : Math.max(2 * taken, this.countMax(group, topic));
    if (next < popMessagesMax) this.reduced.set(`${group}@${topic}`, next);
    else this.reduced.delete(`${group}@${topic}`);
  }
}
