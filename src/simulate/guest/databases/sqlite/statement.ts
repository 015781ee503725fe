import { codes, type Pointer, type SqlValue } from "./c-api.ts";
import type { Connection, StatementOutcome } from "./connection.ts";
import type { Engine } from "./engine.ts";
import { emulatesNormal, type OpenFile } from "./vfs.ts";

export interface Column {
  readonly name: string;
  readonly column: string | null;
  readonly table: string | null;
  readonly database: string | null;
  readonly type: string | null;
}

interface Execution {
  readonly finish: ((outcome: StatementOutcome) => void) | undefined;
  readonly changesBefore: number;
  readonly firstRows: Record<string, SqlValue>[];
  rowCount: number;
}

const reportedRowsMax = 3;
const synchronousNormal = 1n;

/** A prepared statement. Each of its executions is recorded for the report. */
export class Statement {
  readonly connection: Connection;
  readonly pointer: Pointer;
  readonly sql: string;
  /** With their prefix, such as `:id`, or null for `?`. */
  readonly parameterNames: readonly (string | null)[];
  isOpen = true;
  /** The current row, and the names of its columns. */
  row: SqlValue[] = [];
  names: string[] = [];
  /** The rows that the last execution has inserted, updated or deleted. */
  changes = 0;
  readonly #engine: Engine;
  readonly #inspected: OpenFile | undefined;
  readonly #parameters: SqlValue[];
  #execution: Execution | undefined;

  /** @param inspected the subject of the statement, if that is `PRAGMA synchronous`. */
  constructor(connection: Connection, pointer: Pointer, inspected: OpenFile | undefined) {
    const { engine } = connection;
    this.connection = connection;
    this.pointer = pointer;
    this.#engine = engine;
    this.#inspected = inspected;
    this.sql = engine.text(engine.api.sql(pointer));
    this.parameterNames = Array.from({ length: engine.api.bind_parameter_count(pointer) }, (_, index) =>
      engine.textOrNull(engine.api.bind_parameter_name(pointer, index + 1)),
    );
    this.#parameters = this.parameterNames.map(() => null);
    connection.dependents.add(this);
  }

  /** The text with the values of its parameters. */
  expandedSql(): string {
    const engine = this.#engine;
    const at = engine.api.expanded_sql(this.pointer);
    const text = engine.textOrNull(at) ?? this.sql;
    engine.api.free(at);
    return text;
  }

  columns(): Column[] {
    const { pointer } = this;
    const engine = this.#engine;
    const { api } = engine;
    return this.#columnNames().map((name, index) => ({
      name,
      column: engine.textOrNull(api.column_origin_name(pointer, index)),
      table: engine.textOrNull(api.column_table_name(pointer, index)),
      database: engine.textOrNull(api.column_database_name(pointer, index)),
      type: engine.textOrNull(api.column_decltype(pointer, index)),
    }));
  }

  /** @param index counts from 0. @returns the result code. */
  bind(index: number, value: SqlValue): number {
    const code = this.#engine.pass("bind", [this.pointer, index + 1], value);
    if (code === codes.ok) this.#parameters[index] = value;
    return code;
  }

  /** Binds an empty blob, which the expanded text shows as `zeroblob(0)`. @returns the result code. */
  bindEmptyBlob(index: number): number {
    const code = this.#engine.api.bind_zeroblob(this.pointer, index + 1, 0);
    if (code === codes.ok) this.#parameters[index] = new Uint8Array(0);
    return code;
  }

  /** Advances to the next row. After the last one, the statement is reset. */
  step(resetsOnError = true): boolean {
    const { connection, pointer } = this;
    const { api } = this.#engine;
    if (this.#execution === undefined) connection.tracer?.starts(this);
    this.#execution ??= {
      finish: connection.options.record?.(this.sql, this.#parameters),
      changesBefore: api.total_changes(connection.pointer),
      firstRows: [],
      rowCount: 0,
    };
    const execution = this.#execution;
    const [code, actions] = connection.enterTraced(() => api.step(pointer));
    if (actions.length > 0) connection.tracer?.compiled(this, actions);
    if (code !== codes.row && code !== codes.done && !resetsOnError) {
      execution.finish?.(connection.describeFailure());
      throw connection.takeError();
    }
    if (code !== codes.row) {
      connection.check(this.reset());
      if (code !== codes.done) throw connection.takeError(code);
      return false;
    }
    // The first step compiles the statement again if the schema has changed.
    if (execution.rowCount === 0) this.names = this.#columnNames();
    this.row = emulatesNormal(this.#inspected)
      ? [synchronousNormal]
      : this.names.map((_, index) => this.#engine.value(api.column_value(pointer, index)));
    if (++execution.rowCount <= reportedRowsMax) execution.firstRows.push(this.namedRow((value) => value));
    return true;
  }

  namedRow<Value>(convert: (value: SqlValue) => Value): Record<string, Value> {
    return Object.fromEntries(this.row.map((value, index) => [this.names[index], convert(value)]));
  }

  /** Ends the execution, which may commit it. @returns the result code. */
  reset(): number {
    const { connection } = this;
    const { api } = this.#engine;
    if (this.#execution === undefined) return codes.ok;
    const { finish, changesBefore, firstRows, rowCount } = this.#execution;
    this.#execution = undefined;
    const code = api.reset(this.pointer);
    this.changes =
      api.total_changes(connection.pointer) === changesBefore ? 0 : Number(api.changes64(connection.pointer));
    finish?.(
      code === codes.ok ? { firstRows, rowCount, changes: this.changes } : connection.describeFailure(),
    );
    return code;
  }

  close(): void {
    if (!this.isOpen) return;
    this.reset();
    this.isOpen = false;
    this.connection.dependents.delete(this);
    this.#engine.api.finalize(this.pointer);
  }

  #columnNames(): string[] {
    const engine = this.#engine;
    return Array.from({ length: engine.api.column_count(this.pointer) }, (_, index) =>
      engine.text(engine.api.column_name(this.pointer, index)),
    );
  }
}
