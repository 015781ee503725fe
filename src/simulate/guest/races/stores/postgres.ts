/** One database of a PostgreSQL host. Triggers copy each change to a journal, in the same transaction. */

import type { QueryResult } from "../../protocol.ts";
import type { Postponement } from "../postponement.ts";
import { resultOf, type Task } from "../task.ts";
import { type Catalog, catalogQueries, userRelations } from "./postgres-catalog.ts";
import { PostgresFootprints } from "./postgres-footprints.ts";
import { type Changes, type Footprint, type Item, type Row, type Store, StoreError } from "./store.ts";

export type Ask = (
  statement: string,
  parameters: readonly unknown[],
  done: (result: QueryResult) => void,
) => void;

interface StoredRow extends Item {
  readonly relation: string;
  /** The row in PostgreSQL's text format, which loses nothing. */
  readonly literal: string;
}

interface JournalEntry {
  readonly name: string;
  readonly is_added: boolean;
  readonly literal: string;
  readonly cells: Record<string, unknown>;
}

/** The text of a row must not depend on the session that writes or reads it. */
const fixedSettings = `set timezone = 'UTC' set datestyle = 'ISO' set intervalstyle = 'postgres'
  set bytea_output = 'hex' set extra_float_digits = 1 set search_path = pg_catalog, public`;
/** Far beyond the numbers that a script uses. */
const sequenceGap = 1_000_000;

const install = `create schema quorumlog_races;
  create table quorumlog_races.journal (relation oid, is_added bool, literal text, cells jsonb);
  create table quorumlog_races.sequences (relation oid primary key, value int8, start int8);

  create function quorumlog_races.record() returns trigger security definer ${fixedSettings} language plpgsql as $$ begin
    if tg_op = 'TRUNCATE' then
      execute format('insert into quorumlog_races.journal select %s, false, (t.*)::text, to_jsonb(t.*) from only %s t',
        tg_relid, tg_relid::regclass);
    end if;
    if tg_op in ('UPDATE', 'DELETE') then
      insert into quorumlog_races.journal values (tg_relid, false, old::text, to_jsonb(old));
    end if;
    if tg_op in ('UPDATE', 'INSERT') then
      insert into quorumlog_races.journal values (tg_relid, true, new::text, to_jsonb(new));
    end if;
    return null;
  end $$;

  -- The rows of a table that a request has added to a schema are that request's. Those of the first tables are fixtures.
  create function quorumlog_races.watch() returns void ${fixedSettings} language plpgsql as $$
  declare relation regclass; has_schema bool := exists (select from pg_trigger where tgname = 'quorumlog_races'); begin
    for relation in select c.oid from ${userRelations} and c.relkind = 'r'
      and not exists (select from pg_trigger where tgrelid = c.oid and tgname = 'quorumlog_races') order by c.oid loop
      execute format('create trigger quorumlog_races after insert or update or delete on %s
        for each row execute function quorumlog_races.record()', relation);
      execute format('create trigger quorumlog_races_truncate before truncate on %s
        execute function quorumlog_races.record()', relation);
      if has_schema then
        execute format('insert into quorumlog_races.journal select %s, true, (t.*)::text, to_jsonb(t.*) from only %s t',
          relation::oid, relation);
      end if;
    end loop;
    insert into quorumlog_races.sequences select seqrelid, pg_sequence_last_value(seqrelid), seqstart
      from pg_sequence where seqincrement > 0 on conflict do nothing;
  end $$;

  create function quorumlog_races.take() returns table (name text, is_added bool, literal text, cells jsonb)
    ${fixedSettings} language sql as $$
    delete from quorumlog_races.journal returning relation::regclass::text, is_added, literal, cells $$;

  create function quorumlog_races.apply(changes jsonb) returns void
    ${fixedSettings} set session_replication_role = replica language plpgsql as $$
  declare change record; row_type regtype; key text; columns text; literal text; begin
    for change in select * from jsonb_to_recordset(changes) as (name regclass, removed text[], added text[]) loop
      -- The name of a table may also be that of a built-in type, such as line.
      select reltype into row_type from pg_class where oid = change.name;
      select string_agg(format('t.%1$I = r.%1$I', attname), ' and ') into key from pg_index join pg_attribute
        on attrelid = indrelid and attnum = any (indkey) where indrelid = change.name and indisprimary;
      select string_agg(quote_ident(attname), ',') into columns from pg_attribute
        where attrelid = change.name and attnum > 0 and not attisdropped and attgenerated = '';
      if key is not null then
        execute format('delete from only %1$s t using (select (x::%3$s).* from unnest($1) x) r where %2$s',
          change.name, key, row_type) using change.removed;
      else foreach literal in array change.removed loop
        execute format('delete from only %1$s where ctid = (select ctid from only %1$s t where (t.*)::text = $1 limit 1)',
          change.name) using literal;
      end loop; end if;
      execute format('insert into %1$s (%2$s) overriding system value
        select %2$s from (select (x::%3$s).* from unnest($1) x) r', change.name, columns, row_type) using change.added;
    end loop;
    if exists (select from quorumlog_races.journal) then raise 'the service keeps writing during a restore'; end if;
  end $$`;

