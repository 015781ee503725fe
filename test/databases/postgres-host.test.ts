import { rejects } from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { expect } from "chai";
import { retry } from "#harness/processes";
import { hasExited } from "#prod/platform/process/platform";
import { postgres } from "#simulate/simulate";
import { program, schema, withPostgres } from "../simulate/support/postgres.ts";
import { isFull } from "../simulate/support/scale.js";

/** Leaves one backend suspended, and one in an endless statement that first writes all process ids to the file `pids`. */
const stuck = `import { postgres, simulate } from "quorumlog/simulate";
const controller = new AbortController();
process.on("SIGUSR2", () => controller.abort());
await simulate({ hosts: { db: postgres() }, signal: controller.signal, async client(sim) {
  for (const _ of [1, 2]) sim.query("db", "select pg_advisory_lock(1), pg_sleep(100)");
  await sim.query("db", "select lo_from_bytea(1, string_agg(pid::text, ' ')::bytea) from pg_stat_get_activity(null);" +
    "select lo_export(1, 'pids'); do 'begin loop null; end loop; end'");
} });`;

const dump = String.raw`\restrict abc
CREATE DATABASE shop WITH TEMPLATE = template0;
\connect shop
CREATE EXTENSION pg_visibility;
CREATE TABLE public.notes (body text);
ALTER TABLE public.notes OWNER TO "Owner";
GRANT SELECT ON public.notes TO reader, auditor;
COPY public.notes (body) FROM stdin;
\.
COPY public.notes (body) FROM stdin;
it's; /* é
\N
\.
INSERT INTO public.notes VALUES ('last');`;

