import type { QueryResult } from "../../protocol.ts";

const ownRelations = `from pg_class c join pg_namespace n on n.oid = c.relnamespace
  where n.nspname !~ '^(pg_|information_schema$)'`;
const contents = `select c.oid::regclass::text as name, case when c.relkind in ('r', 'S') then
    md5(query_to_xml(format('select %s from %s t order by 1',
      case when c.relkind = 'S' then 'last_value' else 't::text' end, c.oid::regclass), false, false, '')::text)
  end as hash ${ownRelations} order by 1`;
const databases = "select datname from pg_database where datallowconn and not datistemplate order by 1";

/** Differs if the relations, the rows or the sequences of any database do. */
export function digestOf(query: (statement: string, database?: string) => QueryResult): string {
  const listed = query(databases);
  const names = "value" in listed ? (listed.value as { readonly datname: string }[]) : [];
  const results = [listed, ...names.map(({ datname }) => query(contents, datname))];
  // A database that cannot be read equals no other.
  return results.some((result) => "error" in result) ? crypto.randomUUID() : JSON.stringify(results);
}
