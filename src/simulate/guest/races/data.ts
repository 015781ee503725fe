/** All data of a run, which can be compared with an earlier state and restored to it. */
import { posix } from "node:path";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { findDatabase } from "../databases/database.ts";
import type { Connection } from "../databases/sqlite/connection.ts";
import type { Guest } from "../guest.ts";
import type { RunState } from "../run/run-state.ts";
import type { Supervisor } from "../run/supervisor.ts";
import type { Postponement } from "./postponement.ts";
import type { Queues } from "./queues.ts";
import { JobsStore } from "./stores/jobs.ts";
import { type Ask, PostgresStore } from "./stores/postgres.ts";
import { RedisStore } from "./stores/redis.ts";
import { SqliteStore } from "./stores/sqlite.ts";
import { SqliteAccess } from "./stores/sqlite-access.ts";
import { StandInStore } from "./stores/stand-in.ts";
import { type Changes, type Item, type Row, type Store, StoreError } from "./stores/store.ts";
import { sleep, type Task } from "./task.ts";
import { type Span, wallMs } from "./times.ts";

/** The rows that a run has changed. Of a queue, it has only the jobs that have not completed. */
export interface RowChanges extends Changes<Row>, Span {}

interface Counted {
  readonly store: Store;
  readonly item: Item;
  /** Negative for an item that was removed. Never 0. */
  readonly count: number;
}

/** How the data differs from what it was when the watch began. */
export type State = ReadonlyMap<string, Counted>;

interface SchemaChanges {
  readonly added: string[];
  /** The tables whose columns have changed. Their rows in earlier states cannot be restored. */
  readonly altered: string[];
}

/** A lock that is held for this long belongs to a transaction that the service has abandoned. */
const lockWaitMax: Micros = 30 * second;
const restoreAttemptsMax = 10;

export class Data {
  readonly stores: Store[] = [];
  readonly jobs: JobsStore;
  private readonly run: RunState;
  private readonly sqliteStores = new Map<string, SqliteStore>();
  private supervisors: ReadonlyMap<string, Supervisor> = new Map();
  /** As of the last `capture` or `restore`. */
  private current = new Map<string, Counted>();

  constructor(run: RunState) {
    this.run = run;
    this.jobs = new JobsStore(run);
  }

  /** Includes the journals of a database. */
  isSqliteFile(host: string, path: string): boolean {
    return this.sqliteStores.has(`${host}:${path.replace(/-(wal|shm|journal)$/, "")}`);
  }

  sqliteConnected(guest: Guest, connection: Connection): void {
    const path = connection.location("main");
    const key = `${guest.host.name}:${path}`;
    let store = this.sqliteStores.get(key);
    if (store === undefined) {
      const target = posix.basename(connection.options.path) || ":memory:";
      const access = new SqliteAccess(path, () => this.supervisors.get(guest.host.name)?.guest);
      store = new SqliteStore(target, this.sqliteStores.size === 0 ? "" : `${target}:`, access);
      this.sqliteStores.set(key, store);
    }
    store.connected(guest, connection);
  }

  /** @param killService ends the transactions that block the search. */
  *open(supervisors: ReadonlyMap<string, Supervisor>, killService: () => void): Task {
    const { run, stores } = this;
    this.supervisors = supervisors;
    const askOf =
      (name: string, host: string): Ask =>
      (statement, parameters, done) => {
        let isDone = false;
        const onResult: typeof done = (result) => {
          isDone = true;
          done(result);
        };
        findDatabase(name)?.query({ host, statement, parameters }, onResult, () =>
          run.after(lockWaitMax, () => isDone || killService()),
        );
      };
    for (const { name, database, standIn } of run.plan.hosts) {
      const redisData = findDatabase(name)?.redisData;
      if (redisData !== undefined) stores.push(new RedisStore(name, redisData));
      if (standIn !== undefined) stores.push(new StandInStore(name, supervisors.get(name) as Supervisor));
      if (database?.kind !== "postgres") continue;
      const isFirst = !stores.some(({ kind }) => kind === "postgres");
      stores.push(new PostgresStore(name, isFirst ? "" : `${name}:`, askOf(name, name)));
      for (const other of yield* PostgresStore.databasesOf(askOf(name, name)))
        stores.push(new PostgresStore(name, `${other}:`, askOf(name, `${name}:${other}`)));
    }
    stores.push(this.jobs);
    yield* this.watch();
  }

