import { expect } from "chai";
import { postgres, redis } from "quorumlog/simulate";
import { needsPostgres } from "./support/postgres.ts";
import { inProject } from "./support/project.ts";
import { posting, search } from "./support/races.ts";

describe("findRaces on the habits of workers", () => {
  needsPostgres();
  inProject();
  const schema = `create table orders as select 'paid' as status;
create table beats (id int primary key, count int);
insert into beats values (1, 0);
create table jobs (due timestamptz);
create table totals as select 1500000000::int8 as n, 0 as version;`;
  const run = (habit: string, options: object = {}) =>
    search({
      hosts: {
        app: "races/habits.js",
        db: postgres({ schema }),
        ...(/schedule|retry|sharing|pipeline/.test(habit) && { cache: redis() }),
      },
      env: { DATABASE_URL: "postgres://app@db/app", HABIT: habit },
      ...posting("/order", "/cancel"),
      ...options,
    });

  const findings = {
    delay: ["a delayed job of the service's own queue", "POST /order (later job): orders"],
    cron: ["a job that a schedule starts every minute", "POST /order (later job): orders"],
    shared: ["a delayed job in the queue of a schedule", "POST /order (later job): orders"],
    pause: ["a job that pauses for seconds", "POST /order (job): orders"],
    webhook: [
      "work after a response that the second request would skip",
      "POST /order (after the response): orders",
    ],
    gauge: [
      "a lost update whose read a gauge sends too, of a counter as long as a time",
      "POST /order: totals",
    ],
    redirect: [
      "a request that the script sends only when it is refused, with a redirect",
      "POST /cancel: orders",
    ],
  };
  for (const [habit, [title, name]] of Object.entries(findings))
    it(`reports ${title}`, async () => {
      const summary = await run(habit);
      expect(
        summary.findings.map((finding) => finding.name),
        summary.report,
      ).to.deep.equal([name]);
    });

  it("holds a pop that has waited behind another, so that a slow request can come before the job", async () => {
    const { findings, report } = await run("pipeline");
    const statuses = findings[0]?.expected.map(({ statuses }) => statuses[1]);
    expect(statuses, report).to.deep.equal([409, 200]);
  });

  it("names the table of work that begins long after its response", async () => {
    expect((await run("stray")).unsearched).to.include("some late writes to totals");
  });

  const tooSlow = {
    late: ["the work of a timer of 10 min in habits.js"],
    hourly: ["the work of a timer of 60 min in habits.js"],
    "nightly-schedules": ["the schedule boss", "the schedule bull", "the schedule graphile"],
  };
  for (const [habit, subjects] of Object.entries(tooSlow))
    it(`names work that is too slow to be searched: ${habit}`, async () => {
      expect((await run(habit)).unsearched).to.have.members(subjects);
    });

  it("does not compare a column that a schedule changes, nor wait for its jobs", async () => {
    const { report, findings, uncompared, unsearched } = await run("schedule");
    expect([report, findings, uncompared, unsearched]).to.deep.equal([undefined, [], ["totals.version"], []]);
  });

  it("keeps a delayed job from falling due in the runs of other pairs", async () => {
    const { report, findings, masked, work } = await run("expiry", posting("/order", "/cancel", "/cancel"));
    expect([report, findings, masked], report).to.deep.equal([undefined, [], []]);
    expect(work).to.deep.equal(["POST /order (later job)"]);
  });

  it("restores the data although a heartbeat commits meanwhile", async () => {
    const { report, error, trials } = await run("heartbeat");
    expect([report, error, trials > 0]).to.deep.equal([undefined, undefined, true]);
  });

  it("runs a job that is added on the connection of a poll which it holds", async () => {
    const { report, findings, work, masked } = await run("sharing");
    expect([report, findings, masked]).to.deep.equal([undefined, [], []]);
    expect(work).to.include("POST /order (job)");
  });

  it("waits for a job that has failed on a conflict to be repeated", async () => {
    const { report, findings, work } = await run("retry");
    expect([report, findings, work]).to.deep.equal([undefined, [], ["POST /order (job)"]]);
  });

  it("waits for a lease of hours after a crash, although another job has run meanwhile", async () => {
    const { report, findings, trials } = await run("lease", { crashes: true });
    expect([report, findings, trials > 0]).to.deep.equal([undefined, [], true]);
  });

  it("names the work and the crashes that a budget has left", async () => {
    const { unsearched } = await run("pause", { crashes: true, budgetSeconds: 0.001 });
    expect(unsearched).to.have.members(["POST /order (job)", "some crashes, or all"]);
  });

  it("counts a delayed job that the budget has left as an unreached pair", async () => {
    const { unsearched, pairs } = await run("delay", { budgetSeconds: 0.001, ...posting("/order") });
    expect(unsearched).to.deep.equal(["some later jobs"]);
    // The other two are the request with itself, and the same at its limit.
    expect(pairs.remaining).to.equal(3);
  });
});
