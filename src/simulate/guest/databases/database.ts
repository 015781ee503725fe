/** Hosts that are built-in database servers. Each kind is a folder here, whose `database.ts` is a `DatabaseModule`. */
import type { CrashKind } from "../../../sim/engine/machines.ts";
import type { Guest } from "../guest.ts";
import type { HostPlan, Query, QueryResult } from "../protocol.ts";
import type { RedisData } from "../races/stores/redis.ts";
import type { RunState } from "../run/run-state.ts";
import { findSqliteFile, sqliteFiles } from "./sqlite/query.ts";

/** Receives the connections whose locks a query waits for. */
export type WaitListener = (blockers: readonly string[]) => void;

/** One host's data during one run. It outlives the host's processes, and the run itself until `check` has returned. */
export interface Database {
  /** Begins to listen. Called in a turn of each new process, with the exports of its main module. */
  start(guest: Guest, exports: Record<string, unknown>): void;
  /** Set if the process listens before it serves. Called in the turn in which it begins to listen. */
  whenReady?(ready: () => void): void;
  /** The process is gone. This may happen in the middle of its turn. It is not called when the run ends. */
  ended(how: CrashKind): void;
  /** Called between two turns, even while the host is down. After the run, no process is alive and no timer fires. */
  query(query: Query, done: (result: QueryResult) => void, onWait?: WaitListener): void;
  /** Whether a query may name one of the host's databases, as in `db:orders`. */
  readonly hasNames?: boolean;
  /** Set if later runs can start with the data of this one. Use it after the run. */
  readonly image?: DatabaseImage;
  /** Valid until the host's process ends. */
  readonly redisData?: RedisData;
}

export interface DatabaseImage {
  /** Equal for equal data. */
  digest(): string;
  /** Keeps the data for the runs whose `preparation` names it. No query may follow. */
  save(name: string): void;
}

export interface DatabaseModule {
  /** Called before the run's world exists. @throws DatabaseSetupError */
  openDatabase(run: RunState, host: HostPlan): Database | Promise<Database>;
}

/** A database cannot start, whatever the seed. The message says what to install or to correct. */
export class DatabaseSetupError extends Error {
  /** Set if the cause is a feature that is not simulated. */
  feature: string | undefined;
}

/** Those of the latest run. */
const databases = new Map<string, Database>();

export async function openDatabases(run: RunState): Promise<void> {
  databases.clear();
  sqliteFiles.clear();
  for (const host of run.plan.hosts) {
    if (host.database === undefined) continue;
    const { openDatabase }: DatabaseModule = await import(`./${host.database.kind}/database.js`);
    databases.set(host.name, await openDatabase(run, host));
    run.timeline.databases.add(host.name);
  }
}

export function findDatabase(host: string): Database | undefined {
  return databases.get(host);
}

/** Serves `query`, both in the client and in `check`. */
export function queryDatabase(
  query: Query,
  done: (result: QueryResult) => void,
  onWait?: WaitListener,
): void {
  const target = String(query.host);
  const server = databases.get(target.replace(/:.*/s, ""));
  const database: Pick<Database, "query"> | undefined =
    (server?.hasNames ? server : databases.get(target)) ?? findSqliteFile(target);
  const known = databases.size === 0 ? "" : ` The databases are ${[...databases.keys()].join(", ")}.`;
  if (database === undefined)
    done({
      error: {
        message: `query: ${JSON.stringify(query.host)} is not a database host, and has opened no SQLite file.${known}`,
      },
    });
  else if (typeof query.statement !== "string" || !Array.isArray(query.parameters))
    done({ error: { message: "query: pass a host, a statement as a string, and an array of parameters." } });
  else database.query({ ...query, host: target }, done, onWait);
}
