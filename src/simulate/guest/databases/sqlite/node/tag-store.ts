import { invalidType } from "./checks.ts";
import type { Statement } from "./statement.ts";

interface Database {
  prepare(sql: string): Statement;
}

/** Runs tagged templates, and keeps the statements that were used last. */
export class SQLTagStore {
  readonly db: Database;
  readonly capacity: number;
  readonly #statements = new Map<string, Statement>();
  readonly #currentConnection: () => object;
  #connection: object;

  /** @param currentConnection throws if the database is closed. */
  constructor(db: Database, capacity: number, currentConnection: () => object) {
    this.db = db;
    this.capacity = capacity;
    this.#currentConnection = currentConnection;
    this.#connection = currentConnection();
  }

  get size(): number {
    return this.#statements.size;
  }

  run(parts: unknown, ...values: unknown[]): object {
    return this.#prepare(parts).run({}, ...values);
  }

  get(parts: unknown, ...values: unknown[]): unknown {
    return this.#prepare(parts).get({}, ...values);
  }

  all(parts: unknown, ...values: unknown[]): unknown[] {
    return this.#prepare(parts).all({}, ...values);
  }

  iterate(parts: unknown, ...values: unknown[]): Iterator<unknown> {
    return this.#prepare(parts).iterate({}, ...values);
  }

  clear(): void {
    this.#statements.clear();
  }

  #prepare(parts: unknown): Statement {
    if (this.#connection !== this.#currentConnection()) this.clear();
    this.#connection = this.#currentConnection();
    if (!Array.isArray(parts))
      throw invalidType("First argument must be an array of strings (template literal).");
    const sql = parts.join("?");
    const statement = this.#statements.get(sql) ?? this.db.prepare(sql);
    this.#statements.delete(sql);
    const [oldest = sql] = this.#statements.set(sql, statement).keys();
    if (this.size > this.capacity) this.#statements.delete(oldest);
    return statement;
  }
}
