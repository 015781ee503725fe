import { assert } from "./assert.ts";

const slotsMin = 16;
const free = -1;

/**
 * A map with non-negative integer keys, for high-churn data such as in-flight calls, requests and frames.
 *
 * A `Map` that fills up with deleted entries gets a new table, and the old table points to it. Once one table
 * is promoted to the old generation, it keeps all its successors and their contents alive until a full
 * collection: half of a busy client's allocations survived every minor collection. This map reuses its slots
 * instead.
 *
 * It uses Robin Hood hashing (Celis, Larson and Munro, 1985) with linear probing. The entry furthest from its
 * home slot wins a collision, so a search can stop at the first entry with a shorter probe distance.
 * Consecutive keys never collide. The table never shrinks.
 */
export class NumberMap<T> {
  private keys: number[] = new Array<number>(slotsMin).fill(free);
  private slotValues: (T | undefined)[] = new Array<T | undefined>(slotsMin).fill(undefined);
  private count = 0;

  get size(): number {
    return this.count;
  }

  /** The distance from a key's home slot to `slot`. */
  private distance(key: number, slot: number): number {
    const slots = this.keys.length;
    const home = key % slots;
    return slot >= home ? slot - home : slot + slots - home;
  }

  /** @returns -1 if the key is absent. */
  private slotOf(key: number): number {
    const { keys } = this;
    const slots = keys.length;
    let slot = key % slots;
    for (let probeDistance = 0; ; probeDistance++) {
      const residentKey = keys[slot] as number;
      if (residentKey === key) return slot;
      if (residentKey === free || this.distance(residentKey, slot) < probeDistance) return -1;
      slot = slot + 1 === slots ? 0 : slot + 1;
    }
  }

  get(key: number): T | undefined {
    const slot = this.slotOf(key);
    return slot < 0 ? undefined : this.slotValues[slot];
  }

  has(key: number): boolean {
    return this.slotOf(key) >= 0;
  }

  set(key: number, value: T): void {
    assert(Number.isSafeInteger(key) && key >= 0, "keys are non-negative integers");
    const slot = this.slotOf(key);
    if (slot >= 0) {
      this.slotValues[slot] = value;
      return;
    }
    if (2 * (this.count + 1) > this.keys.length) this.grow();
    this.put(key, value);
    this.count += 1;
  }

  /** Inserts an absent key, displacing entries that have a shorter probe distance. */
  private put(newKey: number, newValue: T | undefined): void {
    const { keys, slotValues } = this;
    const slots = keys.length;
    let key = newKey;
    let value = newValue;
    let slot = key % slots;
    for (let probeDistance = 0; ; probeDistance++) {
      const residentKey = keys[slot] as number;
      const other = slotValues[slot];
      const residentDistance = residentKey === free ? -1 : this.distance(residentKey, slot);
      if (residentDistance < probeDistance) {
        keys[slot] = key;
        slotValues[slot] = value;
        if (residentKey === free) return;
        key = residentKey;
        value = other;
        probeDistance = residentDistance;
      }
      slot = slot + 1 === slots ? 0 : slot + 1;
    }
  }

  /** @returns whether the key was present. */
  delete(key: number): boolean {
    const { keys, slotValues } = this;
    const slots = keys.length;
    let gap = this.slotOf(key);
    if (gap < 0) return false;
    // Shift the following entries back, up to the first one that is in its home slot.
    for (;;) {
      const next = gap + 1 === slots ? 0 : gap + 1;
      const residentKey = keys[next] as number;
      if (residentKey === free || this.distance(residentKey, next) === 0) break;
      keys[gap] = residentKey;
      slotValues[gap] = slotValues[next];
      gap = next;
    }
    keys[gap] = free;
    slotValues[gap] = undefined;
    this.count -= 1;
    return true;
  }

  /** The values in ascending key order. */
  values(): T[] {
    const keys = this.keys.filter((key) => key !== free).sort((a, b) => a - b);
    return keys.map((key) => this.get(key) as T);
  }

  private grow(): void {
    const { keys, slotValues } = this;
    this.keys = new Array<number>(2 * keys.length).fill(free);
    this.slotValues = new Array<T | undefined>(2 * keys.length).fill(undefined);
    for (const [at, key] of keys.entries()) if (key !== free) this.put(key, slotValues[at]);
  }
}
