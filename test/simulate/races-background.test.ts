import * as fs from "node:fs";
import { expect } from "chai";
import { postgres, redis } from "quorumlog/simulate";
import { projectRoot } from "../support/sources.ts";
import { needsPostgres } from "./support/postgres.ts";
import { inProject } from "./support/project.ts";
import { namesOf, search } from "./support/races.ts";

const schema = `create table orders (id serial primary key, status text);
create table totals as select 0 as total, 0 as refunds;
create table labels as select '' as text;
create table counted (id text primary key);
create table payments (cart text primary key);
create table users (id text primary key, welcomed bool default false);
create table jobs (id serial primary key, job json, attempts int default 0, due timestamptz default now());`;
const entry = "races/background.js";
const roles = (workers: number) => ({
  app: { entry, env: { ROLE: "app" } },
  ...Object.fromEntries(
    Array.from({ length: workers }, (_, i) => [`worker${i}`, { entry, env: { ROLE: "worker" } }]),
  ),
});

/** In a path, `:id` stands for the id of the first response. */
function run(
  queue: string,
  paths: string[],
  { env = {}, hosts = {}, ...options }: Record<string, object> = {},
) {
  return search({
    hosts: {
      app: entry,
      db: postgres({ schema }),
      ...(/bullmq|list/.test(queue) && { cache: redis() }),
      "api.example.com": { handler: () => "ok" },
      ...hosts,
    },
    env: { DATABASE_URL: "postgres://app@db/app", QUEUE: queue, ...env },
    ...(queue === "quorumlog" && { mounts: [projectRoot] }),
    data: paths,
    async client(sim) {
      let first: unknown;
      for (const path of sim.data) {
        const { id } = await (
          await fetch(`http://app${path.replace(":id", first)}`, { method: "POST" })
        ).json();
        first ??= id;
      }
    },
    ...options,
  });
}

const fixed = { env: { FIXED: "1" } };
const allNames = ({ findings }) => findings.flatMap(({ name, otherNames }) => [name, ...otherNames]);
function expectClean(summary): void {
  expect([summary.report, summary.findings], summary.report).to.deep.equal([undefined, []]);
}

