import { SnapshotMap } from "../commitlog/snapshot-map.ts";
import { deepCopy } from "./deep-copy.ts";

interface StoredValue<V> {
  /** The key's insertion order, which a snapshot alone would not preserve. */
  readonly order: number;
  readonly value: V;
}

/**
 * Part of a program's state: a map that survives restarts and is the same on every node. It iterates in
 * insertion order. Values must be representable in JSON.
 *
 * A command gets the stored objects, and may edit them: copies would change what existing programs compute
 * from their logs. A snapshot in progress keeps the value from before the command. Outside a command every
 * read returns a new copy.
 */
export class StateMap<V> implements Iterable<[string, Readonly<V>]> {
  private readonly map = new SnapshotMap<StoredValue<V>>();
  private readonly name: string;
  private added = 0;
  /** Reverts the changes of the running command, last one first; undefined outside a command. */
  private undo: (() => void)[] | undefined;

  constructor(name: string) {
    this.name = name;
  }

  get size(): number {
    return this.map.size;
  }

  has(key: string): boolean {
    return this.map.has(key);
  }

  get(key: string): Readonly<V> | undefined {
    const kept = this.map.get(key);
    return kept && this.valueForCaller(key, kept.value);
  }

  private valueForCaller(key: string, stored: V): V {
    if (typeof stored !== "object" || stored === null) return stored;
    if (this.undo === undefined) return deepCopy(stored);
    this.map.beforeEdit(key, deepCopy);
    return stored;
  }

  /** @throws TypeError unless a command is being executed. */
  set(key: string, value: V): this {
    const before = this.map.get(key);
    this.recordUndo(() => {
      if (before === undefined) this.map.delete(key);
      else this.replace(key, before.value);
    });
    this.preserveForRollback(key);
    this.put(key, { order: before?.order ?? this.added, value });
    return this;
  }

  /** @returns whether there was such a key. */
  delete(key: string): boolean {
    const before = this.map.get(key);
    if (before === undefined) return false;
    this.recordUndo(() => this.put(key, { order: this.added, value: before.value }));
    this.preserveForRollback(key);
    return this.map.delete(key);
  }

  /** A rollback stores the old object again, and a later command may edit it, so a snapshot needs a copy. */
  private preserveForRollback(key: string): void {
    this.map.beforeEdit(key, deepCopy);
  }

  private recordUndo(undo: () => void): void {
    if (this.undo === undefined)
      throw new TypeError(`the map ${this.name} is part of the state, which only execute may change`);
    this.undo.push(undo);
  }

  /** For `Program`: a command begins. */
  begin(): void {
    this.undo = [];
  }

  /** For `Program`: the command has ended. */
  end(outcome: "commit" | "roll-back"): void {
    if (outcome === "roll-back") for (const revert of this.undo?.reverse() ?? []) revert();
    this.undo = undefined;
  }

  /** Changes the value of a key that exists, and keeps its position. */
  private replace(key: string, value: V): void {
    const kept = this.map.get(key);
    if (kept !== undefined) this.map.set(key, { order: kept.order, value });
  }

  *keys(): IterableIterator<string> {
    yield* this.map.keys();
  }

  *values(): IterableIterator<Readonly<V>> {
    for (const [, value] of this.entries()) yield value;
  }

  *entries(): IterableIterator<[string, Readonly<V>]> {
    for (const [key, { value }] of this.map.entries()) yield [key, this.valueForCaller(key, value)];
  }

  [Symbol.iterator](): IterableIterator<[string, Readonly<V>]> {
    return this.entries();
  }

  private put(key: string, kept: StoredValue<V>): void {
    this.map.set(key, kept);
    this.added = Math.max(this.added, kept.order + 1);
  }

  /** A point-in-time view of all entries, for `restore`. */
  snapshot(): IterableIterator<[string, StoredValue<V>]> {
    return this.map.snapshot();
  }

  /** Replaces the content with a snapshot's entries. */
  restore(entries: [string, StoredValue<V>][]): void {
    for (const key of [...this.map.keys()]) this.map.delete(key);
    this.added = 0;
    for (const [key, kept] of entries.sort(([, a], [, b]) => a.order - b.order)) this.put(key, kept);
  }
}
