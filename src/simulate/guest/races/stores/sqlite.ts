/** A SQLite database of a host. Its update hook names the rows that may have changed, and a copy shows how. */
// biome-ignore-all lint/correctness/useYield: This store answers without waiting.
import { quoteName } from "../../databases/postgres/sql/tokens.ts";
import type { SqlValue, switches } from "../../databases/sqlite/c-api.ts";
import type { Connection } from "../../databases/sqlite/connection.ts";
import type { Guest } from "../../guest.ts";
import type { Task } from "../task.ts";
import type { SqliteAccess } from "./sqlite-access.ts";
import { joinsImplicitly, SqliteFootprints } from "./sqlite-footprints.ts";
import type { Changes, Footprint, Item, Row, Store } from "./store.ts";

interface Table {
  readonly name: string;
  readonly columns: readonly string[];
  /** The columns that identify a row: `_rowid_`, or the primary key of a table without it. */
  readonly keyColumns: readonly string[];
  /** The column that is an alias of the rowid. */
  readonly idColumn: string | undefined;
  /** SQLite's own tables, and those behind a virtual table, are restored but not compared. */
  readonly isInternal: boolean;
  /** The rows as `takeChanges` has reported them, by key. Both are lists of SQL literals. */
  readonly known: Map<string, string>;
}

interface StoredRow extends Item {
  readonly table: Table;
  readonly key: string;
  readonly literals: string;
}

const rowid = "_rowid_";
const literal = /X?'(?:[^']|'')*'|[^,]+/g;

export class SqliteStore implements Store<StoredRow> {
  readonly kind = "sqlite";
  readonly target: string;
  readonly isInMemory: boolean;
  readonly layouts: Map<string, string> = new Map();
  private readonly prefix: string;
  private readonly tables = new Map<string, Table>();
  /** By table, the rowids that a statement has written since `takeChanges`, even if it was rolled back. */
  private readonly touched = new Map<string, Set<number>>();
  /** By its name in lowercase, the declared name of each table, or null for a view. */
  private readonly names = new Map<string, string | null>();
  private readonly footprints = new SqliteFootprints((name) => {
    const declared = this.names.get(name.toLowerCase());
    return declared === null ? undefined : this.prefix + (declared ?? name);
  });
  private readonly access: SqliteAccess;

  constructor(target: string, prefix: string, access: SqliteAccess) {
    this.target = target;
    this.prefix = prefix;
    this.access = access;
    this.isInMemory = access.isInMemory;
  }

  /** Called for each connection that the service opens. */
  connected(guest: Guest, connection: Connection): void {
    this.access.connected(guest, connection);
    connection.trace(this.footprints);
    const { engine, pointer } = connection;
    const onUpdate = engine.callback("v(iiiij)", (_, _operation, _schema, table, id) => {
      const name = engine.text(table);
      if (this.tables.has(name))
        this.touched.set(name, (this.touched.get(name) ?? new Set<number>()).add(id));
    });
    engine.api.update_hook(pointer, onUpdate, 0);
  }

  *watch(): Task {
    this.access.use((connection) => {
      const listed = select(connection, "select name, type, wr from pragma_table_list where schema = 'main'");
      for (const [name, type, hasNoRowid] of listed as [string, string, bigint][]) {
        this.names.set(name.toLowerCase(), type === "view" ? null : name);
        if (type === "view" || type === "virtual" || name === "sqlite_schema") continue;
        const table = describeTable(connection, name, type === "shadow", hasNoRowid === 1n);
        const layout = JSON.stringify(table.columns);
        if (this.layouts.get(this.prefix + name) === layout) continue;
        this.layouts.set(this.prefix + name, layout);
        for (const [key, literals] of readRows(connection, table, "true")) table.known.set(key, literals);
        this.tables.set(name, table);
      }
      for (const [name, sql] of select(connection, "select name, sql from sqlite_schema"))
        if (joinsImplicitly(String(sql))) this.footprints.implicitJoins.add(String(name).toLowerCase());
    });
  }

  *takeChanges(): Task<Changes<StoredRow>> {
    const [removed, added]: [StoredRow[], StoredRow[]] = [[], []];
    const update = (table: Table, key: string, literals: string | undefined): void => {
      const before = table.known.get(key);
      if (before === literals) return;
      if (before !== undefined) removed.push(this.rowOf(table, key, before));
      if (literals === undefined) return void table.known.delete(key);
      added.push(this.rowOf(table, key, literals));
      table.known.set(key, literals);
    };
    this.access.use((connection) => {
      for (const table of this.tables.values()) {
        const keys = [...(this.touched.get(table.name) ?? [])].map(String);
        const rows = keys.length === 0 ? undefined : readRows(connection, table, `${rowid} in (${keys})`);
        for (const key of keys) update(table, key, rows?.get(key));
        // The hook misses these tables, and the rows that REPLACE or a DELETE without WHERE removes.
        const isHooked = table.keyColumns[0] === rowid && !table.name.startsWith("sqlite_");
        const [[count] = []] = select(connection, `select count(*) from ${quoteName(table.name)}`);
        if (
          isHooked &&
          Number(count) === table.known.size &&
          keys.every((key) => Number.isSafeInteger(Number(key)))
        )
          continue;
        const all = readRows(connection, table, "true");
        for (const key of new Set([...table.known.keys(), ...all.keys()])) update(table, key, all.get(key));
      }
    });
    this.touched.clear();
    return { removed, added };
  }