describe("a PostgreSQL host @slow", function () {
  this.timeout(180_000);
  const { run, failing } = withPostgres({
    "migrations/2_table/migration.sql":
      "\\restrict abc\ncreate table m (n int);\n-- migrate:down\ndrop table m;",
    "migrations/10_index.up.sql": "insert into m values (1); create index concurrently on m (n);",
    "migrations/10_index.down.sql": "drop table m;",
    "broken.sql": "select 1;\n\nselect missing;",
    "migrations/U2__table.sql": "drop table m;",
    "dump.sql": Buffer.from(`\ufeff${dump.replaceAll("\n", "\r\n")}`, "utf16le"),
    "archive.dump": "PGDMP\0",
    "stuck.mjs": stuck,
  });
  const data = program("sessions.js");

  it("starts every run of every job from the schema, and lets check query it", async () => {
    const seen: unknown[] = [];
    await run({
      hosts: {
        db: postgres({ schema: ["migrations", "insert into m values (10)"], database: "shop" }),
        other: postgres(),
      },
      seeds: 3,
      jobs: 2,
      client: (sim) => sim.query("db", `create role again; insert into m values (${100 * sim.seed})`),
      async check(_, { query, seed }) {
        [seen[seed - 1]] = await query("db", "select sum(n), current_database() as name from m");
        await rejects(query("other", "table m"), { code: "42P01" });
        await rejects(query("app", "table m"), /"app" is not a database host.*The databases are db, other/);
        await rejects(query("db", "begin"), /BEGIN and COMMIT in the same call/);
      },
    });
    expect(seen).to.deep.equal([111, 211, 311].map((sum) => ({ sum, name: "shop" })));
  });

  it("loads the output of pg_dump, with its data and roles", async () => {
    const options = {
      schema: "dump.sql",
      database: "shop",
      allowExtensions: ["pg_visibility"],
      settings: { port: 6543 },
    };
    const { runs } = await run({
      hosts: { db: postgres(options) },
      data,
      async client(sim) {
        const { connect } = await import(sim.data);
        const reader = await connect({ user: "reader", database: "shop", port: 6543 });
        const owner = await connect({ user: "Owner", database: "shop", port: 6543 });
        return [
          await reader("select array(table notes)"),
          await reader("delete from notes"),
          await owner("create table more (); select 1"),
        ];
      },
    });
    expect(runs[0].value).to.deep.equal([["it's; /* é", null, "last"], "42501", 1]);
  });

  it("fails a run in which a real crash could lose commits", async () => {
    const cases = [
      [{ options: "-c synchronous_commit=0" }, "delete from t"],
      [{}, "begin; delete from t; set local synchronous_commit to off; commit"],
      [{}, "delete from t returning set_config('synchronous_commit', 'off', true)"],
    ];
    for (const [options, sql] of cases) {
      const { message } = await failing({
        data: { sessions: data, options, sql },
        async client({ data, crash }) {
          await (await (await import(data.sessions)).connect(data.options))(data.sql);
          await crash("db");
        },
      });
      expect(message).to.match(
        /synchronous_commit = off just before a crash.*can lose acknowledged commits/s,
      );
    }
  });

  it("converts parameters and results, and ignores partitions and abandoned locks", async () => {
    const values = [true, 2 ** 40, new Date(1e12), { a: [1] }, [['"', null]], Buffer.from([0, 255]), null];
    const types = ["bool", "int8", "timestamptz", "jsonb", "text[]", "bytea", "uuid"];
    const sql = `select ${types.map((type, i) => `$${i + 1}::${type}`)}`;
    await run({
      data: { sessions: data, sql, values },
      async client({ data, query, partition }) {
        const session = await (await import(data.sessions)).connect();
        await session("begin; truncate t");
        partition(["client"]);
        return query("db", data.sql, data.values);
      },
      async check([row], { query }) {
        expect(Object.values(row)).to.deep.equal(values);
        expect(await query("db", "select pg_sleep(60); select count(*) from t")).to.deep.equal([
          { count: 2 },
        ]);
      },
    });
  });

  it("loses the response to a commit, rejects connections, and shuts down", async () => {
    const client = async (sim) => {
      const { connect } = await import(sim.data);
      const session = await connect().catch((error) => error);
      if (session.code !== undefined) return session.code;
      const second = await connect().catch((error) => error.code);
      await session("begin; update t set n = 1");
      await session("commit");
      return [second, await session.lost, await sim.query("db", "select sum(n) from t")];
    };
    const hosts = {
      db: postgres({ schema: [schema, "alter table t set unlogged"], settings: { max_connections: 1 } }),
    };
    const result = async (faults) =>
      (await run({ hosts, client, data, faults, strict: false })).runs[0].value;
    expect(await result({ "postgres.resetAfterCommit": 1 })).to.deep.equal([
      "53300",
      "ECONNRESET",
      [{ sum: 2 }],
    ]);
    expect(await result({ gracefulRestart: "400ms" })).to.deep.equal(["53300", "57P01", [{ sum: 2 }]]);
    expect(await result({ "postgres.tooManyConnections": 1 })).to.equal("53300");
  });

  it("queries the database that is named, and fails if a program uses another", async () => {
    const options = {
      data,
      async client(sim) {
        const { connect } = await import(sim.data);
        await (await connect())("create database app");
        await (await connect({ database: "app" }))("create table notes as select 7 as n");
        await sim.query("db", "select from t");
        return [await sim.query("db:app", "table notes"), await sim.query("db", "table notes").catch(String)];
      },
      check: async (_, { query }) => (await query("db:app", "table notes")).length === 1,
    };
    const { runs } = await run({ ...options, accept: ["db database"] });
    const hint = /a program uses the database "app".*query\("db:app"\).*`database: "app"`/;
    expect(runs[0].value[0]).to.deep.equal([{ n: 7 }]);
    expect(runs[0].value[1]).to.match(hint);
    expect((await failing(options)).message).to.match(hint);
  });

  it("fails for each routine whose statements do not interleave, unless it is accepted by name", async () => {
    const routines = `create procedure outer_one(id int) language plpgsql as 'begin perform steps(); end';
      create function steps() returns void language sql as 'select n from t; update t set n = 1';
      create function one_step() returns void language sql as 'update t set n = 1';
      create function reads() returns int stable language sql as 'select n from t; select n from t';
      create table orders (id int);
      create function audit() returns trigger language plpgsql
        as 'begin perform from t; update t set n = 3; return new; end';
      create trigger audited after insert on public.orders for each row execute function audit();`;
    const options = {
      hosts: { db: postgres({ schema: [schema, routines] }) },
      data,
      seeds: 2,
      strict: false,
      async client(sim) {
        const { connect } = await import(sim.data);
        const [session] = [await connect(), await connect()];
        await session("select one_step(), reads(); do 'begin update t set n = 2; end'");
        await sim.query("db", "do 'begin perform one_step(); perform one_step(); end'");
        await sim.clients(1, ({ n }) => session(`select 1; call outer_one(${sim.seed + n})`));
        await session("insert into orders values (1)");
      },
    };
    const { kind, message } = await failing(options);
    expect(kind).to.equal("untested");
    expect(message)
      .to.match(/client sent "call outer_one\(1\)" to db.*statements of steps\(\)/)
      .and.include('accept: ["audit()", "steps()"]');
    expect((await failing({ ...options, accept: ["audit()"] })).message).to.include('accept: ["steps()"]');
    const { report } = await run({ ...options, accept: ["audit()", "steps()"] });
    expect(report).to.include("accepted as untested: audit(), steps()");
  });

  it("fails for such a routine however it is reached, and not for one that does not run", async () => {
    const steps = "perform from t; update t set n = 3";
    const [values, triggers] = [
      ["in_view", "in_default", "dynamic", "failing", "unused"],
      ["cascaded", "partitioned", "deferred"],
    ];
    const routines = `
      ${values.map((name) => `create function ${name}() returns int language plpgsql as 'begin ${steps}; return 1; end';`).join("")}
      ${triggers.map((name) => `create function ${name}() returns trigger language plpgsql as 'begin ${steps}; return null; end';`).join("")}
      create function "It's atomic"() returns int begin atomic update t set n = 1; select n from t; end;
      do $$ begin execute format('create function %I() returns void language sql as %L', 'generated', 'select from t; delete from t'); end $$;
      create view v as select in_view();
      create table parents (id int primary key, n int default in_default());
      create table children (id int references parents on delete cascade);
      create trigger one after delete on children for each row execute function cascaded();
      create constraint trigger two after insert on children initially deferred for each row execute function deferred();
      create table events (id int) partition by list (id);
      create table other_events partition of events default;
      create trigger three after insert on other_events for each row execute function partitioned();`;
    const { message } = await failing({
      hosts: { db: postgres({ schema: [schema, routines] }) },
      data,
      async client(sim) {
        const { connect } = await import(sim.data);
        const [session] = [await connect(), await connect()];
        for (const sql of [
          "select * from v",
          "insert into parents values (1)",
          "insert into children values (1)",
          "delete from parents",
          "insert into events values (1)",
          "do $$ begin execute 'select dyn' || 'amic()'; end $$",
          `select "It's atomic"(), generated()`,
          "select unused() where false",
        ])
          await session(sql);
        await session("select failing() / 0").catch(() => {});
      },
    });
    const names = [...values.slice(0, -1), ...triggers, "It's atomic", "generated"].sort();
    expect(message.replace(/\s+/g, " ")).to.include(
      `accept: [${names.map((name) => `"${name}()"`).join(", ")}]`,
    );
  });

  it("accepts sessions as soon as the faults end, and reports no unsynced data", async () => {
    const { runs } = await run({
      data,
      seeds: 3,
      faults: { powerLoss: "300ms" },
      async client(sim) {
        const { connect } = await import(sim.data);
        const write = async () => (await connect())("update t set n = 1");
        for (; sim.faulty; await sim.sleep(5)) write().catch(() => {});
        await sim.sleep(5);
        await write();
      },
    });
    const events = JSON.stringify(runs.map(({ timeline }) => timeline));
    expect(events)
      .to.include("57P03")
      .and.not.match(/synced/);
  });

  it("reports who waited for whose lock, even among many similar statements", async () => {
    const { message, page } = await failing({
      data,
      async client(sim) {
        const { connect } = await import(sim.data);
        const [a, b] = [await connect(), await connect()];
        for (let n = 0; n < 20; n++) {
          await a("begin");
          await a("update t set n = $1", [n]);
          if (n === 5) sim.query("db", "update t set n = 0");
          if (n === 9) b("delete from t where id <> $1", [1]);
          await sim.sleep(10);
          await a("commit");
        }
      },
      check: () => false,
    });
    expect(message).to.include("client#1 > db: update t set n = $1 [9] -> UPDATE 2");
    expect(message).to.match(/client#2 > db: delete .* \[1\] -> waits \d+ ms for client#1 -> DELETE 1/);
    expect(fs.readFileSync(page, "utf8")).to.match(/set n = 0 \S+ waits \d+ ms for client#1/);
  });

  it("refuses by name what a seed could not repeat", async () => {
    const cases = {
      "the real clock": [
        "select query_to_xml('select current_timestamp + generate_series(0, 1) * make_interval(secs => 1e-6)', true, true, '')",
      ],
      'ANALYZE of a random sample of "t"': [
        "set default_statistics_target = 1; insert into t select generate_series(3, 301); do $$ begin execute 'analyze t'; end $$",
      ],
      "EXPLAIN ANALYZE": ["explain analyze table t"],
      "pg_current_wal_lsn()": ["select pg_current_wal_lsn()"],
      "the extension dblink": ["create extension dblink"],
    };
    for (const [feature, query] of Object.entries(cases)) {
      const { message } = await failing({
        data: query,
        client: (sim) => sim.query("db", ...sim.data).catch(() => 0),
      });
      expect(message).to.include(`client uses ${feature} in PostgreSQL, which is not simulated`);
    }
  });

  it("says what is wrong with its options", async () => {
    const cases = [
      [{ bin: "." }, /no PostgreSQL server was found in \..*apt install postgresql/],
      [{ schema: "missing.sql" }, /"missing.sql", does not exist/],
      [{ shema: "" }, /Unknown key "shema" in hosts.db/],
      [{ schema: "broken.sql" }, /hosts.db: broken.sql, line 3: column "missing" does not exist/],
      [{ schema: "archive.dump" }, /not UTF-8 text.*--format=plain/],
      [{ schema: "\\c shop" }, /Pass `database: "shop"`/],
      [{ schema: "select 1;\n\\i other" }, /line 2: \\i is a command of psql/],
      [{ schema: "create extension pg_visibility" }, /unknown extension pg_visibility.*`allowExtensions`/],
      [{ settings: { autovacuum: true } }, /autovacuum is fixed/],
    ] as const;
    for (const [options, message] of cases) await rejects(run({ hosts: { db: postgres(options) } }), message);
    await rejects(
      run({ hosts: { a: "counter.cjs" }, faults: { "postgres.resetAfterCommit": 1 } }),
      /needs a postgres/,
    );
  });

  const endings = {
    "Ctrl-C": "SIGINT",
    ...(isFull && { SIGKILL: "SIGKILL", "a timeout": "SIGUSR2" }),
  };
  for (const [name, signal] of Object.entries(endings)) {
    it(`leaves no process or file behind after ${name}`, async () => {
      const TMPDIR = fs.mkdtempSync("/tmp/ql-");
      fs.chmodSync(TMPDIR, 0o755);
      const test = spawn(process.execPath, ["stuck.mjs"], {
        env: { ...process.env, TMPDIR },
        detached: true,
        stdio: "ignore",
      });
      let pids: number[] = [];
      try {
        await retry("the endless statement", async () => {
          const read = (file) => fs.readFileSync(`${TMPDIR}/${fs.readdirSync(TMPDIR)[0]}/0/${file}`, "utf8");
          pids = [...read("pids").split(" "), read("postmaster.pid")].map((text) =>
            Number.parseInt(text, 10),
          );
          expect(pids.length).to.be.above(4);
        });
      } finally {
        process.kill(signal === "SIGUSR2" ? test.pid : -test.pid, signal);
      }
      await once(test, "exit");
      await retry("the clean-up", async () => {
        expect([...pids.filter((pid) => !hasExited(pid)), ...fs.readdirSync(TMPDIR)]).to.deep.equal([]);
      });
      fs.rmdirSync(TMPDIR);
    });
  }
});
