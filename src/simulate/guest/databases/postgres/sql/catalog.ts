/**
 * Replaces the built-in functions whose results differ between two runs. The server calls a built-in function by
 * its id, so each is renamed to `real_NAME`, and a new one in `pg_catalog` takes its name under any search path.
 * `lock-step/mailbox.ts` is the other side of `quorumlog_state` and `quorumlog_ask`.
 */
import type { Micros } from "../../../../../core/base/units.ts";
import { notableSql } from "./rewrite.ts";
import { keepAliveDefaults, observedSettings, redirectedSettings, storedName } from "./timeouts.ts";

/** Marks the notices that are meant for the simulator. */
export const callCode = "QL000";
export const stateFile = "quorumlog-state";
export const answerFilePrefix = "quorumlog-answer-";
/** In the order in which the file holds them. */
export const stateFields = [
  "clock",
  "statement",
  "transaction",
  "start",
  "session",
  "address",
  "turn",
] as const;
/** The time between two statements of a session. By default, no network delay is shorter. */
export const statementGap: Micros = 200;

const state = (field: (typeof stateFields)[number]): string =>
  `quorumlog_state(${stateFields.indexOf(field) + 1})`;
const list = (words: string): string => `'{${words.trim().split(/\s+/)}}'::text[]`;

const replaced = list(`now transaction_timestamp statement_timestamp clock_timestamp timeofday pg_sleep
  pg_sleep_for pg_sleep_until pg_postmaster_start_time pg_conf_load_time gen_random_uuid uuidv4 uuidv7 set_config
  pg_backend_pid pg_cancel_backend pg_terminate_backend pg_blocking_pids inet_client_addr pg_get_expr`);
const refusedFunctions = list(`array_shuffle array_sample pg_current_wal_lsn pg_current_wal_insert_lsn
  pg_current_wal_flush_lsn pg_xact_commit_timestamp pg_last_committed_xact pg_control_system pg_control_checkpoint
  pg_reload_conf`);

const calls = `
create function quorumlog_state(field int) returns text stable security definer
  return split_part(pg_read_file('${stateFile}', 0, 256), '|', field);
create function quorumlog_answer(turn int) returns text security definer
  return pg_read_file('${answerFilePrefix}' || turn, 0, 10000000, true);
create function quorumlog_ask(verb text, argument text) returns text strict language plpgsql as $$
declare turn int := ${state("turn")}; answer text; polls int := 0;
begin
  loop
    answer := quorumlog_answer(turn);
    if answer = 'cancel' then raise query_canceled; elsif answer is not null then return answer; end if;
    perform real_pg_sleep(least(polls, 50) / 5000.0);
    polls := polls + 1;
    -- After one round the loop reads no more catalog pages, so it can run beside another session.
    if polls = 1 then raise info using errcode = '${callCode}', message = verb, detail = argument; end if;
  end loop;
end $$;
create function quorumlog_runs(code text) returns bool language plpgsql as $$ begin
  raise info using errcode = '${callCode}', message = 'runs', detail = code;
  return true;
end $$;
create function quorumlog_rewrite(sql text) returns text
  return case when sql collate "C" ~* '${notableSql}' then quorumlog_ask('rewrite', sql) else sql end;`;

const clockTypes = {
  current_timestamp: "timestamptz",
  localtimestamp: "timestamp",
  current_time: "timetz",
  localtime: "time",
};
const clockKeywords = Object.entries(clockTypes).map(
  ([name, type]) => `
create function "${name}"() returns ${type} stable return now()::${type};
create function "${name}"(digits int) returns ${type} stable return "${type}"(now()::${type}, least(digits, 6));`,
);

