import { Refusal } from "../protocol.ts";

/** These use neither the clock nor randomness, apart from the functions that `catalog.ts` replaces. */
const deterministic = `amcheck autoinc bloom btree_gin btree_gist citext cube dict_int dict_xsyn earthdistance
  fuzzystrmatch hstore insert_username intagg intarray isn lo ltree moddatetime pg_stat_statements pg_trgm pgcrypto
  pgstattuple plpgsql refint seg sslinfo tablefunc tcn unaccent uuid-ossp`.split(/\s+/);
const reachingOutside = `dblink postgres_fdw file_fdw http pg_net pg_cron pg_background timescaledb citus
  plpython3u plperlu pltclu`.split(/\s+/);

/** @throws Refusal */
export function checkExtension(name: string, allowed: readonly string[], sql: string): void {
  if (reachingOutside.includes(name)) throw new Refusal(`the extension ${name}`, sql);
  if (!deterministic.includes(name) && !allowed.includes(name))
    throw new Refusal(`the unknown extension ${name}`, sql);
}
