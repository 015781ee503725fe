import { expect } from "chai";
import { bothOutputs, returnedBy, run as runPlan } from "../guest/support/run.ts";
import { packagesRoot, statementsIn, withPackages } from "./support/installed.ts";
import { inProject } from "./support/project.ts";
import { isFull } from "./support/scale.js";

const drivers = ["node:sqlite", "better-sqlite3"];
const wal = "pragma journal_mode = wal";
const bank = (DRIVER, PRAGMAS) => ({
  hosts: { app: { entry: "sqlite/bank.js", env: { DRIVER, PRAGMAS }, restart: true } },
  client: "sqlite/transfers.js",
});
/** A client that has the database `a.db` open as `db`. */
const withDatabase = (body: string, env = {}) => ({
  mounts: [packagesRoot],
  client: {
    entry: `${packagesRoot}/client.js`,
    env,
    source: `import Database from "better-sqlite3";
      const db = new Database("a.db");
      const failure = async (act) => { try { await act() } catch (error) { return error.message } };
      export default async (sim) => { ${body} }`,
  },
});

async function lostTransfers(acknowledged, { query }) {
  expect(await query("app", "pragma integrity_check")).to.deep.equal([{ integrity_check: "ok" }]);
  if ((await query("app", "select 1 from sqlite_schema")).length === 0) return acknowledged;
  const ids = (await query("app", "select id from transfers")).map(({ id }) => id);
  const balances = await query("app", "select abs(balance) as moved from accounts");
  expect(balances).to.deep.equal([{ moved: ids.length }, { moved: ids.length }]);
  return acknowledged.filter((id) => !ids.includes(id));
}