const clocks = `
create function quorumlog_cache_now() returns text stable
  return real_set_config('quorumlog.now', ${state("transaction")}, true);
-- A filter calls it for every row, so it reads the file only once in a transaction.
create function now() returns timestamptz stable
  return timestamptz_in(textout(coalesce(nullif(current_setting('quorumlog.now', true), ''), quorumlog_cache_now())), 0, -1);
create function transaction_timestamp() returns timestamptz stable return now();
create function statement_timestamp() returns timestamptz stable return ${state("statement")}::timestamptz;
-- Each reading is a microsecond later than the last, but none may reach into the next statement.
create function clock_timestamp() returns timestamptz security definer language plpgsql as $$
declare
  clock text := ${state("clock")};
  last text[] := string_to_array(current_setting('quorumlog.ticks', true), '|');
  ticks int := case when last[1] = clock then least(last[2]::int + 1, ${statementGap - 1}) else 1 end;
begin
  perform real_set_config('quorumlog.ticks', clock || '|' || ticks, false);
  return clock::timestamptz + ticks * interval '1 microsecond';
end $$;
-- The next transaction's time is published meanwhile, so this one must have read its own.
create procedure quorumlog_pause(kind text) language plpgsql as $$ begin
  perform quorumlog_ask('pause', kind) where now() is not null;
end $$;
create function pg_postmaster_start_time() returns timestamptz stable return ${state("start")}::timestamptz;
create function pg_conf_load_time() returns timestamptz stable return pg_postmaster_start_time();
create function timeofday() returns text return to_char(clock_timestamp(), 'Dy Mon DD HH24:MI:SS.US YYYY TZ');
create function "current_date"() returns date stable return now()::date;
${clockKeywords.join("")}
create function age(timestamptz) returns interval stable return age(now()::date::timestamptz, $1);
create function age(timestamp) returns interval stable return age(now()::date::timestamp, $1);
create function pg_sleep(float8) returns void strict language plpgsql
  as $$ begin perform quorumlog_ask('sleep', $1::text); end $$;
create function pg_sleep_until(timestamptz) returns void strict language plpgsql
  as $$ begin perform pg_sleep(extract(epoch from $1) - extract(epoch from clock_timestamp())); end $$;
create function pg_sleep_for(interval) returns void strict language plpgsql
  as $$ begin perform pg_sleep_until(clock_timestamp() + $1); end $$;`;

const withKeywords = (expression: string): string =>
  ["current_date", ...Object.keys(clockTypes)].reduce(
    (sql, name) =>
      `replace(replace(${sql}, '"${name}"()', '${name.toUpperCase()}'), '"${name}"(', '${name.toUpperCase()}(')`,
    expression,
  );

/** Tools that compare schemas must see a default as it was written, and not as `rewrite` has changed it. */
const columnDefaults = `
create function pg_get_expr(pg_node_tree, oid, bool) returns text stable strict
  return ${withKeywords("real_pg_get_expr($1, $2, $3)")};
create function pg_get_expr(pg_node_tree, oid) returns text stable strict return pg_get_expr($1, $2, false);
do $$ begin
  execute 'create or replace view information_schema.columns as '
    || replace(pg_get_viewdef('information_schema.columns'), 'real_pg_get_expr', 'pg_get_expr');
end $$;`;

const clockWords = "now|today|tomorrow|yesterday";
const inputFunctions = ["timestamptz", "timestamp", "timetz", "time", "date"].map(
  (type) => `
create function quorumlog_${type}_in(quorumlog_cstring, oid, int) returns ${type} stable strict language plpgsql as $$ begin
  return ${type}_in(textout(case when $1::text collate "C" ~* '${clockWords}'
    then quorumlog_resolve_clock($1::text) else $1::text end)${type === "date" ? "" : ", $2, $3"});
end $$;
update pg_type set typinput = 'quorumlog_${type}_in'::regproc where oid = '${type}'::regtype;`,
);

/**
 * A string such as 'now' reads the clock in its type's input function, whether it is a literal, a parameter or data.
 * PL/pgSQL does not accept a `cstring`, so the replacements take a type with the same representation.
 */
const clockStrings = `
create type quorumlog_cstring;
create function quorumlog_cstring_in(cstring) returns quorumlog_cstring immutable strict language internal as 'cstring_in';
create function quorumlog_cstring_out(quorumlog_cstring) returns cstring immutable strict language internal as 'cstring_out';
create type quorumlog_cstring (input = quorumlog_cstring_in, output = quorumlog_cstring_out, like = cstring);
create function quorumlog_resolve_clock(string text) returns text stable language plpgsql as $$
declare word text := substring(lower(string) from '(?<![a-z])(${clockWords})(?![a-z])');
begin
  return coalesce(regexp_replace(string, word, case word
    when 'now' then to_char(now(), ' YYYY-MM-DD HH24:MI:SS.US TZH:TZM ')
    else to_char(now()::date + array_position('{yesterday,today,tomorrow}', word) - 2, ' YYYY-MM-DD ') end, 'i'), string);
end $$;
${inputFunctions.join("")}`;

/** What recovery does after a crash. Returns the names of the tables. */
const unloggedTables = `
create function quorumlog_reset_unlogged() returns text[] set session_replication_role = replica language plpgsql as $$
declare tables text[] := array(select oid::regclass::text from pg_class where relpersistence = 'u' and relkind = 'r' order by 1);
begin
  if tables <> '{}' then execute 'truncate only ' || array_to_string(tables, ', only '); end if;
  perform setval(seqrelid, seqstart, false) from pg_sequence join pg_class on oid = seqrelid where relpersistence = 'u';
  return tables;
end $$;`;

