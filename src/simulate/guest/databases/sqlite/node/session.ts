/** SQLite's session extension. Source: https://sqlite.org/sessionintro.html */
import { codes, type Pointer } from "../c-api.ts";
import type { Connection } from "../connection.ts";
import { argument, makeDisposable, nodeError, option, requireState } from "./checks.ts";

const abortOnConflict = 2;

export class Session {
  readonly #connection: Connection;
  readonly #pointer: Pointer;

  constructor(connection: Connection, options: unknown) {
    const { engine } = connection;
    const table = option(options, "table", "string");
    const [code, pointer] = engine.withCopy(option(options, "db", "string") ?? "main", (schema) =>
      engine.withOutputs((created) => engine.api.session_create(connection.pointer, schema, created)),
    );
    connection.check(code);
    this.#connection = connection;
    this.#pointer = pointer;
    connection.dependents.add(this);
    engine.withCopy(table ?? "", (name) =>
      connection.check(engine.api.session_attach(pointer, table ? name : 0)),
    );
  }

  changeset(): Uint8Array {
    return this.#collect("session_changeset");
  }

  patchset(): Uint8Array {
    return this.#collect("session_patchset");
  }

  close(): void {
    this.#requireOpen();
    this.#connection.dependents.delete(this);
    this.#connection.engine.api.session_delete(this.#pointer);
  }

  #collect(format: "session_changeset" | "session_patchset"): Uint8Array {
    const { engine } = this.#connection;
    this.#requireOpen();
    const [code, length, at] = engine.withOutputs((...outputs) =>
      engine.api[format](this.#pointer, ...outputs),
    );
    this.#connection.check(code);
    return engine.take(at, length);
  }

  #requireOpen(): void {
    requireState(this.#connection.isOpen, "database is not open");
    requireState(this.#connection.dependents.has(this), "session is not open");
  }
}

makeDisposable(Session.prototype);

/** @returns false if a conflict has aborted it. */
export function applyChangeset(connection: Connection, changeset: unknown, options: unknown): boolean {
  const { engine } = connection;
  const bytes = argument("changeset", changeset, "Uint8Array");
  const onConflict = option(options, "onConflict", "function") ?? (() => abortOnConflict);
  const filter = option(options, "filter", "function") ?? (() => true);
  const selects = engine.callback("i(ii)", (_, table) =>
    connection.callProgram(
      () => Boolean(filter(engine.text(table))),
      () => false,
    ),
  );
  const resolves = engine.callback("i(iii)", (_, conflict) => {
    const resolution = connection.callProgram(
      () => onConflict(conflict),
      () => abortOnConflict,
    );
    return Number.isInteger(resolution) ? resolution : -1;
  });
  const code = engine.withCopy(bytes, (at) =>
    engine.api.changeset_apply(connection.pointer, bytes.length, at, selects, resolves, 0),
  );
  // This throws what a callback has thrown.
  connection.check(codes.ok);
  if (code !== codes.ok && code !== codes.abort)
    throw Object.assign(nodeError("SQLITE_ERROR", engine.text(engine.api.errstr(code))), { errcode: code });
  return code === codes.ok;
}
