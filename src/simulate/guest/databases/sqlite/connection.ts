/** A connection as both drivers use it. They add the checks of arguments and the conversions of values. */
import { codes, openFlags, type Pointer, type SqlValue, switches } from "./c-api.ts";
import type { Engine } from "./engine.ts";
import { Statement } from "./statement.ts";
import type { FileOwner, OpenFile, Vfs } from "./vfs.ts";

export interface StatementOutcome {
  readonly firstRows: readonly Readonly<Record<string, SqlValue>>[];
  readonly rowCount: number;
  readonly changes: number;
  readonly error?: string;
  /** The connection whose lock caused the error. */
  readonly blocker?: string | undefined;
}

export interface ConnectionOptions {
  readonly name: string;
  readonly path: string;
  readonly flags: number;
  readonly busyTimeoutMs: number;
  readonly defaultsToNormalInWal: boolean;
  createError(message: string, code: number, engine: Engine): Error;
  /** Called when a statement starts. @returns the function to call when it ends. */
  record?(sql: string, parameters: readonly SqlValue[]): (outcome: StatementOutcome) => void;
}

/** What the authorizer is asked about. Source: https://sqlite.org/c3ref/set_authorizer.html */
export interface Action {
  readonly code: number;
  readonly subject: string | null;
  readonly detail: string | null;
  readonly schema: string | null;
  /** The innermost trigger or view that causes it. */
  readonly cause: string | null;
}

/** Observes the statements of a connection. It has no effect on them. */
export interface Tracer {
  /** Called again if SQLite compiles more for the statement while it runs. */
  compiled(statement: Statement, actions: readonly Action[]): void;
  /** Called just before an execution is recorded. */
  starts(statement: Statement): void;
}

const deserializeFlags = { freeOnClose: 1, resizable: 2, readOnly: 4 } as const;

export class Connection implements FileOwner {
  readonly engine: Engine;
  readonly options: ConnectionOptions;
  readonly pointer: Pointer;
  readonly name: string;
  readonly defaultsToNormalInWal: boolean;
  /** Statements, backups and sessions, which close with it. */
  readonly dependents: Set<{ close(): void }> = new Set();
  isOpen = true;
  /** The number of the program's functions that SQLite is calling. */
  callbackDepth = 0;
  blocker: FileOwner | undefined;
  inspected: OpenFile | undefined;
  tracer: Tracer | undefined;
  readonly #vfs: Vfs;
  /** The program's authorizer. */
  #authorize: ((action: Action) => number) | undefined;
  #authorizerCallback: Pointer | undefined;
  /** Those of the innermost call that is traced. */
  #actions: Action[] | undefined;
  #thrown: { readonly error: unknown } | undefined;

  constructor(vfs: Vfs, options: ConnectionOptions) {
    const { engine } = vfs;
    const { api } = engine;
    this.#vfs = vfs;
    this.engine = engine;
    this.options = options;
    this.name = options.name;
    this.defaultsToNormalInWal = options.defaultsToNormalInWal;
    const [code, pointer] = engine.withCopy(options.path, (path) =>
      engine.withOutputs((opened) => this.enter(() => api.open_v2(path, opened, options.flags, 0))),
    );
    this.pointer = pointer;
    if (code !== codes.ok) {
      const error = this.takeError();
      this.close();
      throw error;
    }
    api.busy_timeout(pointer, options.busyTimeoutMs);
    // This build defaults to larger pages. The second statement keeps VACUUM from converting an existing file.
    engine.withCopy("pragma page_size = 4096; pragma page_size = 0", (sql) =>
      api.exec(pointer, sql, 0, 0, 0),
    );
  }

  get isInTransaction(): boolean {
    return this.isOpen && this.engine.api.get_autocommit(this.pointer) === 0;
  }

  /** Makes a call that may open a database file. */
  enter<Result>(call: () => Result): Result {
    return this.#vfs.onBehalfOf(this, call);
  }

  trace(tracer: Tracer): void {
    this.tracer = tracer;
    this.setAuthorizer(this.#authorize);
  }

  /** SQLite has one authorizer for each connection, which the program shares with the tracer. */
  setAuthorizer(authorize: ((action: Action) => number) | undefined): void {
    const { engine } = this;
    this.#authorize = authorize;
    this.#authorizerCallback ??= engine.callback("i(iiiiii)", (_, code = 0, ...names) => {
      const [subject = null, detail = null, schema = null, cause = null] = names.map((name) =>
        engine.textOrNull(name),
      );
      const action: Action = { code, subject, detail, schema, cause };
      this.#actions?.push(action);
      return this.#authorize?.(action) ?? codes.ok;
    });
    const isNeeded = authorize !== undefined || this.tracer !== undefined;
    engine.api.set_authorizer(this.pointer, isNeeded ? this.#authorizerCallback : 0, 0);
  }

