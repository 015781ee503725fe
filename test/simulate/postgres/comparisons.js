// Each runs against a real server and a simulated one, and must return `expected` on both.
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTo } from "./sessions.js";

const plpgsql = (body) => `language plpgsql as $$ declare seen int; begin ${body}; end $$`;
const addUnlocked = "select n into seen from t where id = 1; update t set n = seen + 1 where id = 1";
const roundsMax = 2_000;

/** Sends the statements with the extended protocol and one Sync. A number is a delay. @returns the first column. */
const pipeline = ({ client }, steps) =>
  new Promise((resolve, reject) => {
    const values = [];
    const send = async (connection) => {
      for (const text of steps) {
        if (typeof text === "number") await sleep(text, connection.flush());
        else for (const type of ["parse", "bind", "execute"]) connection[type]({ text });
      }
      connection.sync();
    };
    client.query({
      submit: (connection) => void send(connection),
      handleDataRow: ({ fields }) => values.push(fields[0]),
      handleCommandComplete() {},
      handleError: reject,
      handleReadyForQuery: () => resolve(values),
    });
  });

const copyIn = ({ client }, text, line) =>
  new Promise((resolve, reject) =>
    client.query({
      submit: (connection) => connection.query(text),
      handleCopyInResponse(connection) {
        connection.sendCopyFromChunk(Buffer.from(line));
        connection.endCopyFrom();
      },
      handleCommandComplete() {},
      handleError: reject,
      handleReadyForQuery: resolve,
    }),
  );

/** @returns the names of the requests for which `attempt` succeeds at some point. */
async function eventually(requests, attempt) {
  const found = [];
  for (const [name, request] of Object.entries(requests))
    for (let round = 0; round < roundsMax && !found.includes(name); round++)
      if (await attempt(request)) found.push(name);
  return found;
}

