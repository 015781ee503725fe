/**
 * The locks on one database file. A host has one process, so they are kept in its memory and end with it.
 * Sources: https://sqlite.org/lockingv3.html and https://sqlite.org/walformat.html
 */

export const levels = { none: 0, shared: 1, reserved: 2, pending: 3, exclusive: 4 } as const;
const slotFlags = { unlock: 1, exclusive: 8 } as const;

/** The methods that lock return a holder of a conflicting lock, or undefined if they succeed. */
export class Locks<Holder> {
  /** The slots of the WAL index are bit masks. */
  readonly #held = new Map<Holder, { level: number; slots: number; exclusiveSlots: number }>();

  get isReserved(): boolean {
    return [...this.#held.values()].some(({ level }) => level >= levels.reserved);
  }

  lock(holder: Holder, level: number): Holder | undefined {
    const own = this.#state(holder);
    if (own.level >= level) return undefined;
    const otherWith = (levelMin: number): Holder | undefined =>
      [...this.#held].find(([other, held]) => other !== holder && held.level >= levelMin)?.[0];
    const writer = otherWith(level === levels.shared ? levels.pending : levels.reserved);
    if (writer !== undefined) return writer;
    const reader = level === levels.exclusive ? otherWith(levels.shared) : undefined;
    if (reader === undefined) own.level = level;
    // A writer that waits for readers keeps new ones out.
    else if (own.level === levels.reserved) own.level = levels.pending;
    return reader;
  }

  unlock(holder: Holder, level: number): void {
    const own = this.#state(holder);
    own.level = Math.min(own.level, level);
  }

  /** Takes the arguments of `xShmLock`. */
  lockSlots(holder: Holder, first: number, count: number, flags: number): Holder | undefined {
    const own = this.#state(holder);
    const mask = ((1 << count) - 1) << first;
    if (flags & slotFlags.unlock) {
      own.slots &= ~mask;
      own.exclusiveSlots &= ~mask;
      return undefined;
    }
    const isExclusive = (flags & slotFlags.exclusive) !== 0;
    for (const [other, { slots, exclusiveSlots }] of this.#held)
      if (other !== holder && mask & (isExclusive ? slots : exclusiveSlots)) return other;
    own.slots |= mask;
    if (isExclusive) own.exclusiveSlots |= mask;
    return undefined;
  }

  release(holder: Holder): void {
    this.#held.delete(holder);
  }

  #state(holder: Holder): { level: number; slots: number; exclusiveSlots: number } {
    return this.#held.getOrInsertComputed(holder, () => ({
      level: levels.none,
      slots: 0,
      exclusiveSlots: 0,
    }));
  }
}
