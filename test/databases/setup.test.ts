import { expect } from "chai";
import { postgres } from "#simulate/simulate";
import { withPostgres } from "../simulate/support/postgres.ts";
import { projectRoot } from "../support/sources.ts";

/** Applies 100 migrations, and exits if one fails. */
const migrating = `
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import pg from ${JSON.stringify(import.meta.resolve("pg"))};
const pool = new pg.Pool({ host: "db", user: "app" });
await pool.query("create table if not exists migrations (version int, at timestamptz default now())");
const { rows: [{ version }] } = await pool.query("select coalesce(max(version), 0) as version from migrations");
for (let next = version + 1; next <= 100; next++) await pool.query("insert into migrations values ($1)", [next]);
if (process.env.ON_START) await pool.query(process.env.ON_START);
if (process.env.KEY_FILE && version === 0) writeFileSync("key", "secret");
createServer((_, response) => response.end(String(100 - version))).listen(80);`;

describe("the setup of a service with PostgreSQL @slow", function () {
  this.timeout(120_000);
  const { run, failing } = withPostgres({ "migrating.mjs": migrating });
  const optionsWith = (env: object) => ({
    mounts: [projectRoot],
    hosts: { app: { entry: "migrating.mjs", restart: true, env }, db: postgres() },
    setup: async (sim) => {
      await sim.query("db", "insert into migrations values (-1)");
      return Number(await (await fetch("http://app/")).text());
    },
    client: async (sim) => {
      const counts =
        "select count(*)::int as rows, count(*) filter (where at > now())::int as future from migrations";
      return { applied: sim.prepared, ...(await sim.query("db", counts))[0] };
    },
  });

  it("starts every seed from the migrated database, whichever seeds ran before", async () => {
    const { runs } = await run({ ...optionsWith({}), seeds: 3, checkDeterminism: true });
    for (const { value } of runs) expect(value).to.deep.equal({ applied: 0, rows: 101, future: 0 });
    const alone = await run({ ...optionsWith({}), seeds: undefined, seed: 3 });
    expect(alone.runs[0].traceHash).to.equal(runs[2].traceHash);
  });

  it("migrates in every seed if a second start would leave another state", async () => {
    const inserting = await run(optionsWith({ ON_START: "insert into migrations values (0)" }));
    expect(inserting.runs[0].value).to.deep.equal({ applied: 100, rows: 102, future: 0 });
    for (const env of [{ ON_START: "create table once ()" }, { KEY_FILE: 1 }])
      expect((await run(optionsWith(env))).runs[0].value.applied).to.equal(100);
  });

  it("is suggested if the faults keep the migrations from completing", async () => {
    const options = {
      ...optionsWith({}),
      setup: undefined,
      faults: { "postgres.resetAfterCommit": 0.2 },
      seconds: 3,
      client: (sim) => sim.clients(1, () => fetch("http://app/").catch(() => undefined)),
    };
    const { message } = await failing(options);
    expect(message.replace(/\s+/g, " ")).to.match(/app never listened: .* Add `setup\(\) \{\}`/);
    expect((await run({ ...options, setup() {} })).runs[0].operations).to.be.above(10);
  });
});
