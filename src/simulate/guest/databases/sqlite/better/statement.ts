import type { SqlValue } from "../c-api.ts";
import type { Column, Statement as Compiled } from "../statement.ts";
import type { Usage } from "./usage.ts";
import { bindArguments, fromSql, toggle } from "./values.ts";

type RowShape = "object" | "pluck" | "expand" | "raw";

interface Origin {
  readonly source: string;
  readonly database: object;
  readonly isPragma: boolean;
  readonly isExplain: boolean;
}

/** What `prepare` of better-sqlite3 returns. */
export class Statement {
  declare readonly reader: boolean;
  declare readonly source: string;
  readonly #compiled: Compiled;
  readonly #usage: Usage;
  #shape: RowShape = "object";
  #usesBigInts: boolean;
  #isBound: boolean;
  #isIterating = false;

  constructor(compiled: Compiled, usage: Usage, { source, database, isPragma, isExplain }: Origin) {
    const { api } = compiled.connection.engine;
    this.#compiled = compiled;
    this.#usage = usage;
    this.#usesBigInts = usage.usesBigInts;
    this.#isBound = isExplain;
    const reader = isPragma || api.column_count(compiled.pointer) > 0;
    const readonly = api.stmt_readonly(compiled.pointer) !== 0;
    for (const [name, value] of Object.entries({ reader, readonly, source, database }))
      Object.defineProperty(this, name, { value, enumerable: true });
    Object.defineProperty(this, "busy", { get: () => this.#isIterating, enumerable: true });
  }

  run(...args: unknown[]): object {
    const compiled = this.#compiled;
    const { connection } = compiled;
    this.#start("write", args);
    this.#usage.log(compiled);
    compiled.step();
    connection.check(compiled.reset());
    const rowid = connection.engine.api.last_insert_rowid(connection.pointer);
    return { changes: compiled.changes, lastInsertRowid: fromSql(rowid, this.#usesBigInts) };
  }

  get(...args: unknown[]): unknown {
    this.#start("read", args);
    this.#usage.log(this.#compiled);
    const row = this.#compiled.step() ? this.#row() : undefined;
    // Like the addon, this ignores a commit that fails after the first row of RETURNING.
    this.#compiled.reset();
    return row;
  }

  all(...args: unknown[]): unknown[] {
    this.#start("read", args);
    this.#usage.log(this.#compiled);
    const rows = [];
    while (this.#compiled.step()) rows.push(this.#row());
    return rows;
  }

  iterate(...args: unknown[]): IterableIterator<unknown> {
    const usage = this.#usage;
    this.#start("read", args);
    this.#isIterating = true;
    usage.iterators += 1;
    let phase: "new" | "started" | "done" = "new";
    const finish = (): IteratorResult<unknown> => {
      usage.requireNoCallback();
      if (phase !== "done") {
        this.#isIterating = false;
        usage.iterators -= 1;
        this.#compiled.reset();
      }
      phase = "done";
      return { value: undefined, done: true };
    };
    const next = (): IteratorResult<unknown> => {
      if (phase === "done") return finish();
      usage.requireNoCallback();
      try {
        if (phase === "new") usage.log(this.#compiled);
        phase = "started";
        return this.#compiled.step() ? { value: this.#row(), done: false } : finish();
      } catch (error) {
        finish();
        throw error;
      }
    };
    const iterator = { statement: this, next, return: finish, [Symbol.iterator]: () => iterator };
    return iterator;
  }

  bind(...args: unknown[]): this {
    if (this.#isBound) throw new TypeError("The bind() method can only be invoked once per statement object");
    this.#usage.requireOpen();
    this.#requireIdle();
    bindArguments(this.#compiled, args);
    this.#isBound = true;
    return this;
  }

  pluck(...args: unknown[]): this {
    return this.#setShape("pluck", args);
  }

  expand(...args: unknown[]): this {
    return this.#setShape("expand", args);
  }

  raw(...args: unknown[]): this {
    return this.#setShape("raw", args);
  }

  safeIntegers(...args: unknown[]): this {
    this.#requireIdle();
    this.#usesBigInts = toggle(args);
    return this;
  }

  columns(): Column[] {
    this.#requireReader("columns");
    this.#usage.require("read");
    return this.#compiled.columns();
  }

  toString(): string {
    return this.#isBound && this.#compiled.isOpen ? this.#compiled.expandedSql() : this.source;
  }

  #start(access: "read" | "write", args: readonly unknown[]): void {
    if (access === "read" && !this.reader)
      throw new TypeError("This statement does not return data. Use run() instead");
    this.#requireIdle();
    this.#usage.require(access);
    if (!this.#isBound) bindArguments(this.#compiled, args);
    else if (args.length > 0) throw new TypeError("This statement already has bound parameters");
  }

  #row(): unknown {
    const compiled = this.#compiled;
    const convert = (value: SqlValue): unknown => fromSql(value, this.#usesBigInts);
    if (this.#shape === "object") return compiled.namedRow(convert);
    const values = compiled.row.map(convert);
    if (this.#shape !== "expand") return this.#shape === "raw" ? values : values[0];
    const tables: Record<string, object> = {};
    for (const [index, { table, name }] of compiled.columns().entries())
      tables[table ?? "$"] = { ...tables[table ?? "$"], [name]: values[index] };
    return tables;
  }

  #setShape(shape: RowShape, args: readonly unknown[]): this {
    this.#requireReader(shape);
    this.#requireIdle();
    if (toggle(args)) this.#shape = shape;
    else if (this.#shape === shape) this.#shape = "object";
    return this;
  }

  #requireReader(method: string): void {
    if (!this.reader) throw new TypeError(`The ${method}() method is only for statements that return data`);
  }

  #requireIdle(): void {
    this.#usage.requireNoCallback();
    if (this.#isIterating) throw new TypeError("This statement is busy executing a query");
  }
}
