import { Backup } from "../backup.ts";
import { openFlags } from "../c-api.ts";
import type { Action, Connection } from "../connection.ts";
import { type Declaration, defineAggregate, defineFunction } from "../functions.ts";
import { connect, simulator } from "../in-process.ts";
import { Statement as CompiledStatement } from "../statement.ts";
import {
  argument,
  invalidType,
  invalidValue,
  makeDisposable,
  option,
  pathArgument,
  requireState,
  sqliteError,
} from "./checks.ts";
import { applyChangeset, Session } from "./session.ts";
import { Statement } from "./statement.ts";
import { SQLTagStore } from "./tag-store.ts";
import { fromSql, parseSettings, resultToSql, type Settings } from "./values.ts";

/** In the order of SQLite's numbers for them. */
const limitNames =
  "length sqlLength column exprDepth compoundSelect vdbeOp functionArg attach likePatternLength variableNumber triggerDepth".split(
    " ",
  );
const limitMax = 2 ** 31 - 1;
const authorizations = { allow: 0, deny: 1, ignore: 2 } as const;
const readWriteCreate = openFlags.readWrite | openFlags.create;
const connections = new WeakMap<object, Connection>();

function open(path: string, flags: number, busyTimeoutMs: number): Connection {
  return connect({ path, flags, busyTimeoutMs, defaultsToNormalInWal: false, createError: sqliteError });
}

function requireOpen(database: object): Connection {
  const connection = connections.get(database);
  requireState(connection, "database is not open");
  return connection;
}

function declare(name: unknown, options: unknown, arity: number): Declaration {
  const usesBigInts = option(options, "useBigIntArguments", "boolean") ?? false;
  return {
    name: argument("name", name, "string"),
    arity: option(options, "varargs", "boolean") ? -1 : arity,
    isDeterministic: option(options, "deterministic", "boolean") ?? false,
    isDirectOnly: option(options, "directOnly", "boolean") ?? false,
    fromSql: (value) => fromSql(value, usesBigInts),
    toSql: resultToSql,
  };
}

function createLimits(database: object): object {
  const limits = {};
  for (const [id, name] of limitNames.entries()) {
    const access = (value: number): number => {
      const { engine, pointer } = requireOpen(database);
      return engine.api.limit(pointer, id, Math.min(value, limitMax));
    };
    Object.defineProperty(limits, name, { get: () => access(-1), set: access, enumerable: true });
  }
  return limits;
}

export class Database {
  readonly #connect: () => void;
  readonly #settings: Settings;
  readonly #limits = createLimits(this);
  readonly #allowsExtensions: boolean;

  constructor(location: unknown, options: unknown = {}) {
    const path = pathArgument("path", location);
    const flags = option(options, "readOnly", "boolean") ? openFlags.readOnly : readWriteCreate;
    const hasForeignKeys = option(options, "enableForeignKeyConstraints", "boolean") ?? true;
    const allowsDoubleQuotes = option(options, "enableDoubleQuotedStringLiterals", "boolean") ?? false;
    const timeoutMs = option(options, "timeout", "integer") ?? 0;
    const isDefensive = option(options, "defensive", "boolean") ?? true;
    const limits = option(options, "limits", "object");
    this.#allowsExtensions = option(options, "allowExtension", "boolean") ?? false;
    this.#settings = parseSettings(options);
    this.#connect = () => {
      const connection = open(path, flags, timeoutMs);
      connections.set(this, connection);
      connection.configure("foreignKeys", hasForeignKeys);
      connection.configure("doubleQuotesInDml", allowsDoubleQuotes);
      connection.configure("doubleQuotesInDdl", allowsDoubleQuotes);
      connection.configure("defensive", isDefensive);
      Object.assign(this.#limits, limits);
    };
    Reflect.set(this, Symbol.for("sqlite-type"), "node:sqlite");
    if (option(options, "open", "boolean") !== false) this.#connect();
  }

  get isOpen(): boolean {
    return connections.has(this);
  }

  get isTransaction(): boolean {
    return requireOpen(this).isInTransaction;
  }

  get limits(): object {
    return this.#limits;
  }

  open(): void {
    requireState(!connections.has(this), "database is already open");
    this.#connect();
  }

  close(): void {
    const connection = requireOpen(this);
    requireState(connection.callbackDepth === 0, "database cannot be closed while in a callback");
    connection.close();
    connections.delete(this);
  }

