import type { StateTables, Table } from "./state-tables.ts";

/** The holder of a queue lock. */
export interface Grant {
  readonly client: string;
  /** The commit log offset of the entry that granted it. */
  readonly version: number;
}

/** A lock's key, and the version of the grant that the leader found; -1 if there was none. */
export type LockVersion = readonly [key: string, version: number];

/** Each step has no effect on a lock that has been granted again since the leader looked. */
export interface LockChange {
  readonly client: string;
  /** Locks that were released, or have expired. */
  readonly drops: readonly LockVersion[];
  /** Locks that go to the client. */
  readonly takes: readonly LockVersion[];
}

/** The holders of queue locks, from format 4. Only the leader knows when the locks expire. */
export class LockTable {
  readonly grants: Table<Grant>;

  constructor(tables: StateTables) {
    this.grants = tables.define("locks");
  }

  apply({ client, drops, takes }: LockChange, commitLogOffset: number): void {
    const isCurrent = ([key, version]: LockVersion): boolean =>
      (this.grants.get(key)?.version ?? version) === version;
    for (const [key] of drops.filter(isCurrent)) this.grants.delete(key);
    for (const [key] of takes.filter(isCurrent)) this.grants.set(key, { client, version: commitLogOffset });
  }
}