describe("findRaces and background work", () => {
  needsPostgres();
  inProject();

  for (const queue of ["bullmq", "quorumlog", "pg-boss", "graphile", "poller", "list", "promise"]) {
    const work = queue === "promise" ? "after the response" : "job";

    it(`finds a request against work, and the double refund that the work hides: ${queue}`, async () => {
      const summary = await run(queue, ["/orders", "/cancel/:id"]);
      expect(allNames(summary), summary.report).to.have.members([
        `POST /orders (${work}): orders`,
        "POST /cancel/:id: orders",
      ]);
      const refund = summary.findings.find(({ name }) => name === "POST /cancel/:id: orders");
      expect(refund.alsoWith, summary.report).to.deep.equal(["POST /cancel/:id"]);
      expect(summary.pairs.notJudged).to.deep.equal([]);
      const fixedSummary = await run(queue, ["/orders", "/cancel/:id"], fixed);
      expectClean(fixedSummary);
      expect(fixedSummary.unsearched).not.to.include("a successful POST /cancel/:id");
    });

    if (queue === "poller" || queue === "list") continue;
    it(`finds two jobs that run at once in one process: ${queue}`, async () => {
      const summary = await run(queue, ["/usage"], { env: { CONCURRENCY: "3" } });
      expect(namesOf(summary), summary.report).to.deep.equal([`data POST /usage (${work}): totals`]);
      expectClean(
        await run(queue, ["/usage", "/label/a", "/label/b"], { env: { CONCURRENCY: "3", FIXED: "1" } }),
      );
    });
  }

  it("shows a job and a request in columns, with the stale read and a remedy", async () => {
    const only = "POST /orders (job): orders";
    const { findings, report } = await run("bullmq", ["/orders", "/cancel/:id"], { only, hosts: roles(1) });
    const [{ requests, steps, remedy }] = findings;
    expect(requests.map(({ work }) => work)).to.deep.equal(["job", undefined]);
    expect(steps.find(({ isStale }) => isStale)).to.deep.include({ side: "A" });
    expect(
      steps
        .filter(({ side }) => side === "B")
        .map(({ text }) => text)
        .join(),
    ).to.include("refunds + 1");
    expect(remedy).to.include("Claim the work");
    expect(report)
      .to.include("A: the job of POST /orders (request 1)")
      .and.match(/\^\^\^ stale read +│/);
  });

  it("needs two workers for two jobs, and says so", async () => {
    const single = await run("poller", ["/usage"], { hosts: roles(1) });
    expect([single.findings, single.unsearched]).to.deep.equal([[], ["POST /usage (job) with a second job"]]);
    const summary = await run("poller", ["/usage"], { hosts: roles(2) });
    expect(namesOf(summary), summary.report).to.deep.equal(["data POST /usage (job): totals"]);
  });

  it("finds a job that two workers take", async () => {
    const { findings, report } = await run("poller", ["/usage"], { hosts: roles(2), env: { CLAIMS: "no" } });
    expect(findings.map(({ remedy }) => remedy).join(), report).to.include("Two workers take the same job");
  });

  it("finds a job that starts before its request has written", async () => {
    const { findings, report } = await run("bullmq", ["/signup"]);
    expect(
      findings.map(({ remedy }) => remedy),
      report,
    ).to.have.length(1);
    expect(findings[0].remedy).to.include("Add the job after the commit");
    expectClean(await run("bullmq", ["/signup"], fixed));
  });

  for (const queue of ["bullmq", "poller"])
    it(`accepts a request between two jobs of a chain: ${queue}`, async () =>
      expectClean(await run(queue, ["/parcels", "/recall/:id"])));

  for (const queue of ["bullmq", "quorumlog", "pg-boss"])
    it(`searches a delayed job, and names one that is delayed for too long: ${queue}`, async () => {
      const summary = await run(queue, ["/offers", "/cancel/:id"]);
      expect(allNames(summary), summary.report).to.include("POST /offers (later job): orders");
      const { unsearched, warnings } = await run(queue, ["/yearly", "/cancel/:id"], fixed);
      expect(unsearched).to.deep.equal(["the jobs of the queue work"]);
      expect(warnings[0]).to.include("delayed by more than an hour");
    });

  it("leaves a worker's polls out of the report of a script that fails", async () => {
    async function client() {
      await fetch("http://app/usage", { method: "POST" });
      await new Promise((resolve) => setTimeout(resolve, 20_000));
      throw new Error("not what the script expected");
    }
    const { message } = await run("poller", [], { client }).catch((error) => error);
    // Those of the first two seconds remain.
    expect(message.split("UPDATE 0").length, message).to.be.below(5);
    expect(message).to.include("POST /usage");
  });

  it("searches a worker that polls once a minute", async () => {
    const summary = await run("poller", ["/orders", "/cancel/:id"], { env: { PERIOD_MS: "50000" } });
    expect(allNames(summary), summary.report).to.include("POST /orders (later job): orders");
  });

  it("names the jobs that no worker takes, and a route that is always refused, in its headline", async () => {
    const { page, unsearched } = await run("bullmq", ["/orders", "/cancel/:id"], { hosts: roles(0) });
    expect(unsearched).to.deep.equal(["the jobs of the queue work"]);
    expect(fs.readFileSync(page, "utf8")).to.match(/<h1>.*Not searched: the jobs of the queue work/);
    const refused = await run("promise", ["/label/a", "/cancel/0"]);
    expect(refused.unsearched).to.deep.equal(["a successful POST /cancel/:id"]);
  });
});

