import { assert, required } from "../base/assert.ts";
import { type Cell, OrderedCells } from "./ordered-cells.ts";

interface Snapshot<V> {
  readonly number: number;
  /** The last cell visited. */
  at: Cell<V> | undefined;
  /** The number of keys not yet emitted. */
  remaining: number;
  /** The old values of keys that were changed or deleted before the snapshot reached them. */
  readonly preserved: [string, V][];
}

/**
 * The most changed cells to skip per emitted value. Each of them has preserved a value, so there is always
 * one to emit.
 */
const skippedMax = 64;

/**
 * A map that can be snapshotted while it changes. A snapshot yields every key with the value that it had when
 * the snapshot began, however long that takes. Nothing is copied up front: an old value is preserved only if
 * it is replaced before the snapshot reaches it.
 *
 * Replace values, or call `beforeEdit` before changing one in place.
 */
export class SnapshotMap<V> {
  private readonly cells = new OrderedCells<V>();
  private last = 0;
  private snapshotting: Snapshot<V> | undefined;

  get size(): number {
    return this.cells.size;
  }

  get(key: string): V | undefined {
    return this.cells.get(key)?.value;
  }

  has(key: string): boolean {
    return this.cells.get(key) !== undefined;
  }

  set(key: string, value: V): void {
    const cell = this.cells.get(key);
    if (cell === undefined) return this.cells.add(key, value, this.last);
    this.preserve(cell);
    cell.value = value;
  }

  /** Preserves a copy of the value if a snapshot in progress still needs it. */
  beforeEdit(key: string, copy: (value: V) => V): void {
    const cell = this.snapshotting === undefined ? undefined : this.cells.get(key);
    if (cell !== undefined) this.preserve(cell, copy);
  }

  /** @returns whether there was such a key. */
  delete(key: string): boolean {
    const cell = this.cells.get(key);
    if (cell === undefined) return false;
    this.preserve(cell);
    const { snapshotting } = this;
    // Move the cursor back, so that it never rests on a removed cell.
    if (snapshotting?.at === cell) snapshotting.at = cell.before;
    this.cells.remove(cell);
    return true;
  }

  /**
   * Deletes a key that exists.
   * @returns a function that puts it back in its position. Call it only after all later changes are undone, and
   * before a snapshot begins or advances.
   */
  deleteUndoably(key: string): () => void {
    const cell = required(this.cells.get(key), "only a key that exists is deleted undoably");
    const { snapshotting } = this;
    const at = snapshotting?.at;
    this.delete(key);
    return () => {
      this.cells.reinsert(cell);
      if (snapshotting !== undefined) snapshotting.at = at;
    };
  }

  /** In insertion order. */
  *keys(): IterableIterator<string> {
    for (const [key] of this.entries()) yield key;
  }

  *entries(): IterableIterator<[string, V]> {
    for (let cell = this.cells.next(undefined); cell !== undefined; cell = this.cells.next(cell))
      yield [cell.key, cell.value];
  }

  /**
   * Yields every key and its value as of this call, once each. One snapshot at a time: it ends when it is
   * exhausted, or on `return`, which `for ... of` calls on an early exit.
   */
  snapshot(): IterableIterator<[string, V]> {
    assert(this.snapshotting === undefined, "a map is written out by one snapshot at a time");
    this.last += 1;
    const snapshot = { number: this.last, at: undefined, remaining: this.size, preserved: [] };
    this.snapshotting = snapshot;
    const end = (): IteratorResult<[string, V]> => {
      if (this.snapshotting === snapshot) this.snapshotting = undefined;
      return { done: true, value: undefined };
    };
    const iterator: IterableIterator<[string, V]> = {
      next: () => {
        const value = this.snapshotting === snapshot ? this.nextOf(snapshot) : undefined;
        return value === undefined ? end() : { done: false, value };
      },
      return: end,
      [Symbol.iterator]: () => iterator,
    };
    return iterator;
  }

  private preserve(cell: Cell<V>, copy?: (value: V) => V): void {
    const snapshot = this.snapshotting;
    if (snapshot === undefined || cell.visitedEpoch === snapshot.number) return;
    cell.visitedEpoch = snapshot.number;
    snapshot.preserved.push([cell.key, copy === undefined ? cell.value : copy(cell.value)]);
  }

  private nextOf(snapshot: Snapshot<V>): [string, V] | undefined {
    if (snapshot.remaining === 0) return undefined;
    snapshot.remaining -= 1;
    // Stop once only preserved values remain: the later cells were added after the snapshot began.
    for (
      let skipped = 0;
      skipped < skippedMax && snapshot.preserved.length <= snapshot.remaining;
      skipped++
    ) {
      const cell = this.cells.next(snapshot.at);
      assert(cell !== undefined, "a key that the snapshot has not emitted is preserved or still in the map");
      snapshot.at = cell;
      if (cell.visitedEpoch === snapshot.number) continue;
      cell.visitedEpoch = snapshot.number;
      return [cell.key, cell.value];
    }
    return snapshot.preserved.pop();
  }
}
