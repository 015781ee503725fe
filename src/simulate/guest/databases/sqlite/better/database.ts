import { rmSync } from "node:fs";
import { Backup } from "../backup.ts";
import { openFlags } from "../c-api.ts";
import type { Connection } from "../connection.ts";
import { type Declaration, defineAggregate, defineFunction, type UserFunction } from "../functions.ts";
import { connect, simulator } from "../in-process.ts";
import { Statement } from "./statement.ts";
import { Usage } from "./usage.ts";
import { fromSql, resultToSql, toggle } from "./values.ts";

type ErrorClass = new (message: string, code: string) => Error;
/** `bigInts` is 0, 1, or 2 for the connection's default. */
type Signature = [
  name: string,
  arity: number,
  bigInts: number,
  isDeterministic: boolean,
  isDirectOnly: boolean,
];

const separatorsAndComments = /[\t-\r ;]+|--[^\n]*|\/\*.*?(?:\*\/|$)/gs;
let SqliteError: ErrorClass;

export function setErrorClass(errorClass: ErrorClass): void {
  SqliteError = errorClass;
}

function open(path: string, flags: number, busyTimeoutMs: number): Connection {
  return connect({
    path: path.startsWith("file:") && process.env["SQLITE_USE_URI"] !== "1" ? `./${path}` : path,
    flags,
    busyTimeoutMs,
    defaultsToNormalInWal: true,
    createError: (message, code, engine) => new SqliteError(message, engine.codeName(code)),
  });
}

function requireString(source: unknown): asserts source is string {
  if (typeof source !== "string") throw new TypeError("Expected first argument to be a string");
}

/** The class in better-sqlite3's addon. The package's own JavaScript wraps it, and checks most arguments. */
export class Database {
  readonly name: string;
  readonly memory: boolean;
  readonly readonly: boolean;
  readonly #connection: Connection;
  readonly #usage: Usage;

  constructor(
    path: string,
    name: string,
    isInMemory: boolean,
    isReadOnly: boolean,
    mustExist: boolean,
    busyTimeoutMs: number,
    verbose: ((sql: string) => void) | null,
    image: Uint8Array | null,
    descriptor?: number | null,
  ) {
    if (typeof descriptor === "number") simulator.refuse("SQLite on an open descriptor");
    this.name = name;
    this.memory = isInMemory;
    this.readonly = isReadOnly;
    const { readOnly, readWrite, create } = openFlags;
    const connection = open(
      path,
      isReadOnly ? readOnly : readWrite | (mustExist ? 0 : create),
      busyTimeoutMs,
    );
    this.#connection = connection;
    this.#usage = new Usage(connection, verbose);
    connection.configure("foreignKeys", true);
    connection.configure("defensive", true);
    if (image) connection.deserialize("main", image, isReadOnly);
  }

  get open(): boolean {
    return this.#connection.isOpen;
  }

  get inTransaction(): boolean {
    return this.#connection.isInTransaction;
  }

  prepare(source: unknown, database: object, isPragma: boolean, isExplain = false): Statement {
    requireString(source);
    this.#usage.require(isPragma ? "write" : "read");
    const { statement, rest } = this.#connection.prepare(source);
    if (statement === undefined) throw new RangeError("The supplied SQL string contains no statements");
    if (rest.replace(separatorsAndComments, "") === "")
      return new Statement(statement, this.#usage, { source, database, isPragma, isExplain });
    statement.close();
    throw new RangeError("The supplied SQL string contains more than one statement");
  }

  exec(source: unknown): void {
    requireString(source);
    this.#usage.require("write");
    this.#connection.exec(source, (statement) => this.#usage.log(statement, /^[\s;]+/));
  }

  backup(_database: object, schema: string, path: string, isNewFile: boolean): object {
    this.#usage.require("read");
    const backup = new Backup(
      this.#connection,
      schema,
      open(path, openFlags.readWrite | openFlags.create, 0),
      "main",
    );
    return {
      transfer: (pages: number) => {
        this.#usage.requireOpen();
        return backup.transfer(pages);
      },
      close: () => {
        backup.close();
        if (isNewFile && !backup.isComplete) rmSync(path, { force: true });
      },
    };
  }

  serialize(schema: string): Buffer {
    this.#usage.require("exclusive");
    const image = this.#connection.serialize(schema);
    if (image === undefined) throw new Error("Out of memory");
    return Buffer.from(image.buffer);
  }

  function(call: UserFunction, ...signature: Signature): void {
    defineFunction(this.#connection, this.#declare(signature), call);
  }

  aggregate(
    start: unknown,
    step: UserFunction,
    inverse: UserFunction | null,
    result: UserFunction | null,
    ...signature: Signature
  ): void {
    // A function that changes the accumulator in place does not have to return it.
    const keeping =
      (fold: UserFunction): UserFunction =>
      (accumulator, ...args) => {
        const next = fold(accumulator, ...args);
        return next === undefined ? accumulator : next;
      };
    defineAggregate(this.#connection, this.#declare(signature), {
      start,
      step: keeping(step),
      inverse: inverse ? keeping(inverse) : undefined,
      result: result ?? undefined,
    });
  }

  table(): never {
    return simulator.refuse("SQLite virtual tables in JavaScript");
  }

  loadExtension(): never {
    return simulator.refuse("SQLite extensions");
  }

  close(): void {
    if (this.open) this.#usage.require("exclusive");
    this.#connection.close();
  }

  defaultSafeIntegers(...args: unknown[]): void {
    this.#usage.usesBigInts = toggle(args);
  }

  unsafeMode(...args: unknown[]): void {
    this.#usage.requireOpen();
    this.#usage.isUnsafe = toggle(args);
    this.#connection.configure("defensive", !this.#usage.isUnsafe);
  }

  #declare([name, arity, bigInts, isDeterministic, isDirectOnly]: Signature): Declaration {
    this.#usage.require("exclusive");
    const usesBigInts = bigInts === 2 ? this.#usage.usesBigInts : bigInts === 1;
    return {
      name,
      arity,
      isDeterministic,
      isDirectOnly,
      fromSql: (value) => fromSql(value, usesBigInts),
      toSql: (value) => resultToSql(value, `User-defined function ${name}() returned`),
    };
  }
}