  get hasNewFiles(): boolean {
    return [...this.sqliteStores.values()].some((store) => !this.stores.includes(store));
  }

  /** Adds the SQLite files and the tables that have appeared since the last call. */
  *watch(): Task<SchemaChanges> {
    this.stores.push(...[...this.sqliteStores.values()].filter((store) => !this.stores.includes(store)));
    const changes: SchemaChanges = { added: [], altered: [] };
    for (const store of this.stores) {
      const before = new Map(store.layouts);
      yield* store.watch();
      for (const [table, layout] of store.layouts ?? [])
        if (before.get(table) !== layout) changes[before.has(table) ? "altered" : "added"].push(table);
    }
    return changes;
  }

  *capture(): Task<State> {
    for (const store of this.stores) yield* this.captureStore(store);
    return new Map(this.current);
  }

  *changesSince(base: State, startedAt: Micros, queues: Queues): Task<RowChanges> {
    const { removed, added } = changedRows(base, yield* this.capture());
    return {
      removed: queues.withoutBookkeeping(removed),
      added: queues.withoutBookkeeping(added),
      startedAt: wallMs(startedAt),
      endedAt: wallMs(this.run.now),
    };
  }

  *restore(target: State): Task {
    // A worker's maintenance may commit at any moment, so a store can refuse the changes as outdated.
    for (const store of this.stores)
      for (let attempt = 1; ; attempt++)
        try {
          yield* this.restoreStore(store, target);
          break;
        } catch (error) {
          if (!(error instanceof StoreError) || attempt === restoreAttemptsMax) throw error;
          yield* sleep(this.run, attempt * 7 * millisecond);
        }
  }

  postponed(state: State, postponement: Postponement): State {
    if (postponement.isEmpty) return state;
    return new Map(
      state.values().map(({ store, item, count }) => {
        const later = (count > 0 && store.postponed?.(item, postponement)) || item;
        return [this.keyOf(store, later), { store, item: later, count }];
      }),
    );
  }

  private keyOf(store: Store, { id }: Item): string {
    return `${this.stores.indexOf(store)} ${id}`;
  }

  private *captureStore(store: Store): Task {
    const { removed, added } = yield* store.takeChanges();
    for (const [items, change] of [
      [removed, -1],
      [added, 1],
    ] as const)
      for (const item of items) {
        const key = this.keyOf(store, item);
        const count = (this.current.get(key)?.count ?? 0) + change;
        if (count === 0) this.current.delete(key);
        else this.current.set(key, { store, item, count });
      }
  }

  /** Time passes while another store is restored, so each is captured just before its own turn. */
  private *restoreStore(store: Store, target: State): Task {
    yield* this.captureStore(store);
    const isOwn = ([, counted]: [string, Counted]): boolean => counted.store === store;
    const wanted = new Map(target.entries().filter(isOwn));
    const { removed, added } = difference(new Map(this.current.entries().filter(isOwn)), wanted);
    yield* store.apply({ removed: removed.map(({ item }) => item), added: added.map(({ item }) => item) });
    this.current = new Map([...this.current.entries().filter((entry) => !isOwn(entry)), ...wanted]);
  }

  *generateIdsFor(phase: "recording" | "replaying"): Task {
    for (const store of this.stores) yield* store.generateIdsFor?.(phase) ?? [];
  }
}

/** The rows that turn one state into another. A row may be in both lists. */
export function changedRows(from: State, to: State): Changes<Row> {
  const { removed, added } = difference(from, to);
  const rowsOf = (all: readonly Counted[]): Row[] => all.flatMap(({ item }) => item.rows());
  return { removed: rowsOf(removed), added: rowsOf(added) };
}

export function tablesOf({ removed, added }: Changes<Row>): Set<string> {
  return new Set([...removed, ...added].map(({ table }) => table));
}

/** An item appears as often as it is removed or added. */
function difference(from: State, to: State): Changes<Counted> {
  const [removed, added]: [Counted[], Counted[]] = [[], []];
  for (const [key, counted] of new Map([...from, ...to])) {
    const change = (to.get(key)?.count ?? 0) - (from.get(key)?.count ?? 0);
    for (let i = 0; i < Math.abs(change); i++) (change < 0 ? removed : added).push(counted);
  }
  return { removed, added };
}
