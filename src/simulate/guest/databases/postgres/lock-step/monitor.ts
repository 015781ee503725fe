import type { Backend } from "../server/backend.ts";

export interface LockWait {
  /** Equal for two waits in the same queue. */
  readonly lock: string;
  /** Such as `ShareLock on transaction 731`. */
  readonly description: string;
  /** The real time at which the wait began, which identifies it. */
  readonly since: string;
}

const prepared = `
prepare blockers(int[]) as
  select array_to_json(pg_blocking_pids(pid) || pg_safe_snapshot_blocking_pids(pid)) from unnest($1) as pid;
prepare asleep(int) as
  select wait_event_type from pg_stat_get_activity($1) where wait_event_type = 'Lock' or wait_event = 'SafeSnapshot';
prepare waits as
  select pid, (locktype, database, relation, page, tuple, virtualxid, transactionid, classid, objid, objsubid),
    mode || ' on ' || case locktype
      when 'transactionid' then 'transaction ' || transactionid
      when 'relation' then format('relation %s of database %s', relation, database)
      when 'tuple' then format('tuple (%s,%s) of relation %s of database %s', page, tuple, relation, database)
      when 'advisory' then format('advisory lock [%s,%s,%s,%s]', database, classid, objid, objsubid)
      else locktype end,
    waitstart
  from pg_locks where not granted`;

/** Asks the real server what its processes wait for. All ids here are real ones. */
export class Monitor {
  private readonly backend: Backend;

  private constructor(backend: Backend) {
    this.backend = backend;
  }

  static async open(backend: Backend): Promise<Monitor> {
    await backend.query(prepared);
    return new Monitor(backend);
  }

  /** For each process, those that it waits for. A prepared transaction appears as 0. */
  async blockers(pids: readonly number[]): Promise<number[][]> {
    if (pids.length === 0) return [];
    return (await this.backend.query(`execute blockers('{${pids}}')`)).map(([json = ""]) => JSON.parse(json));
  }

  /** Undefined until a process that has blockers sleeps. Before that, it may hold internal locks. */
  async sleepsFor(pid: number): Promise<"lock" | "snapshot" | undefined> {
    const [row] = await this.backend.query(`execute asleep(${pid})`);
    return row && (row[0] === "Lock" ? "lock" : "snapshot");
  }

  async lockWaits(): Promise<Map<number, LockWait>> {
    const rows = await this.backend.query("execute waits");
    return new Map(
      rows.map(([pid, lock = "", description = "", since = ""]) => [
        Number(pid),
        { lock, description, since },
      ]),
    );
  }

  async exists(
    user: string,
    database: string,
  ): Promise<{ readonly user: boolean; readonly database: boolean }> {
    const sql =
      "select exists (select from pg_authid where rolname = $1), exists (select from pg_database where datname = $2)";
    const [row] = await this.backend.queryAside([sql], [user, database]);
    return { user: row?.[0] === "t", database: row?.[1] === "t" };
  }
}
