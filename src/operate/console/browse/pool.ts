interface Slot<T> {
  readonly value: T;
  users: number;
  timer?: NodeJS.Timeout;
}

const idleMs = 30_000;

/** Shares one client per key, and closes it once it has been unused for a while. */
export class Pool<T extends { close(): Promise<void> }> {
  private readonly slots = new Map<string, Slot<T>>();

  /** @param until the client is in use until this is aborted. */
  take(key: string, until: AbortSignal, create: () => T): T {
    until.throwIfAborted();
    const slot = this.slots.getOrInsertComputed(key, () => ({ value: create(), users: 0 }));
    clearTimeout(slot.timer);
    slot.users += 1;
    const expire = (): void => {
      this.slots.delete(key);
      void slot.value.close();
    };
    const release = (): void => {
      slot.users -= 1;
      if (slot.users === 0) slot.timer = setTimeout(expire, idleMs).unref();
    };
    until.addEventListener("abort", release, { once: true });
    return slot.value;
  }

  async close(): Promise<void> {
    await Promise.all([...this.slots.values()].map(({ value }) => value.close()));
  }
}
