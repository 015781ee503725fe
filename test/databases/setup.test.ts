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

/** Never listens, and loses the job that it holds when it crashes. */
const worker = `
import { setTimeout as sleep } from "node:timers/promises";
import pg from ${JSON.stringify(import.meta.resolve("pg"))};
const pool = new pg.Pool({ host: "db", user: "app" });
for (;;) {
  const { rows: [job] } = await pool.query("delete from jobs where id = (select min(id) from jobs) returning id");
  await sleep(Number(process.env.JOB_MS));
  if (job) await pool.query("insert into done values ($1)", [job.id]);
}`;

describe("the setup of a service with PostgreSQL @slow", function () {
  this.timeout(120_000);
  const { run, failing } = withPostgres({ "migrating.mjs": migrating, "worker.mjs": worker });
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

  it("leaves the work of a host that never listens to the seeds", async () => {
    const withJobs = async (jobs: number, JOB_MS: number) => {
      const schema = `create table jobs as select generate_series(1, ${jobs}) as id; create table done (id int)`;
      const options = optionsWith({});
      const { runs } = await run({
        ...options,
        hosts: {
          ...options.hosts,
          db: postgres({ schema }),
          worker: { entry: "worker.mjs", env: { JOB_MS } },
        },
        async client(sim) {
          const done = async () => (await sim.query("db", "select * from done")).length;
          const before = await done();
          await sim.sleep(10_000);
          return { applied: sim.prepared, done: [before, await done()] };
        },
      });
      return runs[0].value;
    };
    expect(await withJobs(3, 2_000)).to.deep.equal({ applied: 100, done: [0, 3] });
    // The trial start ends while the worker holds the only job.
    expect(await withJobs(1, 2_000)).to.deep.equal({ applied: 100, done: [0, 1] });
    expect(await withJobs(0, 2_000)).to.deep.equal({ applied: 0, done: [0, 0] });
  });

  it("does not count the queries that observe a failing workload as operations", async () => {
    const options = optionsWith({});
    const { message } = await failing({
      ...options,
      async client(sim) {
        for (let n = 0; n < 5; n++) await fetch("http://app/");
        await sim.clients(2, async () => {
          await fetch("http://app:81/").catch(() => undefined);
          await sim.query("db", "select 1");
        });
      },
    });
    expect(message.replace(/\s+/g, " ")).to.include("fewer than 5 operations succeeded");
    const { runs } = await run({
      ...options,
      client: (sim) => sim.clients(2, () => sim.query("db", "select 1")),
    });
    expect(runs[0].operations).to.be.above(5);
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
    expect((await run({ ...options, setup() {}, strict: false })).runs[0].operations).to.be.above(10);
  });
});