  /** Makes a call that may compile SQL. @returns also what the authorizer was asked, if there is a tracer. */
  enterTraced<Result>(call: () => Result): [Result, readonly Action[]] {
    const [outer, actions]: [Action[] | undefined, Action[]] = [this.#actions, []];
    this.#actions = this.tracer && actions;
    try {
      return [this.enter(call), actions];
    } finally {
      this.#actions = outer;
    }
  }

  configure(name: keyof typeof switches, isOn: boolean): void {
    this.engine.api._wasm_db_config_ip(this.pointer, switches[name], Number(isOn), 0);
  }

  isConfigured(name: keyof typeof switches): boolean {
    const { engine, pointer } = this;
    const [, isOn] = engine.withOutputs((at) =>
      engine.api._wasm_db_config_ip(pointer, switches[name], -1, at),
    );
    return isOn !== 0;
  }

  /** A connection in the same instance of SQLite, whose statements are not recorded. */
  openAnother(path: string): Connection {
    const { record: _, ...options } = this.options;
    return new Connection(this.#vfs, { ...options, path, flags: openFlags.readWrite, busyTimeoutMs: 0 });
  }

  /** Compiles the first statement, if there is one. */
  prepare(sql: string): { statement: Statement | undefined; rest: string } {
    return this.engine.withCopy(sql, (start) => {
      const { statement, end } = this.#compile(start);
      return { statement, rest: this.engine.text(end) };
    });
  }

  exec(sql: string, beforeEach?: (statement: Statement) => void): void {
    this.engine.withCopy(sql, (start) => {
      for (let next = this.#compile(start); next.statement !== undefined; next = this.#compile(next.end)) {
        try {
          beforeEach?.(next.statement);
          while (next.statement.step());
        } finally {
          next.statement.close();
        }
      }
    });
  }

  /** The path of a database, or null if it is in memory or unknown. */
  location(schema: string): string | null {
    const { engine } = this;
    return (
      engine.withCopy(schema, (name) => engine.textOrNull(engine.api.db_filename(this.pointer, name))) || null
    );
  }

  serialize(schema: string): Uint8Array | undefined {
    const { engine } = this;
    const [at, length] = engine.withCopy(schema, (name) =>
      engine.withOutputs((size) => engine.api.serialize(this.pointer, name, size, 0)),
    );
    return at === 0 && length !== 0 ? undefined : engine.take(at, length);
  }

  deserialize(schema: string, image: Uint8Array, isReadOnly: boolean): void {
    const { engine } = this;
    const { freeOnClose, resizable, readOnly } = deserializeFlags;
    const flags = freeOnClose | resizable | (isReadOnly ? readOnly : 0);
    const size = BigInt(image.length);
    engine.withCopy(schema, (name) =>
      this.check(engine.api.deserialize(this.pointer, name, engine.copyIn(image), size, size, flags)),
    );
  }

  close(): void {
    if (!this.isOpen) return;
    for (const dependent of this.dependents) dependent.close();
    this.isOpen = false;
    this.engine.api.close_v2(this.pointer);
  }

  /** Calls the program from SQLite. An exception must not unwind C code, so it is kept for `takeError`. */
  callProgram<Result>(call: () => Result, onError: () => Result): Result {
    this.callbackDepth += 1;
    try {
      return call();
    } catch (error) {
      this.#thrown ??= { error };
      return onError();
    } finally {
      this.callbackDepth -= 1;
    }
  }

  check(code: number): void {
    if (code !== codes.ok || this.#thrown !== undefined) throw this.takeError();
  }

  /** What the last call has failed with. @param code for a call that leaves no message in the connection. */
  takeError(code?: number): unknown {
    const { engine, pointer } = this;
    const thrown = this.#thrown;
    this.#thrown = undefined;
    if (thrown !== undefined) return thrown.error;
    const message = engine.text(code === undefined ? engine.api.errmsg(pointer) : engine.api.errstr(code));
    return this.options.createError(message, code ?? engine.api.extended_errcode(pointer), engine);
  }

  /** The last call's failure, for the report. */
  describeFailure(): StatementOutcome {
    const { engine, pointer } = this;
    const code = engine.api.extended_errcode(pointer);
    const error = `${engine.codeName(code)}: ${engine.text(engine.api.errmsg(pointer)) || "a function threw"}`;
    return {
      firstRows: [],
      rowCount: 0,
      changes: 0,
      error,
      blocker: code === codes.busy ? this.blocker?.name : undefined,
    };
  }

  #compile(start: Pointer): { statement: Statement | undefined; end: Pointer } {
    const { engine } = this;
    this.inspected = undefined;
    const [[code, pointer, end], actions] = this.enterTraced(() =>
      engine.withOutputs((compiled, tail) => engine.api.prepare_v2(this.pointer, start, -1, compiled, tail)),
    );
    if (code !== codes.ok) this.options.record?.(engine.text(start), [])(this.describeFailure());
    this.check(code);
    const statement = pointer === 0 ? undefined : new Statement(this, pointer, this.inspected);
    if (statement !== undefined) this.tracer?.compiled(statement, actions);
    return { statement, end };
  }
}