const timeoutSettings = `
create procedure quorumlog_report_settings(is_hidden bool) language plpgsql as $$ begin
  raise info using errcode = '${callCode}', message = 'settings', hint = is_hidden::text,
    detail = concat_ws('|', ${observedSettings.map((name) => `current_setting('${storedName(name)}')`)});
end $$;
create function quorumlog_setting(name text, missing_ok bool default false) returns text stable return (
  select case
    when tcp_default is not null then coalesce(nullif(ms / 1000, 0)::text, tcp_default)
    when ms = 0 or name ~* '^(tcp|max)_' then ms::text
    else ms / size || unit end
  from jsonb_extract_path_text('${JSON.stringify(keepAliveDefaults)}', lower(name)) as tcp_default,
    regexp_replace(current_setting('quorumlog.' || name), '([0-9])$',
      case when tcp_default is null then '\\1ms' else '\\1s' end) as setting,
    int8(1000 * extract(epoch from setting::interval)) as ms,
    (values (1, 'ms'), (1000, 's'), (60000, 'min'), (3600000, 'h'), (86400000, 'd')) as units(size, unit)
  where ms % size = 0 order by size desc limit 1);
create function set_config(text, text, bool) returns text language plpgsql as $$
declare
  is_redirected bool := lower($1) = any(${list(redirectedSettings.join(" "))});
  result text := real_set_config(case when is_redirected then 'quorumlog.' || $1 else $1 end, $2, $3);
begin
  if lower($1) = any(${list(observedSettings.join(" "))}) then call quorumlog_report_settings(false); end if;
  if is_redirected then return quorumlog_setting($1); end if;
  return result;
end $$;`;

/** Each session seeds `random()`. The turn keeps the values distinct if a program seeds it again. */
const randomValues = `
create function quorumlog_random_hex() returns text
  return encode(substr(sha256(float8send(random()) || float8send(random()) || textsend(${state("turn")})), 1, 16), 'hex');
create function quorumlog_random_bytes(size int) returns bytea strict
  return (select substr(decode(string_agg(quorumlog_random_hex(), ''), 'hex'), 1, size) from generate_series(0, size / 16));
create function quorumlog_uuid(prefix text, version text) returns uuid
  return overlay(overlay(left(prefix || quorumlog_random_hex(), 32) placing version from 13)
    placing to_hex(8 + floor(4 * random())::int) from 17)::uuid;
create function gen_random_uuid() returns uuid return quorumlog_uuid('', '4');
create function quorumlog_salt(shape text) returns text strict return (
  select prefix || left(quorumlog_random_hex(), length(shape) - length(prefix))
  from substring(shape from '^(.*[$]|_....|)') as prefix);
do $do$ begin if to_regproc('real_uuidv4') is not null then
  create function uuidv4() returns uuid return gen_random_uuid();
  -- A counter follows the time, because the values of one session must ascend while the clock does not advance.
  create function uuidv7(shift interval default '0') returns uuid strict language plpgsql as $$
  declare
    micros int8 := 1000000 * extract(epoch from clock_timestamp() + shift);
    counter int := coalesce(nullif(current_setting('quorumlog.uuids', true), ''), '0')::int + 1;
  begin
    perform real_set_config('quorumlog.uuids', counter::text, false);
    return lpad(to_hex(micros / 1000), 12, '0') || '7' || lpad(to_hex(micros % 1000 * 4096 / 1000), 3, '0')
      || '8' || lpad(to_hex(counter), 6, '0') || left(quorumlog_random_hex(), 9);
  end $$;
end if; end $do$;`;

