/** The simulator's side of SQLite, which itself runs inside the simulated process. */
import { readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { type Guest, terminated } from "../../guest.ts";
import { databasePackages } from "../../launch.ts";
import type { Plan } from "../../protocol.ts";
import { findPackage } from "../packages.ts";
import { formatValue, StatementLog } from "../statement-log.ts";
import type { Connection, ConnectionOptions, StatementOutcome } from "./connection.ts";
import { plainRow, plainValue, registerFile } from "./query.ts";

export interface SqliteServices {
  /** The compiled WebAssembly. */
  module(): object;
  createLog(path: string): Pick<ConnectionOptions, "name" | "record">;
  /** Makes a file available to `sim.query`. */
  opened(path: string): void;
  connected(connection: Connection): void;
  refuse(feature: string): never;
}

/** The global under which a simulated process finds its `SqliteServices`. */
export const sqliteKey: symbol = Symbol.for("quorumlog.sqlite");
/** By the package's directory. */
const modules = new Map<string, object>();

function loadModule(plan: Plan, guest: Guest): object {
  const { name, version } = databasePackages.sqlite;
  const directory =
    findPackage(plan, name, (found) => found.localeCompare(version, "en", { numeric: true }) >= 0) ??
    guest.refuse("SQLite without its WebAssembly build");
  const { Module } = Reflect.get(globalThis, "WebAssembly");
  return modules.getOrInsertComputed(
    directory,
    () => new Module(readFileSync(join(directory, "dist/sqlite3.wasm"))),
  );
}

function describeResult({ firstRows, rowCount, changes }: StatementOutcome, sql: string): string {
  const rows = firstRows.map((row) => formatValue(plainRow(row))).join(", ");
  if (rowCount > 0)
    return rowCount === 1 ? rows : `${rowCount} rows: ${rows}${rowCount > firstRows.length ? ", …" : ""}`;
  if (changes > 0 || /^\s*(insert|update|delete)\b/i.test(sql))
    return `${changes} ${changes === 1 ? "row" : "rows"} changed`;
  return /^\s*(select|with)\b/i.test(sql) ? "no rows" : "ok";
}

export function createSqliteServices(
  plan: Plan,
  guest: Guest,
  connected: SqliteServices["connected"],
): SqliteServices {
  const { host } = guest;
  let loaded: object | undefined;
  const module = (): object => {
    loaded ??= loadModule(plan, guest);
    return loaded;
  };
  return {
    module,
    connected,
    opened: (path) => registerFile(guest, path, module()),
    refuse: (feature) => guest.refuse(feature),
    createLog(path) {
      const log = new StatementLog(host.timeline, host.name, posix.basename(path) || ":memory:");
      return {
        name: log.connection,
        record(sql, parameters) {
          // A crash unwinds the stack through the program's handlers, which may try to roll back.
          if (!guest.alive) throw terminated;
          const entry = log.begin(sql, parameters.map(plainValue));
          return (outcome) => {
            if (!guest.alive) throw terminated;
            if (outcome.blocker !== undefined) log.waits(entry, [outcome.blocker]);
            if (outcome.error === undefined) log.succeeded(entry, describeResult(outcome, sql));
            else log.failed(entry, outcome.error);
          };
        },
      };
    },
  };
}
