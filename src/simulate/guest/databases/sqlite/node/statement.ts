import type { SqlValue } from "../c-api.ts";
import type { Statement as CompiledStatement } from "../statement.ts";
import { argument, invalidValue, makeDisposable, nodeError, requireState } from "./checks.ts";
import { bindArguments, fromSql, type Settings, withoutPrototype } from "./values.ts";

/** The counters of `sqlite3_stmt_status`. */
const counters = new Map(
  Object.entries({
    fullscanStep: 1,
    sort: 2,
    autoindex: 3,
    vmStep: 4,
    reprepare: 5,
    run: 6,
    filterMiss: 7,
    filterHit: 8,
    memused: 99,
  }),
);
const iteratorPrototype: object = Object.getPrototypeOf(Object.getPrototypeOf([].values()));

export class Statement {
  readonly #statement: CompiledStatement;
  readonly #settings: Settings;
  #executions = 0;
  #isStepping = false;

  constructor(statement: CompiledStatement, settings: Settings) {
    if (settings === undefined) throw nodeError("ILLEGAL_CONSTRUCTOR", "Illegal constructor", TypeError);
    this.#statement = statement;
    this.#settings = settings;
  }

  get sourceSQL(): string {
    return this.#compiled.sql;
  }

  get expandedSQL(): string {
    return this.#compiled.expandedSql();
  }

  run(...args: unknown[]): object {
    const statement = this.#start(args);
    const { connection } = statement;
    const { api } = connection.engine;
    this.#step();
    connection.check(statement.reset());
    const convert = this.#settings.readBigInts ? BigInt : Number;
    const changes = convert(api.changes64(connection.pointer));
    const lastInsertRowid = convert(api.last_insert_rowid(connection.pointer));
    return { changes, lastInsertRowid };
  }

  get(...args: unknown[]): unknown {
    return this.#read(args, 1)[0];
  }

  all(...args: unknown[]): unknown[] {
    return this.#read(args, Number.POSITIVE_INFINITY);
  }

  iterate(...args: unknown[]): Iterator<unknown> {
    this.#start(args);
    const execution = this.#executions;
    let isDone = false;
    const end = (): object => withoutPrototype({ done: true, value: null });
    const next = (): object => {
      this.#requireIdle();
      if (isDone) return end();
      requireState(execution === this.#executions, "iterator was invalidated");
      // As in Node.js, an iterator that has failed keeps its locks.
      if (this.#step(false)) return withoutPrototype({ done: false, value: this.#row() });
      isDone = true;
      return end();
    };
    const finish = (): object => {
      this.#requireIdle().reset();
      isDone = true;
      return end();
    };
    return Object.setPrototypeOf({ next, return: finish }, iteratorPrototype);
  }

  columns(): object[] {
    return this.#compiled
      .columns()
      .map(({ column, database, name, table, type }) =>
        withoutPrototype({ column, database, name, table, type }),
      );
  }

  setAllowBareNamedParameters(isOn: unknown): void {
    this.#set("allowBareNamedParameters", isOn);
  }

  setAllowUnknownNamedParameters(isOn: unknown): void {
    this.#set("allowUnknownNamedParameters", isOn, "enabled");
  }

  setReadBigInts(isOn: unknown): void {
    this.#set("readBigInts", isOn);
  }

  setReturnArrays(isOn: unknown): void {
    this.#set("returnArrays", isOn);
  }

  stat(name: unknown): number {
    const { connection, pointer } = this.#compiled;
    const counter = counters.get(argument("counter", name, "string"));
    if (counter === undefined) throw invalidValue('The "counter" argument is not a valid statistic name.');
    return connection.engine.api.stmt_status(pointer, counter, 0);
  }

  resetStats(): void {
    const { connection, pointer } = this.#compiled;
    for (const counter of counters.values()) connection.engine.api.stmt_status(pointer, counter, 1);
  }

  close(): void {
    this.#requireIdle().close();
  }

  get #compiled(): CompiledStatement {
    requireState(this.#statement.isOpen, "statement has been finalized");
    return this.#statement;
  }

  #requireIdle(): CompiledStatement {
    requireState(!this.#isStepping, "statement is already being executed");
    return this.#compiled;
  }

  #set(setting: keyof Settings, isOn: unknown, name: string = setting): void {
    this.#requireIdle();
    this.#settings[setting] = argument(name, isOn, "boolean");
  }

  #start(args: readonly unknown[]): CompiledStatement {
    const statement = this.#requireIdle();
    this.#executions += 1;
    statement.connection.check(statement.reset());
    bindArguments(statement, args, this.#settings);
    return statement;
  }

  #step(resetsOnError = true): boolean {
    this.#isStepping = true;
    try {
      return this.#compiled.step(resetsOnError);
    } finally {
      this.#isStepping = false;
    }
  }

  #read(args: readonly unknown[], rowsMax: number): unknown[] {
    const statement = this.#start(args);
    const rows = [];
    try {
      while (rows.length < rowsMax && this.#step()) rows.push(this.#row());
      // The commit can still fail after the first row of RETURNING.
      statement.connection.check(statement.reset());
      return rows;
    } finally {
      statement.reset();
    }
  }

  #row(): object {
    const { readBigInts, returnArrays } = this.#settings;
    const convert = (value: SqlValue): unknown => fromSql(value, readBigInts);
    return returnArrays
      ? this.#compiled.row.map(convert)
      : withoutPrototype(this.#compiled.namedRow(convert));
  }
}

makeDisposable(Statement.prototype);
