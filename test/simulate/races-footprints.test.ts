import { hash } from "node:crypto";
import * as fs from "node:fs";
import { createRequire } from "node:module";
import * as path from "node:path";
import { expect } from "chai";
import { postgres } from "quorumlog/simulate";
import { createExecutor } from "#simulate/guest/databases/redis/commands";
import { openFlags } from "#simulate/guest/databases/sqlite/c-api";
import { Connection } from "#simulate/guest/databases/sqlite/connection";
import { Engine } from "#simulate/guest/databases/sqlite/engine";
import { fileSystem } from "#simulate/guest/databases/sqlite/file-system";
import { Vfs } from "#simulate/guest/databases/sqlite/vfs";
import { catalogQueries } from "#simulate/guest/races/stores/postgres-catalog";
import { PostgresFootprints } from "#simulate/guest/races/stores/postgres-footprints";
import { RedisFootprints } from "#simulate/guest/races/stores/redis-footprints";
import { SqliteFootprints } from "#simulate/guest/races/stores/sqlite-footprints";
import { packagesRoot, withPackages } from "./support/installed.ts";
import { needsPostgres } from "./support/postgres.ts";

/** Such as `reads a b, writes c, unknown reads`. */
function summary({ reads, writes, locks, unknown }): string {
  return Object.entries({ reads, writes, locks, unknown: unknown ? [unknown] : [] })
    .flatMap(([name, list]) => (list.length === 0 ? [] : [name, ...list.toSorted()].join(" ")))
    .join(", ");
}

async function check(footprintOf: (text: string) => object, expected: Record<string, string>) {
  const actual = {};
  for (const text of Object.keys(expected)) actual[text] = summary(await footprintOf(text));
  expect(actual).to.deep.equal(expected);
}

describe("the footprint of a PostgreSQL statement", () => {
  needsPostgres();
  const longName = "é".repeat(40);
  const schema = `create extension pgcrypto; create extension "uuid-ossp";
create table a (id int primary key, n int); create table b (id int, n int); create table "Заказы" (n int);
create table "${longName}" (n int); create table "odd ""one""" (n int);
create table parents (id int primary key, n int);
create table children (parent int references parents on delete cascade on update cascade);
create table pets (owner int references parents);
create schema queue; create table queue.a (kind text) partition by list (kind);
create table queue.a_rest partition of queue.a default;
create view wide as select * from b where n > 0;
create function total() returns int stable language sql as 'select sum(n) from b';
create function atomic_total() returns int stable return (select count(*) from wide);
create function bump() returns int language plpgsql as $$ declare a int; begin
  if false then update b set n = total(); perform bump(); end if; select 1 into a; return a; end $$;
create function dynamic(q text) returns void language plpgsql as $$ begin execute q; end $$;
create function peek(q text) returns void stable language plpgsql as $$ begin execute q; end $$;
create function doubled(n int) returns int immutable return n * 2;
create function rank_of(parents) returns int stable return total();
create procedure sweep() language sql as 'delete from b';
create table audited (n int); create function audit() returns trigger language plpgsql as $$ begin
  insert into b values (1); return new; end $$;
create trigger audit after update on audited for each row execute function audit();
create table numbered (n int default total());
create table ruled (n int); create rule copy as on delete to ruled do also insert into b values (old.n);
create table secured (n int); create policy own on secured using (n in (select n from b));`;
  let catalog: object;
  before(async () => {
    const { runs } = await withPackages({
      hosts: { db: postgres({ schema }) },
      data: catalogQueries,
      async client(sim) {
        const rows = {};
        for (const [name, query] of Object.entries(sim.data)) rows[name] = await sim.query("db", query);
        return rows;
      },
    });
    catalog = runs[0].value;
  });
  const create = () => new PostgresFootprints(catalog, (table) => table.replace(/^"|"$/g, ""));
  const checkSql = (expected: Record<string, string>) => check((sql) => create().of(sql), expected);

  it("has the tables in every position, and no column or string of that name", () =>
    checkSql({
      "select 1, b, 'from b' from public.a order by id, b": "reads a",
      "select from public.a join pets on a.set = 1, (b join children on true)": "reads a b children pets",
      "select from only (b), lateral (table pets) p": "reads b pets",
      "with gone as (delete from b using pets returning *) select from gone": "reads pets, writes b",
      "select from b for update skip locked": "reads b, locks b",
      "lock table b, pets": "locks b pets",
      "begin; truncate table only b, audited; commit": "writes audited b",
      "select pg_advisory_xact_lock(1)": "locks advisory locks",
    }));

  it("reads the target of a conditional insert", () =>
    checkSql({
      "insert into b (id, n) values (1, 2)": "writes b",
      "insert into b values (1) on conflict do nothing": "reads b, writes b",
      "insert into b select 1 where not exists (select from b)": "reads b, writes b",
      "merge into b using pets on true when not matched then insert values (1)": "reads b pets, writes b",
      "insert into audited values (1) on conflict (n) do update set n = 2": "reads audited, writes audited b",
    }));

  it("resolves quoted, long and non-ASCII names, schemas, partitions and views", () =>
    checkSql({
      'select from "Заказы"': "reads Заказы",
      'delete from "odd ""one"""': 'writes odd ""one""',
      [`select from ${longName}`]: `reads ${"é".repeat(31)}`,
      'update "queue".a set kind = null': "writes queue.a_rest",
      "select from a": "reads a queue.a_rest",
      "update wide set n = 1": "reads b, writes b",
    }));

  it("follows routines, and ignores those that use no table", () =>
    checkSql({
      "select now(), count(*), gen_random_uuid(), uuid_generate_v4(), crypt('', ''), doubled(1)": "",
      "select total()": "reads b",
      "select * from public.atomic_total()": "reads b",
      "select p.rank_of from parents p": "reads b parents",
      "select bump()": "reads b, writes b",
      "call sweep()": "writes b",
    }));

  it("follows triggers, defaults, rules, policies and foreign keys", () =>
    checkSql({
      "insert into audited values (1)": "writes audited",
      "update audited set n = 1": "writes audited b",
      "insert into numbered default values": "reads b, writes numbered",
      "delete from ruled": "writes b ruled",
      "select from secured": "reads b secured",
      "insert into pets values (1)": "reads parents, writes pets",
      "delete from parents": "reads pets, writes children parents",
      "update parents set n = 1 where (id = 2) returning n, id": "writes parents",
      "update parents set n = case when true then 1 end, id = 2":
        "reads parents pets, writes children parents",
      "truncate parents cascade": "writes children parents pets",
    }));

  it("is unknown for what may use tables that it does not name", async () => {
    await checkSql({
      "select dynamic('')": "unknown writes",
      "select peek('')": "unknown reads",
      "select query_to_xml('', true, true, '')": "unknown reads",
      "do $$ begin end $$": "unknown writes",
      "execute prepared (1)": "unknown writes",
      "copy b from stdin": "unknown writes",
      "fetch 1 from rows": "unknown reads",
      'select from U&"\\0062"': "unknown writes",
      "set local lock_timeout = 5; savepoint s; listen jobs": "",
      "create table if not exists b (id int)": "",
      "(end of session)": "",
    });
    const footprints = create();
    await check((sql) => footprints.of(sql), {
      "select fresh()": "",
      "create function fresh() returns int return 1": "unknown writes",
    });
    await check((sql) => footprints.of(sql), { "select fresh()": "unknown writes", "table b": "reads b" });
  });
});

