// Each is a test's client. It gets two sessions, and its result must be the same in two runs.
import { deepStrictEqual as equal, match, notEqual, ok, rejects } from "node:assert";
import { once } from "node:events";
import * as net from "node:net";
import { connect, timed } from "./sessions.js";

const add = (id) => `update t set n = n + 1 where id = ${id} returning n`;

/** Runs a statement with the given callbacks of pg's `Submittable`. */
const submit = ({ client }, handlers) =>
  new Promise((resolve) =>
    client.query({
      handleRowDescription() {},
      handleCommandComplete() {},
      handleError: (error) => resolve(error.code),
      handleReadyForQuery: () => resolve("ok"),
      ...handlers,
    }),
  );

export const behaviours = {
  async "waits for row locks and advisory locks, or skips them"(sim, a, b) {
    await a(`begin; ${add(1)}; select pg_advisory_lock(7)`);
    equal(await b("select id from t order by id for update skip locked"), 2);
    equal(await b("select id from t for update nowait"), "55P03");
    sim.sleep(5_000).then(() => a("commit"));
    equal(await timed(b(add(1))), [2, 5]);
    sim.sleep(2_000).then(() => a.client.end());
    equal(await timed(b("select pg_advisory_lock($1)", [7])), ["", 2]);
  },

  async "lets two statements without a transaction block race"(_, a, b) {
    await a("create table once (n int)");
    const insert = (n) => `insert into once select ${n} where not exists (select from once where n = ${n})`;
    for (let n = 0; n < 10; n++) await Promise.all([a(insert(n)), b(insert(n))]);
    ok((await a("select count(*) from once")) > 10);
  },

  async "fails the first waiter of a deadlock after deadlock_timeout"(sim, a, b) {
    await a(`begin; ${add(1)}`);
    await b(`begin; ${add(2)}`);
    const second = sim.sleep(300).then(() => b(add(1)));
    equal(await timed(a(add(2))), ["40P01", 1]);
    equal(await second, 1);
    match(a.error.detail, /^Process 1001 waits for ShareLock on transaction \d+; blocked by process 1002\./);
  },

  async "reorders a lock's queue where that avoids a deadlock"(sim, a, b) {
    const migration = await connect();
    await a("begin; select from t");
    await b("select pg_advisory_lock(1)");
    migration("set deadlock_timeout = '1h'; alter table t add c int");
    sim.sleep(200).then(() => a("select pg_advisory_lock(1)"));
    await sim.sleep(100);
    equal(await timed(b("select n from t")), [0, 1]);
  },

  async "lets a function catch a deadlock"(sim, a, b) {
    await a(`begin; ${add(1)}`);
    await b(`begin; ${add(2)}`);
    sim.sleep(300).then(() => b(add(1)));
    const caught = "do $$ begin delete from t; exception when deadlock_detected then null; end $$; select 7";
    equal(await timed(a(caught)), [7, 1]);
  },

  async "applies timeouts on simulated time, however they are set"(_, a, b) {
    await a("create role limited superuser login; alter role limited set lock_timeout = '4s'");
    await a(`begin; ${add(1)}`);
    const cases = [
      [{ statement_timeout: 2_000 }, [], "", ["57014", 2]],
      [{ options: "-c lock_timeout=1min" }, [], "", ["55P03", 60]],
      [{ user: "limited" }, ["set lock_timeout = 1", "reset all"], "", ["55P03", 4]],
      [{}, ["set lock_timeout to 3000", "begin", "set local lock_timeout = 1", "commit"], "", ["55P03", 3]],
      [{}, [], "begin; set local lock_timeout = '5s';", ["55P03", 5]],
      [{}, [], "select set_config('lock' || '_timeout', '6s', true);", ["55P03", 6]],
      [{}, [], "do $$ begin execute 'set lock_timeout = ' || 7000; end $$;", ["55P03", 7]],
      [{ statement_timeout: 8_000 }, [], "select pg_sleep(60);", ["57014", 8]],
    ];
    for (const [options, before, prefix, expected] of cases) {
      const session = await connect(options);
      for (const statement of before) await session(statement);
      equal(await timed(session(prefix + add(1))), expected);
    }
    const results = await b.client.query(
      "set statement_timeout = 1; select count(*) from generate_series(1, 99999)",
    );
    equal(
      results.map(({ command }) => command),
      ["SET", "SELECT"],
    );
    await b("set idle_in_transaction_session_timeout = 9000");
    equal(await b("show idle_in_transaction_session_timeout"), "9s");
    await b("begin");
    equal(await timed(b.lost), ["25P03", 9]);
  },

  async "follows the simulated clock"(sim, a) {
    await a(`create table times (at timestamptz default current_timestamp(3));
      create function f() returns timestamptz language plpgsql as 'begin return CURRENT_TIMESTAMP; end'`);
    await sim.sleep(5_000);
    const clocks = [
      "now()",
      "pg_catalog.now()",
      "localtimestamp",
      "f()",
      "'now'::timestamptz",
      "timestamp 'now'",
      "current_date + current_time",
      "timeofday()::timestamptz",
      "('now'::text)::timestamp(3)",
    ];
    for (const sql of [
      ...clocks.map((clock) => `select ${clock}`),
      "insert into times default values returning at",
    ]) {
      const time = await a(sql);
      ok(Math.abs(time - Date.now()) < 50, `${sql}: ${time}`);
    }
    await a("begin");
    equal(await timed(a("select pg_sleep_for('30 s')")), ["", 30]);
    equal(await a("select extract(epoch from clock_timestamp() - now())::int"), 30);
    equal(await a("select age(timestamp '2022-11-14')::text"), "1 year");
    equal(await a("select $$current_date$$ || 'now' as current_date"), "current_datenow");
  },

  async "reads 'now' and 'today' from the simulated clock, wherever they come from"(sim, a) {
    await a("create table days (day date default 'today', at timestamptz(0), word text)");
    await sim.sleep(60_000);
    const at = await a("insert into days values ('Tomorrow', $1, 'now') returning at", ["NOW()"]);
    ok(Math.abs(at - Date.now()) < 1_000 && at.getMilliseconds() === 0, `${at}`);
    equal(
      await a("select concat_ws(' ', day, word, word::date) from days where word > 'now' is false"),
      "2023-11-15 now 2023-11-14",
    );
    equal(await a("select $1::timestamp[]::text", [["yesterday 10:00"]]), '{"2023-11-13 10:00:00"}');
    await a("set timezone = 'Asia/Kolkata'; set datestyle = 'ISO, DMY'");
    equal(await a("select '[today,)'::daterange::text"), "[2023-11-15,)");
    equal(
      await a("select ('now', 'now', 'now', 'now') = (now(), localtimestamp, localtime, current_time)"),
      true,
    );
    // As on a real server, the default was evaluated when the table was created.
    equal(await a("insert into days default values returning day::text"), "2023-11-14");
    equal(await a("select 'unknown'::date"), "22007");
  },

  async "follows the simulated clock in dynamic SQL"(_, a) {
    await a(`create function days(sql text) returns setof text stable language plpgsql as $$
      declare day text; found refcursor;
      begin
        EXECUTE sql || ' where $1' INTO day USING true; return next day;
        for day in execute(sql)loop return next day; end loop;
        open found for execute max(sql) from t; fetch found into day; return next day;
        return query execute format('%s', sql);
      end $$`);
    equal(
      await a("select array(select days($1))", ["select current_date || ' é current_date'"]),
      Array(4).fill("2023-11-14 é current_date"),
    );
  },

  async "analyzes a large table without a random sample"(_, a) {
    const notices = [];
    a.client.on("notice", ({ message }) => notices.push(message));
    await a("create table large as select generate_series(1, 40000) as n");
    for (const sql of [
      "ANALYZE large",
      "analyze (skip_locked) t",
      "analyze verbose t",
      "vacuum full analyze t",
      "vacuum (analyze) t",
    ])
      equal(await a(sql), undefined, sql);
    equal(notices, []);
    return a("select histogram_bounds::text from pg_stats where tablename = 'large'");
  },

  async "empties unlogged tables in a crash, and keeps an old asynchronous commit"(sim, a) {
    await a("create database other");
    for (const session of [a, await connect({ database: "other" })])
      await session('create unlogged table "Cache" as select 1');
    await a(`begin; set local synchronous_commit = off; ${add(1)}; commit`);
    await sim.sleep(700);
    await a(add(1));
    await sim.restart("db");
    for (const database of ["postgres", "other"])
      equal(await (await connect({ database }))('select count(*) from "Cache"'), "0");
    equal(await sim.query("db", "select sum(n) from t"), [{ sum: 2 }]);
  },

  async "derives random values, ids and process ids from the seed"(_, a, b) {
    await a(`create extension pgcrypto; create extension "uuid-ossp"; create type mood as enum ('ok')`);
    const values = [
      "random()",
      "gen_random_uuid()",
      "uuid_generate_v4()",
      "uuid_generate_v1()",
      "txid_current()",
      "gen_random_bytes(20)::text",
      "crypt('x', gen_salt('bf', 4))",
      "gen_salt('md5')",
      "pg_backend_pid()",
    ];
    if ((await a("show server_version_num")) >= 180_000) values.push("uuidv7()");
    for (const value of values) notEqual(await a(`select ${value}`), await b(`select ${value}`), value);
    match(await a("select gen_random_uuid()"), /^.{14}4.{4}[89ab].{16}$/);
    equal(a.error, undefined);
    return a("select 'mood'::regtype::oid");
  },

  async "delivers notifications at the commit"(sim, a, b) {
    const received = [];
    a.client.on("notification", ({ payload, processId }) => received.push([payload, processId]));
    await a("listen news");
    await b("begin; notify news, 'first'");
    await sim.sleep(50);
    equal(received, []);
    await b("commit");
    await sim.query("db", "select pg_notify('news', $1)", ["second"]);
    await sim.sleep(10);
    equal(received, [
      ["first", b.client.processID],
      ["second", 1003],
    ]);
  },

  async "copies in and out"(_, a) {
    const copyIn = (lines, isDone = true) =>
      submit(a, {
        submit: (connection) => connection.query("copy t from stdin"),
        handleCopyInResponse(connection) {
          for (const line of lines) connection.sendCopyFromChunk(Buffer.from(line));
          if (isDone) connection.endCopyFrom();
        },
      });
    equal(await copyIn(["3\t", "5\n4\t6\n"]), "ok");
    equal(await copyIn(["x\ty\n", "9\t9\n"]), "22P02");
    await a("set statement_timeout = '2s'");
    equal(await timed(copyIn(["8\t8\n"], false)), ["57014", 2]);
    let text = "";
    await submit(a, {
      submit: (connection) => connection.query("copy t to stdout csv"),
      handleCopyData({ chunk }) {
        text += chunk;
      },
    });
    equal(text, "1,0\n2,0\n3,5\n4,6\n");
  },

  async "runs prepared statements, portals and large messages"(_, a) {
    const divide = (by) => a.client.query({ name: "divide", text: "select 6 / $1 as n", values: [by] });
    await rejects(divide(0), { code: "22012" });
    equal((await divide(2)).rows, [{ n: 3 }]);
    equal((await a.client.query({ text: "select generate_series(1, 25)", rows: 10 })).rows.length, 25);
    equal((await a("select $1 || 'é'", ["x".repeat(1e6)])).slice(999_999), "xé");
    await a("create table late (n int unique deferrable initially deferred)");
    equal(await a("insert into late values (1), (1)"), "23505");
    equal([await a(""), await a("selec"), await a("select $1")], [undefined, "42601", "42P02"]);
  },

  async "cancels, terminates and lists sessions"(sim, a, b) {
    const { processID, secretKey } = b.client;
    await a(`begin; ${add(1)}`);
    let waiting = b(add(1));
    await sim.sleep(50);
    equal(await a("select pid from pg_locks where not granted"), processID);
    equal(await a("select query from pg_stat_activity where wait_event_type = 'Lock'"), add(1));
    equal(await a("select pg_blocking_pids($1)", [processID]), [a.client.processID]);
    const views = [await sim.query("db", "table pg_locks"), await sim.query("db", "table pg_stat_activity")];
    net
      .connect(5432, "db")
      .end(Buffer.from(new Int32Array([16, 80_877_102, processID, secretKey]).buffer).swap32());
    equal(await waiting, "57014");
    for (const [verb, code] of [
      ["cancel", "57014"],
      ["terminate", "57P01"],
    ]) {
      waiting = b(add(1));
      await sim.sleep(50);
      equal([await a(`select pg_${verb}_backend($1)`, [processID]), await waiting], [true, code]);
    }
    return views;
  },

  async "keeps commits and rolls back the rest in a crash"(sim, a, b) {
    await a(add(1));
    await a(`begin; ${add(1)}`);
    b(add(1));
    await sim.sleep(50);
    await sim.crash("db");
    await Promise.all([a.lost, b.lost]);
    await rejects(connect(), { code: "ECONNREFUSED" });
    equal(await sim.query("db", "select sum(n) from t"), [{ sum: 1 }]);
    await sim.restart("db");
    equal(await (await connect())(add(1)), 2);
  },

  async "keeps a commit that was written but not synced in a kill, and perhaps in a power loss"(sim) {
    const survives = async (how, ...statements) => {
      const [session, queued] = [await connect(), await connect()];
      await sim.query("db", "update t set n = 0");
      await sim.stallDisk("db", 500);
      for (const statement of statements) session(statement);
      await sim.sleep(100);
      queued(add(2));
      await sim.sleep(100);
      await sim.crash("db", how);
      await sim.sleep(500);
      await sim.restart("db");
      return (await sim.query("db", "select sum(n) from t"))[0].sum;
    };
    const inProcedure =
      "do 'begin for i in 1..2 loop update t set n = n + 1 where id = 1; commit; end loop; end'";
    for (const statements of [
      [add(1)],
      ["begin", add(1), "commit"],
      [`${add(1)}; commit; ${add(1)}`],
      [inProcedure],
    ])
      equal(await survives("kill", ...statements), 1, `${statements}`);
    const outcomes = new Set();
    for (let i = 0; i < 20 && outcomes.size < 2; i++) outcomes.add(await survives("power", add(1)));
    equal([...outcomes].sort(), [0, 1]);
  },

  async "completes a commit before it terminates the session"(sim, a) {
    await sim.stallDisk("db", 500);
    const result = a(add(1));
    await sim.sleep(100);
    await sim.query("db", "select pg_terminate_backend($1)", [a.client.processID]);
    equal([await result, await a.lost], [1, "57P01"]);
    equal(await sim.query("db", "select sum(n) from t"), [{ sum: 1 }]);
  },

  async "drops a silent client as the session's keep-alive settings say"(sim) {
    const probes = "-c tcp_keepalives_idle=2 -c tcp_keepalives_interval=3";
    const cases = [
      [`${probes} -c tcp_keepalives_count=2`, "", 8],
      [probes, "", 29],
      [probes, "set tcp_user_timeout = '10s'", 11],
      ["", "set tcp_keepalives_idle = '1min'; set tcp_keepalives_count = 1", 135],
    ];
    for (const [options, statement, seconds] of cases) {
      const session = await connect({ options });
      await session(`${statement}; select pg_advisory_lock(1)`);
      const { heal } = sim.partition(["client"]);
      equal((await timed(sim.query("db", "select pg_advisory_xact_lock(1)")))[1], seconds);
      heal();
    }
    const session = await connect({ options: probes });
    const { heal } = sim.partition(["client"]);
    await sim.sleep(20_000);
    heal();
    await sim.sleep(20_000);
    equal(await session("select 1"), 1);
  },

  async "completes a waiting statement whose client has left"(sim, a, b) {
    await a(`begin; ${add(1)}`);
    b(add(1));
    await sim.sleep(50);
    b.client.connection.stream.destroy();
    await sim.sleep(50);
    await a("commit");
    await sim.sleep(50);
    equal(await a(add(1)), 3);
  },

  async "is slow while it is paused or its disk stalls"(sim, a) {
    await sim.pause("db");
    sim.sleep(2_000).then(() => sim.resume("db"));
    equal(await timed(a(add(1))), [1, 2]);
    await sim.stallDisk("db", 3_000);
    equal(await timed(a(add(1))), [2, 3]);
  },

  async "accepts TLS and any credentials, and enforces the privileges of roles"(_, a) {
    const secure = await connect({ user: "shop", password: "secret", database: "shop", ssl: true });
    equal(await secure(add(1)), 1);
    await a("create role guest login");
    await a("create database other template template0");
    equal(await (await connect({ user: "guest" }))(add(1)), "42501");
    const other = await connect({ user: "guest", database: "other" });
    equal(await other("select current_date::text, gen_random_uuid(), pg_sleep(1)"), "2023-11-14");
    equal(await other("table t"), "42P01");
  },

  async "closes a connection that violates the protocol"(_, a, b) {
    await once(net.connect(5432, "db").end("GET / HTTP/1.1\r\n\r\n").resume(), "close");
    a.client.connection.stream.write("Q\0\0\0\0");
    equal(await a.lost, "08P01");
    equal(await b("select 1"), 1);
  },
};

export default async function client(sim) {
  return behaviours[sim.data](sim, await connect(), await connect());
}
