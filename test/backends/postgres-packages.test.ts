import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { postgres, simulate } from "../../dist/simulate/simulate.js";
import { isFull } from "../simulate/support/scale.js";

const common = {
  root: fileURLToPath(new URL(".", import.meta.url)),
  env: { DATABASE_URL: "postgres://app@db/app" },
  seeds: isFull ? 20 : 3,
  regressions: false,
  shrink: false,
};
const faults = { crashNode: "2s", "network.reset": 0.005, "postgres.resetAfterCommit": 0.03 };
const twoInstances = (program, schema?) => ({
  db: postgres({ schema, settings: { tcp_keepalives_idle: 5 } }),
  a: { ...program, restart: true },
  b: { ...program, restart: true },
});

const queues = {
  "pg-boss": {
    accept: ["a DO block", "create_queue()", "job_table_run()"],
    unfinished: "select from pgboss.job where name = 'serial' and state < 'completed'",
  },
  "Graphile Worker": {
    accept: ["add_job()", "add_jobs()", "jobs__decrease_job_queue_count()"],
    unfinished: "select from graphile_worker.jobs",
    // By design, it keeps an interrupted job locked for four hours. Its manual gives this remedy.
    unlock: `select graphile_worker.force_unlock_workers(array_agg(locked_by)) from graphile_worker.jobs
      where locked_at < now() - interval '5 s'`,
  },
};

describe("packages that promise safety on PostgreSQL", () => {
  for (const [PACKAGE, { accept, ...data }] of Object.entries(queues)) {
    it(`${PACKAGE} runs every acknowledged job, one at a time`, () =>
      simulate({
        ...common,
        hosts: twoInstances({ entry: "postgres/queue-worker.js", env: { PACKAGE } }),
        faults,
        data,
        accept,
        seconds: 5,
        async client(sim) {
          const acknowledged = [];
          const history = sim.history();
          const add = async ({ id, client }) => {
            const { outcome } = await history.add(id, (signal) =>
              fetch(`http://${"ab"[client]}/${id}`, { signal }),
            );
            if (outcome === "ok") acknowledged.push(id);
          };
          await sim.clients(2, add, { pauseMs: 300 });
          await sim.retry((signal) => fetch("http://a/last", { signal }));
          for (; (await sim.query("db", sim.data.unfinished)).length > 0; await sim.sleep(2_000))
            if (sim.data.unlock) await sim.query("db", sim.data.unlock);
          return [...acknowledged, "last"];
        },
        check(acknowledged, { logs }) {
          const runs = [...logs.join().matchAll(/ran (\w+) (\d+) (\d+)/g)];
          expect(runs.map(([, id]) => id)).to.include.members(acknowledged);
          for (const [i, [line, , start]] of runs.slice(1).entries())
            expect(Number(start), `${line} overlaps ${runs[i][0]}`).to.be.at.least(Number(runs[i][3]));
        },
      }));
  }

  it("node-pg-migrate applies each migration once, in order", () => {
    const numbers = [1, 2, 3, 4, 5, 6, 7, 8];
    const files = numbers.map((n) => [
      `migrations/170000000000${n}_step.sql`,
      `insert into applied (n) values (${n}); select pg_sleep(0.2);`,
    ]);
    return simulate({
      ...common,
      hosts: twoInstances(
        { entry: "postgres/migrator.js", files: Object.fromEntries(files) },
        "create table applied (id serial, n int)",
      ),
      faults: { ...faults, crashNode: "700ms", partition: "2s" },
      seconds: 3,
      // The faults are meant for the migrations, which precede the client's first answer.
      strict: false,
      client: (sim) =>
        Promise.all(["a", "b"].map((host) => sim.retry((signal) => fetch(`http://${host}/`, { signal })))),
      async check(_, { query }) {
        expect(await query("db", "select n from applied order by id")).to.deep.equal(
          numbers.map((n) => ({ n })),
        );
      },
    });
  });
});

describe("postgres.js on a simulated PostgreSQL", () => {
  it("pipelines, streams, listens and cancels", async () => {
    const { runs } = await simulate({
      ...common,
      hosts: { db: postgres({ schema: "create table t (n int primary key)" }) },
      seeds: 2,
      checkDeterminism: true,
      async client(sim) {
        const { pipeline } = await import("node:stream/promises");
        const sql = (await import("postgres")).default(process.env.DATABASE_URL, { max: 2, ssl: "prefer" });
        const code = (query) =>
          query.then(
            () => "ok",
            (error) => error.code,
          );
        const seen = [];
        await sql.listen("news", (payload) => seen.push(payload));
        await sql.notify("news", "heard");
        await pipeline(["1\n", "2\n"], await sql`copy t from stdin`.writable());
        seen.push(...(await Promise.all([3, 1, 4, 2, 5].map((n) => code(sql`insert into t values (${n})`)))));
        seen.push(await code(sql.begin((tx) => [6, 6, 7].map((n) => tx`insert into t values (${n})`))));
        seen.push(await code(sql`select missing from t where n = ${1}`));
        for await (const rows of sql`select n from t order by n`.cursor(3))
          seen.push(rows.map(({ n }) => n).join(""));
        const sleeping = sql`select pg_sleep(60)`.execute();
        sim.sleep(100).then(() => sleeping.cancel());
        return [...seen, await code(sleeping)].join(" ");
      },
    });
    for (const { value } of runs)
      expect(value).to.equal("heard ok 23505 ok 23505 ok 23505 42703 123 45 57014");
  });
});