const sessions = `
create function quorumlog_sessions() returns table (real_pid int, pid int, backend_start timestamptz,
    xact_start timestamptz, query_start timestamptz, state_change timestamptz, waitstart timestamptz,
    wait_event_type text, wait_event text, query text, client_addr inet)
  language sql as $$ select * from json_to_recordset(quorumlog_ask('sessions', '')::json)
    as (real_pid int, pid int, backend_start timestamptz, xact_start timestamptz, query_start timestamptz,
    state_change timestamptz, waitstart timestamptz, wait_event_type text, wait_event text, query text, client_addr inet) $$;
create function pg_backend_pid() returns int stable return ${state("session")}::int;
create function inet_client_addr() returns inet stable return nullif(${state("address")}, '')::inet;
create function quorumlog_signal(verb text, target int) returns bool strict language plpgsql as $$ begin
  if not (select rolsuper from pg_roles where rolname = current_user) and exists (
    select from quorumlog_sessions() as session, pg_stat_get_activity(real_pid) as real, pg_roles as owner
    where session.pid = target and owner.oid = usesysid
      and (rolsuper or not (pg_has_role(usesysid, 'usage') or pg_has_role('pg_signal_backend', 'usage'))))
  then raise insufficient_privilege using message = format('permission denied to %s process', verb); end if;
  return quorumlog_ask(verb, target::text)::bool;
end $$;
create function pg_cancel_backend(int) returns bool return quorumlog_signal('cancel', $1);
create function pg_terminate_backend(pid int, timeout int8 default 0) returns bool
  return quorumlog_signal('terminate', pid);
create function pg_blocking_pids(int) returns int[] strict return array(
  with sessions as (select * from quorumlog_sessions())
  select holder.pid from sessions as waiter, sessions as holder
  where waiter.pid = $1 and holder.real_pid = any(real_pg_blocking_pids(waiter.real_pid)) order by 1);
do $$ declare view regclass; columns text; begin
  foreach view in array '{pg_stat_activity,pg_locks}'::regclass[] loop
    select string_agg(case
        when attname like 'virtual%' then format('regexp_replace(real.%I, ''.+'', session.pid || ''/0'')', attname)
        when attname = 'waitstart' then 'case when not granted then session.waitstart end'
        when attname like 'wait_event%'
          then format('case real.wait_event_type when ''Lock'' then real.%1$I else session.%1$I end', attname)
        when attname = any(proargnames) then format('session.%I', attname)
        else format('real.%I', attname) end || format(' as %I', attname), ', ' order by attnum)
      into columns from pg_attribute, pg_proc where attrelid = view and proname = 'quorumlog_sessions';
    execute format('create or replace view %s as select * from (select %s from (%s) as real
        join quorumlog_sessions() as session on real.pid = real_pid) as masked order by pid, masked::text',
      view, columns, rtrim(pg_get_viewdef(view), ';'));
  end loop;
end $$;`;

const refusalsAndExtensions = `
create procedure quorumlog_redefine(original pg_proc, body text) language plpgsql as $$ begin
  execute format('create or replace function %s.%I(%s) returns %s language plpgsql as %L',
    original.pronamespace::regnamespace, original.proname, pg_get_function_arguments(original.oid),
    pg_get_function_result(original.oid),
    format('begin %s; end', coalesce(body, format('perform quorumlog_ask(''refuse'', ''%s()'')', original.proname))));
end $$;
do $$ declare original pg_proc; begin
  for original in select * from pg_proc where proname = any(${refusedFunctions}) order by oid loop
    update pg_proc set proname = 'real_' || proname where oid = original.oid;
    call quorumlog_redefine(original, null);
  end loop;
end $$;
create function quorumlog_adapt_extensions() returns event_trigger security definer language plpgsql as $$
declare original pg_proc;
begin
  perform quorumlog_ask('extension', extname) from pg_extension;
  for original in select * from pg_proc where probin ~ '(pgcrypto|uuid-ossp|moddatetime|tablefunc)$'
      and proname ~ '^(gen_|uuid_generate_v[14]|pgp_..._encrypt|moddatetime|normal_rand)' order by oid loop
    if original.proname = 'gen_salt' then
      execute format('create or replace function pg_catalog.quorumlog_gen_salt(%s) returns text strict language c as %L, %L',
        pg_get_function_arguments(original.oid), original.probin, original.prosrc);
    end if;
    call quorumlog_redefine(original, case
      when original.proname in ('gen_random_uuid', 'uuid_generate_v4') then 'return pg_catalog.gen_random_uuid()'
      when original.proname like 'uuid_generate_v1%' then 'return quorumlog_uuid(regexp_replace(
        to_hex(int8(1e7 * (extract(epoch from clock_timestamp()) + 12219292800))), ''(...)(....)(.*)'', ''\\3\\2x\\1''), ''1'')'
      when original.proname = 'gen_random_bytes' then 'return quorumlog_random_bytes($1)'
      when original.proname = 'gen_salt'
        then format('return quorumlog_salt(quorumlog_gen_salt($1%s))', repeat(', $2', original.pronargs - 1))
      when original.proname = 'moddatetime' then 'return jsonb_populate_record(new, jsonb_build_object(tg_argv[0], now()))'
    end);
  end loop;
end $$;
create event trigger quorumlog_adapt_extensions on ddl_command_end when tag in ('CREATE EXTENSION')
  execute function quorumlog_adapt_extensions();
alter event trigger quorumlog_adapt_extensions enable always;`;

/** Run once in each database of a new cluster. */
export const catalogScript: string = `
set search_path = pg_catalog;
set allow_system_table_mods = on;
update pg_proc set proname = 'real_' || proname
  where proname = any(${replaced}) or oid = any('{age(timestamp),age(timestamptz)}'::regprocedure[]);
${[calls, clocks, columnDefaults, clockStrings, unloggedTables, timeoutSettings, randomValues, sessions, refusalsAndExtensions].join("\n")}`;