describe("SQLite in a simulation", () => {
  for (const driver of drivers)
    it(`gives the results and errors of the real ${driver} for generated calls`, async () => {
      const calls = isFull ? 5_000 : 1_000;
      for (let seed = 1; seed <= (isFull ? 10 : 1); seed++) {
        const { real, simulated } = await bothOutputs(`${packagesRoot}/sqlite/generated-calls.cjs`, {
          args: [driver, `${seed}`, `${calls}`],
          mounts: [packagesRoot],
        });
        expect(real.split("\n")).to.have.length.above(calls);
        expect(real).to.include("database is locked");
        expect(simulated.split("\n"), `seed ${seed}`).to.deep.equal(real.split("\n"));
      }
    });

  it("has the exports, classes and methods of the real node:sqlite", async () => {
    const { real, simulated } = await bothOutputs(`${packagesRoot}/sqlite/exports.js`, {
      mounts: [packagesRoot],
    });
    expect(real).to.include("DatabaseSync");
    expect(simulated).to.equal(real);
  });

  // Source: https://sqlite.org/pragma.html#pragma_synchronous
  for (const [driver, pragmas, crash, loses] of [
    ["node:sqlite", wal, "power", "nothing"],
    ["node:sqlite", `${wal}; pragma synchronous = normal`, "power", "several"],
    ["better-sqlite3", wal, "power", "several"],
    ["better-sqlite3", `${wal}; pragma synchronous = full`, "power", "nothing"],
    ["better-sqlite3", "pragma journal_mode = delete", "power", "the last"],
    ["better-sqlite3", "pragma synchronous = extra", "power", "nothing"],
    ["node:sqlite", "pragma journal_mode = truncate", "power", "nothing"],
    ["node:sqlite", "pragma synchronous = off", "kill", "nothing"],
  ])
    it(`loses ${loses} of the commits of ${driver} with "${pragmas}" at a crash by ${crash}`, () =>
      withPackages({
        ...bank(driver, pragmas),
        seconds: 0.3,
        data: { crash },
        faults: { "disk.survive": 0 },
        async check(acknowledged, run) {
          const lost = await lostTransfers(acknowledged, run);
          if (loses === "several") expect(lost).to.have.length.above(1);
          else expect(lost).to.deep.equal(loses === "nothing" ? [] : ["last"]);
        },
      }));

  for (const [driver, pragmas] of [
    ["better-sqlite3", `${wal}; pragma synchronous = full; pragma wal_autocheckpoint = 20`],
    ["node:sqlite", "pragma synchronous = extra"],
  ])
    it(`repeats contended runs of ${driver} under faults, and keeps every commit`, async () => {
      const { runs } = await withPackages({
        ...bank(driver, pragmas),
        seeds: isFull ? 100 : 2,
        seconds: 3,
        strict: isFull,
        faults: { crashNode: "1s", powerLoss: "2s", fullDisk: "6s", "disk.writeError": 0.002 },
        checkDeterminism: true,
        check: async (...result) => expect(await lostTransfers(...result)).to.deep.equal([]),
      });
      expect(statementsIn(runs.slice(0, 20)).some(({ blockers }) => blockers)).to.equal(true);
    });

  it("records statements with their parameters, their results and the holder of a lock", async () => {
    const outcome = await runPlan(
      withDatabase(`db.exec("create table t (a); begin");
      db.prepare("insert into t values (?)").run("x");
      await failure(() => new Database("a.db").exec("delete from t"));
      db.prepare("select * from t").get();`),
    );
    const lines = statementsIn([outcome]).map(({ connection, text, parameters, blockers, end }) =>
      [connection, text, parameters, blockers, end.result].join("|"),
    );
    expect(lines.slice(2)).to.deep.equal([
      "client#1|insert into t values (?)|'x'||1 row changed",
      "client#2|delete from t||client#1|SQLITE_BUSY: database is locked",
      "client#1|select * from t|||{ a: 'x' }",
    ]);
  });

  it("takes the time, the time zone, random values and busy timeouts from the simulation", async () => {
    const client = withDatabase(
      `const row = db.prepare("select date() as day, time(0, 'unixepoch', 'localtime') as local, random() as random").get();
      const start = Date.now();
      db.exec("begin exclusive");
      await failure(() => new Database("a.db", { timeout: 60000 }).exec("begin immediate"));
      return { ...row, waitedMs: Date.now() - start };`,
      { TZ: "Asia/Tokyo" },
    );
    const first = await returnedBy(client);
    expect(first).to.include({ day: "2023-11-14", local: "09:00:00", waitedMs: 60_000 });
    expect((await returnedBy({ ...client, seed: 2 })).random).not.to.equal(first.random);
  });

  it("answers queries with what is committed, even if that outgrows the initial memory", async () => {
    const answers = await returnedBy(
      withDatabase(`db.exec("create table t as select zeroblob(12e6) as a; attach 'b.db' as b");
      db.exec("pragma cache_size = 1; begin; update t set a = randomblob(1e5)");
      return [
        await sim.query("client:a.db", "select length(a) + ? as n from t", [1]),
        await failure(() => sim.query("client", "select 1")),
        await failure(() => sim.query("client:a.db", "delete from t")),
        await failure(() => sim.query("client:b.db", "select * from t")),
      ];`),
    );
    expect(answers[0]).to.deep.equal([{ n: 12_000_001 }]);
    expect(answers[1]).to.include('"client:/srv/a.db", "client:/srv/b.db"');
    expect(answers[2]).to.include("only reads");
    expect(answers[3]).to.equal("no such table: t");
  });

  it("refuses extensions by name", async () => {
    const { failure } = await runPlan(withDatabase('await failure(() => db.loadExtension("vec"))'));
    expect(failure.feature).to.equal("SQLite extensions");
  });

  describe("in a project without the WebAssembly build", () => {
    const { failing } = inProject({ "app.cjs": 'new (require("node:sqlite").DatabaseSync)("a.db")' });

    it("says what to install", async () => {
      const { message } = await failing({ hosts: { a: "app.cjs" } });
      expect(message).to.match(/npm\sinstall\s.*@sqlite\.org\/sqlite-wasm@\d/s);
    });
  });
});
