/** `sim.query` on the SQLite files of ordinary hosts. */
import { millisecond } from "../../../../core/base/units.ts";
import type { Clock } from "../../../../core/io/clock.ts";
import type { Guest, Host } from "../../guest.ts";
import type { Query, QueryResult } from "../../protocol.ts";
import { fitsInt64, openFlags, type SqlValue } from "./c-api.ts";
import { Connection } from "./connection.ts";
import { Engine } from "./engine.ts";
import { snapshotSystem } from "./snapshot.ts";
import { Vfs } from "./vfs.ts";

interface OpenedFiles {
  readonly host: Host;
  readonly clock: Clock;
  readonly module: object;
  readonly paths: Set<string>;
}

/** Of the latest run, by the name of the host. */
export const sqliteFiles: Map<string, OpenedFiles> = new Map();

export function registerFile({ host, clock }: Guest, path: string, module: object): void {
  const paths = sqliteFiles.get(host.name)?.paths ?? new Set();
  sqliteFiles.set(host.name, { host, clock, module, paths: paths.add(path) });
}

/** An integer becomes a number if that is exact. */
export function plainValue(value: SqlValue): SqlValue {
  if (value instanceof Uint8Array) return Buffer.from(value.buffer, value.byteOffset, value.length);
  return typeof value === "bigint" && Number.isSafeInteger(Number(value)) ? Number(value) : value;
}

export function plainRow(row: Readonly<Record<string, SqlValue>>): object {
  return Object.fromEntries(Object.entries(row).map(([name, value]) => [name, plainValue(value)]));
}

function toSql(value: unknown): SqlValue {
  if (value === null || typeof value === "string" || typeof value === "number" || value instanceof Uint8Array)
    return value;
  if (typeof value === "bigint" && fitsInt64(value)) return value;
  throw new Error("query: SQLite's parameters are numbers, strings, bigints of 64 bits, buffers and null.");
}

function selectRows({ host, clock, module, paths }: OpenedFiles, file: string, query: Query): object[] {
  const [path, other] = [...paths].filter(
    (known) => file === "" || known === file || known.endsWith(`/${file}`),
  );
  if (path === undefined || other !== undefined)
    throw new Error(`query: name one of ${[...paths].map((known) => `"${host.name}:${known}"`).join(", ")}.`);
  const engine = new Engine(module);
  const connection = new Connection(
    new Vfs(engine, snapshotSystem(host, Math.floor(clock.wall() / millisecond))),
    {
      name: "query",
      path,
      flags: openFlags.readWrite,
      busyTimeoutMs: 0,
      defaultsToNormalInWal: false,
      createError: (message, code) => Object.assign(new Error(message), { code: engine.codeName(code) }),
    },
  );
  const { statement, rest } = connection.prepare(query.statement);
  if (
    statement === undefined ||
    !engine.api.stmt_readonly(statement.pointer) ||
    connection.prepare(rest).statement
  )
    throw new Error(
      "query: on SQLite, pass one statement that only reads. Make changes through the service.",
    );
  const { length } = statement.parameterNames;
  if (query.parameters.length !== length)
    throw new Error(`query: the number of parameters must be ${length}, not ${query.parameters.length}.`);
  for (const [index, value] of query.parameters.entries())
    connection.check(statement.bind(index, toSql(value)));
  const rows = [];
  while (statement.step()) rows.push(statement.namedRow(plainValue));
  return rows;
}

/** @param target `host`, or `host:file` if the host has opened several. */
export function findSqliteFile(
  target: string,
): { query(query: Query, done: (result: QueryResult) => void): void } | undefined {
  const [host = "", ...file] = target.split(":");
  const opened = sqliteFiles.get(host);
  if (opened === undefined) return undefined;
  const answer = (query: Query): QueryResult => {
    try {
      return { value: selectRows(opened, file.join(":"), query) };
    } catch (error) {
      const { message, code } = error as NodeJS.ErrnoException;
      return { error: code === undefined ? { message } : { message, code } };
    }
  };
  return { query: (query, done) => done(answer(query)) };
}