  *apply({ removed, added }: Changes<StoredRow>): Task {
    // An insert advances `sqlite_sequence`, so that table comes last.
    const isLast = ({ table }: StoredRow): boolean => table.name === "sqlite_sequence";
    const statements = [false, true].flatMap((last) => [
      ...removed.filter((row) => isLast(row) === last).map(deletion),
      ...added.filter((row) => isLast(row) === last).map(insertion),
    ]);
    if (statements.length === 0) return;
    this.access.use((connection) => withoutSideEffects(connection, `begin; ${statements.join(";")}; commit`));
    for (const { table, key } of removed) table.known.delete(key);
    for (const { table, key, literals } of added) table.known.set(key, literals);
    this.touched.clear();
  }

  footprint(text: string): Footprint {
    return this.footprints.of(text);
  }

  private rowOf(table: Table, key: string, literals: string): StoredRow {
    const rows = (): Row[] => {
      const values = (literals.match(literal) ?? []).map(valueOfLiteral);
      const cells = Object.fromEntries(table.columns.map((column, i) => [column, values[i]]));
      const reusedId = table.idColumn && cells[table.idColumn];
      return table.isInternal ? [] : [{ table: this.prefix + table.name, cells, reusedId }];
    };
    return { id: `${table.name} ${key} ${literals}`, table, key, literals, rows };
  }
}

function select(connection: Connection, sql: string): SqlValue[][] {
  const { statement } = connection.prepare(sql);
  const rows: SqlValue[][] = [];
  try {
    while (statement?.step()) rows.push(statement.row);
  } finally {
    statement?.close();
  }
  return rows;
}

function describeTable(connection: Connection, name: string, isShadow: boolean, hasNoRowid: boolean): Table {
  const columns = select(connection, `pragma table_info(${quoteName(name)})`).map(
    ([, column, type, , , key]) => ({
      name: String(column),
      isInteger: /^integer$/i.test(String(type)),
      isKey: key !== 0n,
    }),
  );
  const key = columns.filter(({ isKey }) => isKey);
  return {
    name,
    columns: columns.map((column) => column.name),
    keyColumns: hasNoRowid ? key.map((column) => quoteName(column.name)) : [rowid],
    idColumn: !hasNoRowid && key.length === 1 && key[0]?.isInteger ? key[0].name : undefined,
    isInternal: isShadow || name.startsWith("sqlite_"),
    known: new Map(),
  };
}

function readRows(connection: Connection, table: Table, condition: string): Map<string, string> {
  const listOf = (columns: readonly string[]): string =>
    columns.map((name) => `quote(${name})`).join(" || ',' || ");
  const lists = `${listOf(table.keyColumns)}, ${listOf(table.columns.map(quoteName))}`;
  return new Map(
    select(connection, `select ${lists} from ${quoteName(table.name)} where ${condition}`) as [
      string,
      string,
    ][],
  );
}

function deletion({ table, key }: StoredRow): string {
  return `delete from ${quoteName(table.name)} where (${table.keyColumns}) = (${key})`;
}

function insertion({ table, key, literals }: StoredRow): string {
  const needsRowid = table.keyColumns[0] === rowid && table.idColumn === undefined;
  const columns = [...(needsRowid ? [rowid] : []), ...table.columns.map(quoteName)];
  return `insert or replace into ${quoteName(table.name)} (${columns}) values (${needsRowid ? `${key},` : ""}${literals})`;
}

function withoutSideEffects(connection: Connection, sql: string): void {
  const names: (keyof typeof switches)[] = ["foreignKeys", "triggers", "defensive"];
  const enabled = names.filter((name) => connection.isConfigured(name));
  for (const name of enabled) connection.configure(name, false);
  try {
    connection.exec(sql);
  } finally {
    for (const name of enabled) connection.configure(name, true);
  }
}

function valueOfLiteral(text: string): unknown {
  if (text.startsWith("'")) return text.slice(1, -1).replaceAll("''", "'");
  if (text === "NULL") return null;
  return Math.abs(Number(text)) <= Number.MAX_SAFE_INTEGER ? Number(text) : text;
}