describe("findRaces and the nodes of quorumlog/bullmq", () => {
  needsPostgres();
  inProject();
  const using = (options: object) => ({ JOBS: JSON.stringify(options) });

  it("searches a delayed job, and a crash before an add, with a node as a host", async () => {
    const args = "serve log --program=jobs --allow-insecure --data=/data --self-id=n0 --peers=n0-n0:40911";
    const n0 = { entry: `${projectRoot}/dist/cli/quorumlog.js`, args: args.split(" ") };
    const env = { ...using({ peers: "n0:40911" }), FIXED: "1" };
    const summary = await run("quorumlog", ["/offers", "/cancel/:id"], { hosts: { n0 }, env, crashes: true });
    expect(namesOf(summary), summary.report).to.have.members([
      "crash POST /offers: orders after a crash",
      "crash POST /cancel/:id: totals after a crash",
    ]);
    expect([summary.work, summary.unrestored]).to.deep.equal([["POST /offers (later job)"], []]);
  });

  it("shares jobs between the processes of one cluster only", async () => {
    const { app, worker0 } = roles(1);
    const apart = await run("quorumlog", ["/usage"], { hosts: { app, worker0 } });
    expect([apart.work, apart.unsearched]).to.deep.equal([[], ["the jobs of the queue work"]]);
    const embedded = { directory: "/data/jobs", listen: "app:40911", settings: { allowInsecure: true } };
    const hosts = {
      app: { entry, env: { ROLE: "app", ...using(embedded) } },
      worker0: { entry, env: { ROLE: "worker", ...using({ peers: "app:40911" }) } },
    };
    expect((await run("quorumlog", ["/usage"], { hosts })).work).to.deep.equal(["POST /usage (job)"]);
  });

  it("names a slow schedule, and finds a job among those of a frequent one", async () => {
    const { unsearched } = await run("quorumlog", ["/cancel/0"], {
      env: { SCHEDULE: '{"pattern":"0 3 * * *"}' },
    });
    expect(unsearched).to.include("the schedule nightly");
    const { work } = await run("quorumlog", ["/usage"], { env: { SCHEDULE: '{"every":3000}' } });
    expect(work).to.deep.equal(["POST /usage (job)"]);
  });
});

describe("findRaces with crashes", () => {
  needsPostgres();
  inProject();
  const crashes = { crashes: true };

  it("reports money that is taken without an order", async () => {
    const { findings, report } = await run("promise", ["/checkout/c1"], crashes);
    expect(namesOf({ findings }), report).to.deep.equal([
      "crash POST /checkout/c1: api.example.com after a crash",
    ]);
    expect(findings[0].steps.map(({ side, mark }) => `${side} ${mark}`)).to.include.members([
      "A missing write",
      "B repeated write",
    ]);
    expect(findings[0].remedy).to.include("idempotency key");
    expectClean(await run("promise", ["/checkout/c1"], { ...crashes, ...fixed }));
  });

  for (const queue of ["bullmq", "quorumlog", "pg-boss", "graphile", "poller"])
    it(`reports a job that is not idempotent: ${queue}`, async () => {
      const { findings, report } = await run(queue, ["/usage"], crashes);
      expect(namesOf({ findings }), report).to.deep.equal(["crash POST /usage (job): totals after a crash"]);
      expect(report).to.include("total=2 instead of total=1").and.include("A job can run twice");
      expectClean(await run(queue, ["/usage"], { ...crashes, ...fixed }));
    });

  for (const [queue, remedy] of [
    ["list", "No worker takes the job again"],
    ["promise", "exists only in memory"],
  ])
    it(`reports work that is lost: ${queue}`, async () => {
      const { findings, report } = await run(queue, ["/usage"], { ...crashes, ...fixed });
      expect(
        findings.map(({ kind }) => kind),
        report,
      ).to.deep.equal(["crash"]);
      expect(findings[0].remedy).to.include(remedy);
    });
});