  prepare(sql: unknown, options: unknown = {}): Statement {
    const connection = requireOpen(this);
    const text = argument("sql", sql, "string");
    const settings = parseSettings(options, this.#settings);
    const { statement } = connection.prepare(text);
    if (statement === undefined) throw invalidValue("The SQL query contains no statements.");
    return new Statement(statement, settings);
  }

  exec(sql: unknown): void {
    requireOpen(this).exec(argument("sql", sql, "string"));
  }

  location(schema: unknown = "main"): string | null {
    return requireOpen(this).location(argument("dbName", schema, "string"));
  }

  function(name: unknown, ...rest: unknown[]): void {
    const connection = requireOpen(this);
    const [options, given] = rest.length < 2 ? [{}, rest[0]] : rest;
    const call = argument("function", given, "function");
    defineFunction(connection, declare(name, options, call.length), call);
  }

  aggregate(name: unknown, options: unknown): void {
    const connection = requireOpen(this);
    const { start, step: given } = argument("options", options, "object");
    if (start === undefined)
      throw invalidType('The "options.start" argument must be a function or a primitive value.');
    const step = argument("options.step", given, "function");
    const inverse = option(options, "inverse", "function");
    const result = option(options, "result", "function");
    const arity = Math.max(1, step.length, inverse?.length ?? 0) - 1;
    defineAggregate(connection, declare(name, options, arity), { start, step, inverse, result });
  }

  createTagStore(capacity = 1_000): SQLTagStore {
    return new SQLTagStore(this, capacity, () => requireOpen(this));
  }

  createSession(options: unknown = {}): Session {
    return new Session(requireOpen(this), options);
  }

  applyChangeset(changeset: unknown, options: unknown = {}): boolean {
    return applyChangeset(requireOpen(this), changeset, options);
  }

  enableDefensive(isOn: unknown): void {
    requireOpen(this).configure("defensive", argument("active", isOn, "boolean"));
  }

  enableLoadExtension(isOn: unknown): void {
    requireState(
      !argument("allow", isOn, "boolean") || this.#allowsExtensions,
      "Cannot enable extension loading because it was disabled at database creation.",
    );
  }

  createModule(): never {
    requireOpen(this);
    return simulator.refuse("SQLite virtual tables");
  }

  loadExtension(): never {
    requireOpen(this);
    requireState(this.#allowsExtensions, "extension loading is not allowed");
    return simulator.refuse("SQLite extensions");
  }

  serialize(schema: unknown = "main"): Uint8Array {
    const connection = requireOpen(this);
    const image = connection.serialize(argument("dbName", schema, "string"));
    if (image === undefined) throw connection.takeError();
    return image;
  }

  deserialize(buffer: unknown, options: unknown = {}): void {
    const connection = requireOpen(this);
    requireState(connection.callbackDepth === 0, "database cannot be deserialized while in a callback");
    const image = argument("buffer", buffer, "Uint8Array");
    if (image.length === 0) throw invalidValue('The "buffer" argument must not be empty.');
    const schema = option(options, "dbName", "string") ?? "main";
    for (const dependent of connection.dependents)
      if (dependent instanceof CompiledStatement) dependent.close();
    connection.deserialize(schema, image, false);
  }

  setAuthorizer(authorize: unknown): void {
    const connection = requireOpen(this);
    if (authorize === null) return connection.setAuthorizer(undefined);
    if (typeof authorize !== "function")
      throw invalidType('The "callback" argument must be a function or null.');
    const decide = ({ code, subject, detail, schema, cause }: Action): number => {
      const decision = authorize(code, subject, detail, schema, cause);
      if (!Number.isInteger(decision))
        throw new TypeError("Authorizer callback must return an integer authorization code");
      if (Object.values(authorizations).includes(decision)) return decision;
      throw new RangeError("Authorizer callback returned a invalid authorization code");
    };
    connection.setAuthorizer((action) =>
      connection.callProgram(
        () => decide(action),
        () => authorizations.deny,
      ),
    );
  }
}

makeDisposable(Database.prototype);

/** @returns the number of pages. */
export function backup(database: unknown, destination: unknown, options: unknown = {}): Promise<number> {
  const source = requireOpen(argument("sourceDb", database, "object"));
  const path = pathArgument("destination", destination);
  const rate = option(options, "rate", "integer") ?? 100;
  const sourceSchema = option(options, "source", "string") ?? "main";
  const targetSchema = option(options, "target", "string") ?? "main";
  const onProgress = option(options, "progress", "function");
  const copy = async (): Promise<number> => {
    const job = new Backup(source, sourceSchema, open(path, readWriteCreate, 0), targetSchema);
    try {
      for (;;) {
        await new Promise((resolve) => setImmediate(resolve));
        requireState(source.isOpen, "database is not open");
        const progress = job.transfer(rate);
        if (job.isComplete) return progress.totalPages;
        onProgress?.(progress);
      }
    } finally {
      job.close();
    }
  };
  return copy();
}
