/** What the search needs from each place that holds data. */
import type { Postponement } from "../postponement.ts";
import type { Task } from "../task.ts";

/** The unit in which data is compared. Redis keys and calls to stand-ins are presented as rows too. */
export interface Row {
  readonly table: string;
  readonly cells: Readonly<Record<string, unknown>>;
  /** The id that the database has given it, if equal runs get equal ids. */
  readonly reusedId?: unknown;
  /** Whether it has a time to live. */
  readonly expires?: boolean;
}

/** The unit in which data is restored: a row, a Redis key, or the state of a stand-in. */
export interface Item {
  /** Equal for equal items of one store. */
  readonly id: string;
  rows(): readonly Row[];
}

export interface Changes<Of = Item> {
  readonly removed: readonly Of[];
  readonly added: readonly Of[];
}

/** What a statement or a call does. A store may add to its lists until the statement has ended. */
export interface Footprint {
  /** Its text without its values. */
  readonly shape: string;
  readonly reads: readonly string[];
  readonly writes: readonly string[];
  /** The tables in which it locks rows without changing them, and other locks. */
  readonly locks: readonly string[];
  /** Set unless the lists are known to be complete. It may then also read, or read and write, any table of its store. */
  readonly unknown?: "reads" | "writes" | undefined;
  readonly control?: "begin" | "commit" | "rollback" | undefined;
  /** Whether it waits for work, however long that takes. */
  readonly isBlocking?: boolean;
}

/** The cost of each method depends on the amount of data that has changed, not on the amount that is stored. */
export interface Store<Own extends Item = Item> {
  /** The `to` of its statements or calls in the timeline. */
  readonly target: string;
  readonly kind: "postgres" | "sqlite" | "redis" | "jobs" | "stand-in";
  /** Begins to track the tables that are not tracked yet. Their present rows count as unchanged. */
  watch(): Task;
  /** By table, a text that changes with its columns, as of the last `watch`. */
  readonly layouts?: ReadonlyMap<string, string>;
  /** What has been committed since the previous call. An update is a removal and an addition. */
  takeChanges(): Task<Changes<Own>>;
  /**
   * Changes the data without side effects. `takeChanges` has just been called, and will not report this.
   * @throws StoreError without an effect, also if the service has written since.
   */
  apply(changes: Changes<Own>): Task;
  /** @returns the item with later due times, or an equal one if it has none. */
  postponed?(item: Own, postponement: Postponement): Own;
  /** All rows of these tables, whether or not they have changed. */
  rowsIn?(tables: RegExp): Task<Row[]>;
  footprint(text: string, values: readonly unknown[]): Footprint;
  /** `recording` makes the store generate the ids that it did at first, and `replaying` ids that it never has. */
  generateIdsFor?(phase: "recording" | "replaying"): Task;
  /** Whether a restart of the service loses the data. */
  readonly isInMemory?: boolean;
}

/** A store cannot be read or restored. */
export class StoreError extends Error {}