const listLayouts = `select c.oid::regclass::text as name, (select string_agg(attnum || ' ' || atttypid, ',' order by attnum)
    from pg_attribute where attrelid = c.oid and attnum > 0 and not attisdropped) as layout
  from ${userRelations} and c.relkind = 'r'`;

export class PostgresStore implements Store<StoredRow> {
  readonly kind = "postgres";
  readonly target: string;
  readonly layouts: Map<string, string> = new Map();
  private readonly ask: Ask;
  /** Distinguishes its tables from those of other databases. */
  private readonly prefix: string;
  /** Undefined until the first `watch`. */
  private footprints: PostgresFootprints | undefined;

  constructor(target: string, prefix: string, ask: Ask) {
    this.target = target;
    this.prefix = prefix;
    this.ask = ask;
  }

  static *databasesOf(ask: Ask): Task<string[]> {
    const others = `select datname::text from pg_database
      where datallowconn and not datistemplate and datname not in (current_database(), 'postgres') order by 1`;
    return (yield* select<{ datname: string }>(ask, others)).map(({ datname }) => datname);
  }

  *watch(): Task {
    if (this.footprints === undefined) yield* select(this.ask, install);
    yield* select(this.ask, "select quorumlog_races.watch()");
    const catalog: Catalog = {
      relations: yield* select(this.ask, catalogQueries.relations),
      reactions: yield* select(this.ask, catalogQueries.reactions),
      routines: yield* select(this.ask, catalogQueries.routines),
    };
    this.footprints = new PostgresFootprints(catalog, (table) => this.nameOf(table));
    for (const { name, layout } of yield* select<{ name: string; layout: string }>(this.ask, listLayouts))
      this.layouts.set(this.nameOf(name), layout);
  }

  *takeChanges(): Task<Changes<StoredRow>> {
    const entries = yield* select<JournalEntry>(this.ask, "select * from quorumlog_races.take()");
    const rowOf = ({ name, literal, cells }: JournalEntry): StoredRow => this.storedRow(name, literal, cells);
    return {
      removed: entries.filter((entry) => !entry.is_added).map(rowOf),
      added: entries.filter((entry) => entry.is_added).map(rowOf),
    };
  }

  *apply(changes: Changes<StoredRow>): Task {
    const tables = new Map<string, { name: string; removed: string[]; added: string[] }>();
    for (const kind of ["removed", "added"] as const)
      for (const { relation, literal } of changes[kind]) {
        const table = tables.getOrInsertComputed(relation, () => ({
          name: relation,
          removed: [],
          added: [],
        }));
        table[kind].push(literal);
      }
    if (tables.size > 0)
      yield* select(this.ask, "select quorumlog_races.apply($1)", [JSON.stringify([...tables.values()])]);
  }

  postponed(row: StoredRow, postponement: Postponement): StoredRow {
    const literal = postponement.inText(row.literal);
    if (literal === row.literal) return row;
    const cells = postponement.inText(JSON.stringify(row.rows()[0]?.cells));
    return this.storedRow(row.relation, literal, JSON.parse(cells));
  }

  *rowsIn(tables: RegExp): Task<Row[]> {
    const rows: Row[] = [];
    for (const { name } of yield* select<{ name: string }>(this.ask, listLayouts)) {
      const table = this.nameOf(name);
      if (!tables.test(table)) continue;
      const all = yield* select<Pick<Row, "cells">>(this.ask, `select to_jsonb(t.*) as cells from ${name} t`);
      rows.push(...all.map(({ cells }) => ({ table, cells })));
    }
    return rows;
  }

  footprint(text: string): Footprint {
    return this.footprints?.of(text) ?? { shape: text, reads: [], writes: [], locks: [], unknown: "writes" };
  }

  *generateIdsFor(phase: "recording" | "replaying"): Task {
    const next = `coalesce(pg_sequence_last_value(seqrelid), start) + ${sequenceGap}`;
    const sequences = "quorumlog_races.sequences join pg_sequence on seqrelid = relation";
    yield* select(
      this.ask,
      phase === "recording"
        ? `select setval(seqrelid, coalesce(value, start), value is not null) from ${sequences}`
        : `select setval(seqrelid, ${next}) from ${sequences} where seqmax - ${sequenceGap} > ${next}`,
    );
  }

  private storedRow(relation: string, literal: string, cells: Row["cells"]): StoredRow {
    return {
      id: `${relation} ${literal}`,
      relation,
      literal,
      rows: () => [{ table: this.nameOf(relation), cells }],
    };
  }

  private nameOf(relation: string): string {
    return this.prefix + relation.replaceAll('"', "");
  }
}

function* select<Result>(ask: Ask, statement: string, parameters: readonly unknown[] = []): Task<Result[]> {
  const result = yield* resultOf<QueryResult>((done) => ask(statement, parameters, done));
  if ("error" in result) throw new StoreError(result.error.message);
  return result.value as Result[];
}