export const comparisons = {
  "loses unlocked additions in every kind of request": {
    expected: ["call", "do", "several", "block", "commits", "execute", "pipeline", "copy", "create"],
    async run({ a, b }) {
      // The work after the read makes the race likely on a real server.
      await a(`create function add() returns int ${plpgsql(`${addUnlocked.replace(";", "; perform generate_series(1, 9999);")}; return 1`)};
        create procedure add_one() ${plpgsql("perform add()")};
        create procedure add_and_commit() ${plpgsql("perform add(); commit")};
        create table copied (n int, added int default add())`);
      for (const session of [a, b]) await session("prepare adds as select add()");
      const requests = {
        call: (sql) => sql("call add_one()"),
        do: (sql) => sql("do 'begin perform add(); end'"),
        several: (sql) => sql("select add(); set application_name = 'x'"),
        block: (sql) => sql("begin; select add(); commit"),
        commits: (sql) => sql("call add_and_commit()"),
        execute: (sql) => sql("execute adds"),
        pipeline: (sql) => pipeline(sql, ["begin", "commit", "call add_one()"]),
        copy: (sql) => copyIn(sql, "copy copied (n) from stdin", "1\n"),
        create: (sql) => sql("create temp table made on commit drop as select add()"),
      };
      return eventually(requests, async (request) => {
        await a("update t set n = 0");
        await Promise.all([request(a), request(b)]);
        return (await a("select n from t where id = 1")) === 1 && (a.error ?? b.error) === undefined;
      });
    },
  },

  "lets a commit fall between two statements that were sent together": {
    expected: ["query", "pipeline"],
    run({ a, b }) {
      const reads = Array(10).fill("select sum(n) from t, generate_series(1, 999)");
      const requests = {
        query: async () => (await a.client.query(reads.join(";"))).map(({ rows }) => rows[0].sum),
        pipeline: () => pipeline(a, reads),
      };
      return eventually(requests, async (request) => {
        const [sums] = await Promise.all([
          sleep(Math.random() * 5).then(request),
          b("update t set n = n + 1"),
        ]);
        return new Set(sums).size > 1;
      });
    },
  },

  "keeps the transactions of a query with several statements": {
    expected: [
      "22012",
      "42601",
      "25001",
      "2D000",
      "serializable",
      2,
      "25P02",
      3,
      ["UPDATE", "LOCK", "SELECT"],
    ],
    async run({ a }) {
      const add = "update t set n = n + 1 where id = 1";
      return [
        await a(`${add}; commit; ${add}; select 1 / 0`),
        await a(`${add}; commit; selec`),
        await a(`${add}; vacuum`),
        await a(`${add}; do 'begin commit; end'`),
        await a(
          `${add}; commit; begin; set transaction isolation level serializable; show transaction_isolation`,
        ),
        await a("select n from t where id = 1; -- comment"),
        await a("select 1 / 0").then(() => a("select 1; commit")),
        await a(`rollback; ${add}; begin; savepoint s; ${add}; rollback to s; end; select max(n) from t`),
        (await a.client.query(`${add}; lock t; table t`)).map(({ command }) => command),
      ];
    },
  },

  "begins now() again with each transaction": {
    expected: [3, 3, 2, 2, 1, 2, 2, 2],
    async run({ a }) {
      const record = "insert into times values (now())";
      const batches = (end) =>
        `do $$ begin for i in 1..3 loop perform pg_sleep(0.02); ${end};
          set transaction isolation level repeatable read; ${record}; commit and chain; end loop; end $$`;
      const inBlock =
        (...queries) =>
        async () => {
          await a(`${record}; commit; begin`);
          for (const query of queries) await a(query, await sleep(20));
        };
      const requests = [
        () => a(batches("commit")),
        () => a(batches("rollback")),
        inBlock(`rollback; ${record}`),
        inBlock(`select now(); commit; ${record}`),
        () => a(`${record}; select pg_sleep(0.02); commit; ${record}`),
        inBlock("rollback and chain", `${record}; commit`),
        inBlock("select 1 / 0", `commit; ${record}`),
        () => pipeline(a, [record, "commit", "begin", "rollback", 20, record]),
      ];
      await a("create table times (at timestamptz)");
      const counts = [];
      for (const request of requests) {
        await request();
        counts.push(
          await a("with old as (delete from times returning at) select count(distinct at)::int from old"),
        );
      }
      return counts;
    },
  },

  "arms statement_timeout when a statement begins": {
    expected: [1, "57014", "57014", "57014"],
    async run({ a }) {
      await a(`create function limited(ms text) returns int
        ${plpgsql("perform set_config('statement_timeout', ms, true); perform pg_sleep(0.6); return 1")}`);
      return [
        await a("select limited('100')"),
        await a("select set_config('statement_timeout', '200', false); select pg_sleep(5)"),
        await a("set statement_timeout = 200").then(() => a("select limited('0')")),
        await a("do 'begin for i in 1..100000 loop update t set n = 1; commit; end loop; end'"),
      ];
    },
  },

  "shows the settings and the address of a session": {
    expected: [["7200", "75", "9", "0", "0", "100"], ["60", "2", "3", "4000", "5s", "100"], true],
    async run({ a, connect }) {
      const b = await connect({
        options: "-c tcp_keepalives_idle=1min -c client_connection_check_interval=5000",
      });
      await b("set tcp_keepalives_interval = 2; set tcp_user_timeout = '4s'");
      await b("select set_config('tcp_keepalives_count', '3', false)");
      const show = async (sql) => {
        const values = [];
        for (const name of ["idle", "interval", "count"])
          values.push(await sql(`show tcp_keepalives_${name}`));
        for (const name of ["tcp_user_timeout", "client_connection_check_interval", "max_connections"])
          values.push(await sql(`select current_setting('${name}')`));
        return values;
      };
      const address =
        "select client_addr = inet_client_addr() from pg_stat_activity where pid = pg_backend_pid()";
      return [await show(a), await show(b), await a(address)];
    },
  },

  "ends a waiting statement whose client has left, if it checks the connection": {
    expected: 0,
    async run({ a, b }) {
      await a("begin; update t set n = 0");
      await b("set client_connection_check_interval = 100; select pg_advisory_lock(1)");
      b("update t set n = 1");
      await sleep(100);
      b.client.connection.stream.destroy();
      await a("set lock_timeout = '20s'; select pg_advisory_lock(1)");
      return a("commit; select max(n) from t");
    },
  },

  "signals only the sessions that the role may": {
    expected: ["42501", "42501", "42501", true, "42501", true],
    async run({ a, connect }) {
      await a("create role one login; create role two login");
      const [one, same, two] = [
        await connect({ user: "one" }),
        await connect({ user: "one" }),
        await connect({ user: "two" }),
      ];
      const signal = (verb, { client }) => one(`select pg_${verb}_backend(${client.processID})`);
      const before = [
        await signal("terminate", a),
        await signal("cancel", two),
        await signal("terminate", two),
      ];
      before.push(await signal("terminate", same));
      await a("grant pg_signal_backend to one");
      return [...before, await signal("terminate", a), await signal("terminate", two)];
    },
  },

  "advances clock_timestamp(), and shows defaults as they were written": {
    expected: [100, ...Array(2).fill(["CURRENT_TIMESTAMP", "LOCALTIME(3)", "CURRENT_DATE", "now()"])],
    async run({ a }) {
      await a(`create table defaults (a timestamptz default current_timestamp, b time default localtime(3),
        c date default current_date, d timestamptz default now())`);
      return [
        await a(`select count(distinct at)::int from
          (select clock_timestamp() as at, md5(repeat('x', 9999 + n)) || random() from generate_series(1, 100) as n) as times`),
        await a("select array_agg(pg_get_expr(adbin, adrelid) order by adnum) from pg_attrdef"),
        await a(`select array_agg(column_default::text order by ordinal_position)
          from information_schema.columns where table_name = 'defaults'`),
      ];
    },
  },

  "answers 57P03 while it recovers from a crash": {
    expected: true,
    async run({ a, connect, crash }) {
      // A real server needs some time to replay this.
      await a("create table large as select generate_series(1, 200000)");
      crash(a);
      await a.lost;
      const codes = [];
      while (codes.at(-1) !== "ok" || (codes.length < 20 && !codes.includes("57P03")))
        codes.push(
          await connect().then(
            ({ client }) => client.end().then(() => "ok"),
            ({ code }) => code,
          ),
        );
      return codes.includes("57P03");
    },
  },
};

export async function compare(name, connect, crash) {
  return comparisons[name].run({ a: await connect(), b: await connect(), connect, crash });
}

export default (sim) => compare(sim.data, connectTo, () => sim.restart("db"));
