import { SnapshotMap } from "../commitlog/snapshot-map.ts";
import { deepCopy } from "./deep-copy.ts";
import { Refusal } from "./json-outcome.ts";
import { jsonCopy, NotJson, refuseOpaque } from "./json-value.ts";

/**
 * How a command is executed. A log is replayed, so neither may ever change.
 * - `strict`: the command edits copies. They are checked and stored when it succeeds, and a refusal leaves no trace.
 * - `legacy`, for the entries before a log's switch to format 8: the command edits the stored objects, and may store
 *   any value. A refusal keeps edits in place, and moves a key that was deleted to the end.
 */
export type Rules = "strict" | "legacy";

interface Execution {
  readonly rules: Rules;
  /** Reverts the command's changes, last one first. */
  readonly undo: (() => void)[];
  /** Under strict rules: the keys whose values the command holds, and so may edit. No other value ever changes. */
  readonly held: Set<string>;
}

/** A refusal must fit into an outcome. */
const shownKeyCharsMax = 200;

interface StoredValue<V> {
  /** The key's insertion order, which a snapshot alone would not preserve. */
  readonly order: number;
  readonly value: V;
}

/**
 * Part of a program's state: a map that survives restarts and is the same on every node. It iterates in
 * insertion order. Values consist of null, booleans, finite numbers, strings, arrays and plain objects.
 *
 * A command may edit the values that it reads or sets. They are stored when it succeeds, and discarded when it
 * is refused. Outside a command every read returns a new copy.
 */
export class StateMap<V> implements Iterable<[string, Readonly<V>]> {
  private readonly map = new SnapshotMap<StoredValue<V>>();
  private readonly name: string;
  private added = 0;
  /** Undefined outside a command. */
  private execution: Execution | undefined;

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
    const { execution } = this;
    if (execution === undefined) return deepCopy(stored);
    if (execution.rules === "legacy") {
      this.preserveForSnapshot(key);
      return stored;
    }
    if (execution.held.has(key)) return stored;
    const copy = workingCopy(stored);
    this.set(key, copy);
    return copy;
  }

  /** @throws TypeError unless a command is being executed. */
  set(key: string, value: V): this {
    const { rules, undo, held } = this.running();
    if (rules === "strict" && typeof key !== "string" && !Number.isFinite(key))
      throw new Refusal(
        `a key of the map ${this.name} must be a string, not ${key === null ? key : typeof key}`,
      );
    const before = this.map.get(key);
    undo.push(() => {
      if (before === undefined) this.map.delete(key);
      else this.replace(key, before.value);
    });
    if (rules === "strict") held.add(key);
    else this.preserveForSnapshot(key);
    this.put(key, { order: before?.order ?? this.added, value });
    return this;
  }

  /** @returns whether there was such a key. */
  delete(key: string): boolean {
    const before = this.map.get(key);
    if (before === undefined) return false;
    const { rules, undo } = this.running();
    if (rules === "strict") undo.push(this.map.deleteUndoably(key));
    else {
      undo.push(() => this.put(key, { order: this.added, value: before.value }));
      this.preserveForSnapshot(key);
      this.map.delete(key);
    }
    return true;
  }

  /** Under legacy rules, this command may edit the stored object, and after a rollback so may a later one. */
  private preserveForSnapshot(key: string): void {
    this.map.beforeEdit(key, deepCopy);
  }

  private running(): Execution {
    if (this.execution !== undefined) return this.execution;
    throw new TypeError(`the map ${this.name} is part of the state, which only execute may change`);
  }

  /** For `Program`: a command begins. */
  begin(rules: Rules = "strict"): void {
    this.execution = { rules, undo: [], held: new Set() };
  }

  /**
   * For `Program`: the command has succeeded. Its values become what a snapshot would restore, so that a node that
   * restores one has the same state as the others.
   * @throws Refusal for a value that JSON does not preserve.
   */
  prepare(): void {
    for (const key of this.running().held) {
      const kept = this.map.get(key);
      if (kept === undefined) continue;
      try {
        this.replace(key, jsonCopy(kept.value));
      } catch (error) {
        if (!(error instanceof NotJson)) throw error;
        throw new Refusal(error.describe(`${this.name}[${JSON.stringify(key).slice(0, shownKeyCharsMax)}]`));
      }
    }
  }

  /** For `Program`: the command has ended. */
  end(outcome: "commit" | "roll-back"): void {
    if (outcome === "roll-back") for (const revert of this.execution?.undo.reverse() ?? []) revert();
    this.execution = undefined;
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

/** A legacy command may have stored any value. */
function workingCopy<V>(stored: V): V {
  try {
    return jsonCopy(stored);
  } catch (error) {
    if (!(error instanceof NotJson)) throw error;
    return legacyCopy(stored);
  }
}

/**
 * A Date, an instance of a class and the like become their JSON, which is what a node has that has restored a snapshot.
 * Otherwise only that node would accept the command. A Set or the like, whose content JSON would lose, stays intact, so
 * that a command can replace it.
 */
function legacyCopy<V>(stored: V): V {
  try {
    return JSON.parse(JSON.stringify([stored], refuseOpaque))[0];
  } catch {
    return deepCopy(stored);
  }
}
