/** What PostgreSQL does beyond the text of a statement, as its catalog reports it. */
import type { Operation } from "./postgres-references.ts";

export interface Relation {
  readonly id: string;
  readonly schema: string;
  readonly name: string;
  /** Its name in footprints. Null if its rows are those of other relations. */
  readonly table: string | null;
  readonly is_view: boolean;
  /** The ids of its partitions, and of the tables that inherit from it. */
  readonly children: readonly string[];
}

/** Code that runs when a relation is used. A foreign key's action is expressed as a statement too. */
export interface Reaction {
  /** Null for code that any statement may reach, through an operator, a cast or a domain. */
  readonly relation: string | null;
  readonly operations: readonly Operation[];
  /** If set, an update runs the code only if it assigns one of these. */
  readonly columns: readonly string[] | null;
  readonly code: string;
}

export interface Routine {
  readonly schema: string;
  readonly name: string;
  /** Null in a language other than SQL and PL/pgSQL. */
  readonly code: string | null;
  readonly volatility: "i" | "s" | "v";
  /** Whether `row.name` can call it. */
  readonly takes_row: boolean;
}

export interface Catalog {
  readonly relations: readonly Relation[];
  readonly reactions: readonly Reaction[];
  readonly routines: readonly Routine[];
}

const isUserSchema = "n.nspname !~ '^(pg_|information_schema$|quorumlog_races$)'";
export const userRelations: string = `pg_class c join pg_namespace n on n.oid = c.relnamespace where ${isUserSchema}`;
/** Objects with lower ids are built in. */
const firstUserId = 16_384;
/** Their functions use no tables of the application. */
const pureExtensions = `'{btree_gin,btree_gist,citext,cube,earthdistance,fuzzystrmatch,hstore,intarray,isn,ltree,
  moddatetime,pg_trgm,pgcrypto,postgis,unaccent,uuid-ossp,vector}'::name[]`;
const anyOperation = "'{select,lock,insert,update,delete,truncate}'::text[]";

function columnsOf(relation: string, numbers: string): string {
  return `array(select attname::text from pg_attribute where attrelid = ${relation} and attnum = any (${numbers}))`;
}

const relations = `select c.oid::text as id, n.nspname::text as schema, c.relname::text as name, c.relkind = 'v' as is_view,
    case when c.relkind <> 'v' and not (c.relkind = 'p' and c.relhassubclass) then c.oid::regclass::text end as table,
    array(select inhrelid::text from pg_inherits where inhparent = c.oid order by inhrelid) as children
  from ${userRelations} and c.relkind in ('r', 'p', 'v', 'm', 'f') order by c.oid`;

// The bits of `tgtype` are those of pg_trigger.h.
const reactions = `select relation::text, operations, columns, code from (
    select tgrelid, array(select operation from (values (4, 'insert'), (8, 'delete'), (16, 'update'), (32, 'truncate'))
        as bits (mask, operation) where tgtype & mask <> 0), null::text[],
      tgfoid::regproc || '() ' || coalesce(substring(pg_get_triggerdef(oid) from ' WHEN (.*) EXECUTE '), '')
      from pg_trigger where not tgisinternal and tgname !~ '^quorumlog_races'
    union all select ev_class, ${anyOperation}, null, pg_get_viewdef(ev_class)
      from pg_rewrite join pg_class c on c.oid = ev_class where ev_type = '1' and relkind = 'v' and c.oid >= ${firstUserId}
    union all select ev_class, array[case ev_type when '2' then 'update' when '3' then 'insert' else 'delete' end], null,
      substring(pg_get_ruledef(oid) from ' AS\\s+ON (.*)') from pg_rewrite where ev_type <> '1' and ev_class >= ${firstUserId}
    union all select polrelid, ${anyOperation}, null,
      concat_ws(' and ', pg_get_expr(polqual, polrelid), pg_get_expr(polwithcheck, polrelid)) from pg_policy
    union all select coalesce(adrelid, nullif(conrelid, 0)), '{insert,update}', null, refobjid::regproc || '()' from pg_depend
      left join pg_attrdef d on (classid, objid) = (d.tableoid, d.oid)
      left join pg_constraint k on (classid, objid) = (k.tableoid, k.oid)
      where refclassid = 'pg_proc'::regclass and refobjid >= ${firstUserId} and classid in ('pg_attrdef'::regclass,
        'pg_constraint'::regclass, 'pg_operator'::regclass, 'pg_cast'::regclass)
    union all select conrelid, '{insert,update}', ${columnsOf("conrelid", "conkey")}, 'table ' || confrelid::regclass
      from pg_constraint where contype = 'f'
    union all select confrelid, array[operation], ${columnsOf("confrelid", "confkey")},
      case when operation = 'truncate' then 'truncate ' || conrelid::regclass
        when action in ('a', 'r') then 'table ' || conrelid::regclass
        when action = 'c' and operation = 'delete' then 'delete from ' || conrelid::regclass
        else format('update %s set (%s) = default', conrelid::regclass,
          (select string_agg(quote_ident(name), ',') from unnest(${columnsOf("conrelid", "conkey")}) name)) end
      from pg_constraint, lateral (values ('update', confupdtype), ('delete', confdeltype), ('truncate', 'c'))
        as actions (operation, action) where contype = 'f'
  ) as reactions (relation, operations, columns, code) order by 1, 4, 2`;

const routines = `select n.nspname::text as schema, proname::text as name, provolatile::text as volatility,
    case when prokind = 'a' then (select concat_ws('() ', aggtransfn, aggfinalfn, '') from pg_aggregate where aggfnoid = p.oid)
      when lanname in ('sql', 'plpgsql') then
        concat_ws(';', coalesce(pg_get_function_sqlbody(p.oid), prosrc), pg_get_expr(proargdefaults, 0)) end as code,
    exists (select from pg_type t where t.oid = proargtypes[0] and typtype = 'c') as takes_row
  from pg_proc p join pg_namespace n on n.oid = pronamespace join pg_language l on l.oid = prolang
  where p.oid >= ${firstUserId} and ${isUserSchema} and not exists (select from pg_depend join pg_extension e on e.oid = refobjid
    where (classid, objid) = (p.tableoid, p.oid) and deptype = 'e' and extname = any (${pureExtensions})) order by p.oid`;

export const catalogQueries: Readonly<Record<keyof Catalog, string>> = { relations, reactions, routines };