describe("the footprint of a SQLite statement", () => {
  function open() {
    const wasm = fs.readFileSync(
      path.join(packagesRoot, "node_modules/@sqlite.org/sqlite-wasm/dist/sqlite3.wasm"),
    );
    const system = { ...fileSystem(fs, () => {}), nowMs: () => 0, sleep() {}, fillRandom() {} };
    const footprints = new SqliteFootprints((name) => (name === "wide" ? undefined : name));
    let latest: object;
    const connection = new Connection(new Vfs(new Engine(new WebAssembly.Module(wasm)), system), {
      name: "test",
      path: ":memory:",
      flags: openFlags.readWrite,
      busyTimeoutMs: 0,
      createError: (message) => new Error(message),
      record(sql) {
        latest = footprints.of(sql);
        return () => {};
      },
    });
    connection.trace(footprints);
    connection.exec(`pragma foreign_keys = on; create table a (n); create table b (n); create table "Заказы" (n);
      create table parents (id integer primary key); create table children (id references parents on delete cascade);
      create view wide as select n from b; create virtual table words using fts5 (word);`);
    const run = (sql: string): object => {
      connection.exec(sql);
      return latest;
    };
    return { connection, footprints, run, latest: () => latest };
  }

  it("has the tables that it reaches, also through views and foreign keys", () =>
    check(open().run, {
      "select count(*), date('now') from a": "reads a",
      "select 1 from a join b on a.n = b.n": "reads a b",
      "select n from wide": "reads b",
      "insert into a select * from b": "reads b, writes a",
      'replace into "Заказы" values (1)': "writes Заказы",
      "delete from parents": "reads children parents, writes children parents",
      "begin immediate": "",
    }));

  it("is unknown for a join whose columns the authorizer does not see", () => {
    const { footprints, run } = open();
    run("create view joined as select 1 as one from a join b using (n)");
    footprints.implicitJoins.add("joined");
    for (const sql of ["select 1 from a natural join b", "select count(*) from joined"])
      expect(run(sql).unknown, sql).to.equal("reads");
  });

  it("has a trigger that was created after the statement was prepared", () => {
    const { connection, run, latest } = open();
    const { statement } = connection.prepare("insert into a values (1)");
    run("create trigger audit after insert on a begin insert into b values (1); end");
    for (let i = 0; i < 2; i++) {
      statement.step();
      expect(summary(latest())).to.equal("writes a b");
    }
  });

  it("is traced beside the program's own authorizer", () => {
    const { connection, run } = open();
    connection.setAuthorizer(({ subject }) => Number(subject === "b"));
    expect(() => run("select n from b")).to.throw("prohibited");
    expect(summary(run("select n from a"))).to.equal("reads a");
    connection.setAuthorizer(undefined);
    expect(summary(run("select n from b"))).to.equal("reads b");
  });
});

