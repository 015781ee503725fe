/** The tables that a SQLite statement uses. Its authorizer reports them, with those of views, triggers and keys. */
import { tokenize } from "../../databases/postgres/sql/tokens.ts";
import type { Action, Tracer } from "../../databases/sqlite/connection.ts";
import type { Statement } from "../../databases/sqlite/statement.ts";
import { cachedStatementsMax, controlOf, shapeOf } from "./sql-shape.ts";
import type { Footprint } from "./store.ts";

interface Access {
  readonly reads: string[];
  readonly writes: string[];
  unknown: Footprint["unknown"];
}

/** Source: https://sqlite.org/c3ref/c_alter_table.html */
const actionCodes = { delete: 9, insert: 18, read: 20, update: 23, alterTable: 26 } as const;
const schemaTable = /^sqlite_(temp_)?(master|schema)$/;

/** The authorizer is not asked about the columns that NATURAL and USING compare, so it may miss a table. */
export function joinsImplicitly(sql: string): boolean {
  if (!/natural|using/i.test(sql)) return false;
  const words = Array.from(tokenize(sql), ({ text }) => text);
  return words.some((word, at) => word === "natural" || (word === "using" && words[at + 1] === "("));
}

export class SqliteFootprints implements Tracer {
  /** The views and triggers whose SQL `joinsImplicitly`, in lowercase. */
  readonly implicitJoins: Set<string> = new Set();
  /** Undefined for a name that is not that of a table, such as that of a view. */
  private readonly tableOf: (name: string) => string | undefined;
  private readonly actions = new WeakMap<Statement, Map<string, Action>>();
  private readonly shapes = new Map<string, string>();
  /** The statement whose execution is about to be recorded. */
  private starting: Statement | undefined;
  /** The latest execution of each statement. SQLite compiles it again in there if the schema has changed. */
  private readonly executions = new WeakMap<Statement, Access>();

  constructor(tableOf: (name: string) => string | undefined) {
    this.tableOf = tableOf;
  }

  compiled(statement: Statement, actions: readonly Action[]): void {
    const known = this.actions.getOrInsertComputed(statement, () => new Map());
    const access = this.executions.get(statement);
    for (const action of actions) {
      const table = action.code === actionCodes.alterTable ? action.detail : action.subject;
      known.set(`${action.code} ${action.schema} ${table} ${action.cause}`, action);
      if (access !== undefined) this.add(access, action);
    }
  }

  starts(statement: Statement): void {
    this.starting = statement;
  }

  /** A statement that has not compiled, or that is another database's, uses no table of this one. */
  of(sql: string): Footprint {
    const access: Access = { reads: [], writes: [], unknown: undefined };
    const statement = this.starting;
    this.starting = undefined;
    if (statement?.sql === sql) {
      this.executions.set(statement, access);
      if (joinsImplicitly(sql)) access.unknown = "reads";
      for (const action of this.actions.get(statement)?.values() ?? []) this.add(access, action);
    }
    if (this.shapes.size >= cachedStatementsMax) this.shapes.clear();
    const shape = this.shapes.getOrInsertComputed(sql, () =>
      shapeOf(Array.from(tokenize(sql), ({ text }) => text)),
    );
    return Object.assign(access, { shape, locks: [], control: controlOf(shape) });
  }

  private add(access: Access, { code, subject, detail, schema, cause }: Action): void {
    if (this.implicitJoins.has(cause?.toLowerCase() ?? "")) access.unknown ??= "reads";
    if (!Object.values<number>(actionCodes).includes(code)) return;
    const name = (code === actionCodes.alterTable ? detail : subject) ?? "";
    if (schemaTable.test(name)) return;
    const kind = code === actionCodes.read ? "reads" : "writes";
    // An attached file may be open under another name too.
    if (!/^(main|temp)$/i.test(schema ?? "main") && access.unknown !== "writes") access.unknown = kind;
    const table = this.tableOf(name);
    if (table !== undefined && !access[kind].includes(table)) access[kind].push(table);
  }
}