describe("the footprint of a Redis command", () => {
  let run: (line: string | string[]) => Promise<{ shape: string; isBlocking: boolean }>;
  before(() => {
    const core = createRequire(path.join(packagesRoot, "index.js"))("js-redis-server/core");
    let observer: (...command: unknown[]) => void;
    const library = { core, realm: { own: (call) => call } };
    const executor = createExecutor(library, "none", expect.fail, (...command) => observer(...command));
    const commands = { keyUse: executor.keyUse, onScriptCommand: (given) => (observer = given) };
    const footprints = new RedisFootprints(commands, String);
    const server = new core.RedisServerState({ activeExpiryIntervalMs: false });
    const session = new core.ClientSession({ server, executor, park: async () => null });
    run = async (line) => {
      const [command, ...args] = (Array.isArray(line) ? line : line.split(" ")).map((word) =>
        Buffer.from(word),
      );
      const footprint = footprints.of(`${command}`, args);
      await session.execute(command, args);
      return footprint;
    };
  });

  it("has all of its keys, and nothing else", () =>
    check(run, {
      "SINTER a b": "reads a b",
      "SINTERCARD 2 a b LIMIT 1": "reads a b",
      "ZUNION 2 a b": "reads a b",
      "LMPOP 2 a b LEFT": "writes a b",
      "BRPOPLPUSH a b 1": "writes a b",
      "XREAD COUNT 1 STREAMS a b 0 0": "reads a b",
      "XGROUP CREATE events all 0 MKSTREAM": "writes events",
      "PUBLISH news hello": "writes news",
      "CLIENT SETNAME a": "",
    }));

  it("is unknown if it may use any key", () =>
    check(run, {
      "KEYS session:*": "unknown reads",
      "SCAN 0": "unknown reads",
      DBSIZE: "unknown reads",
      RANDOMKEY: "unknown reads",
      "SORT_RO a BY weight:*": "reads a weight:*, unknown reads",
      FLUSHDB: "unknown writes",
      "INVENTED a": "unknown writes",
    }));

  it("has what a script declares and what it does, also inside a transaction", async () => {
    const script = "redis.call('get', ARGV[1]) return redis.call('incr', ARGV[2])";
    expect(summary(await run(["EVAL", script, "1", "a", "b", "c"]))).to.equal("reads b, writes a c");
    expect(summary(await run(["EVAL", "return redis.call('keys', '*')", "0"]))).to.equal("unknown reads");
    await run("MULTI");
    const queued = await run(["EVAL", script, "0", "d", "e"]);
    await run("EXEC");
    expect(summary(queued)).to.equal("reads d, writes e");
  });

  it("has a shape for each script, however that is sent and whatever it does", async () => {
    const script = "return redis.call('incr', ARGV[1])";
    const sha = hash("sha1", script);
    const { shape } = await run(["EVAL", script, "0", "a"]);
    expect((await run(["EVALSHA", sha, "0", "b"])).shape).to.equal(shape);
    expect((await run(["EVAL", "return 1", "0"])).shape).not.to.equal(shape);
  });

  it("blocks only if the command waits", async () => {
    const blocking = ["BLPOP q 1", "BZPOPMIN z 1", "BLMPOP 1 1 q LEFT", "XREAD BLOCK 5 STREAMS s 0"];
    const others = ["LPOP q", "BITCOUNT q", "XREAD STREAMS block 0", "XREADGROUP GROUP block c STREAMS s >"];
    for (const line of [...blocking, ...others])
      expect((await run(line)).isBlocking, line).to.equal(blocking.includes(line));
  });
});
