import * as fs from "node:fs";
import { expect } from "chai";
import { postgres, redis } from "quorumlog/simulate";
import { classicBug } from "./support/classic-bugs.ts";
import { packagesRoot } from "./support/installed.ts";
import { needsPostgres } from "./support/postgres.ts";
import { inProject } from "./support/project.ts";
import { namesOf, posting, search } from "./support/races.ts";

describe("findRaces on PostgreSQL", () => {
  needsPostgres();
  inProject();
  const routes = [
    ...["receipt", "visit", "edit", "export", "job", "ticket", "seat"].map((name) => `/ok/${name}`),
    ...["count", "buy", "remind", "refresh", "pay-1-2", "pay-2-1", "fill-3", "fill-4"].map(
      (name) => `/bug/${name}`,
    ),
  ];
  const schema = fs.readFileSync(`${packagesRoot}/races/catalogue.sql`, "utf8");
  const catalogue = (app: object = {}, fixtures = "") => ({
    hosts: {
      app: { entry: "races/catalogue.js", ...app },
      db: postgres({ schema: schema + fixtures }),
      "mail.example.com": { handler: () => "sent" },
    },
    env: { DATABASE_URL: "postgres://app@db/app" },
    ...posting(...routes),
  });

  it("reports each race of the catalogue and no correct route, and the same again", async () => {
    const options = { ...catalogue(), ignore: ["edits.attempts"] };
    const summary = await search(options);
    expect(namesOf(summary), summary.report).to.have.members([
      "data POST /bug/count: counters",
      "data POST /bug/buy: stock",
      "data POST /bug/remind: reminders",
      "data POST /bug/fill-3 with POST /bug/fill-4: shelves",
      "success POST /bug/refresh: tokens",
      "error POST /bug/pay-1-2 with POST /bug/pay-2-1: error",
    ]);
    expect(summary.findings.map(({ kind }) => kind).slice(3)).to.deep.equal(["data", "success", "error"]);
    expect(summary.masked).to.include.members(["receipts.epoch"]);
    expect(summary.pairs).to.deep.include({ notJudged: [], remaining: 0 });
    // Each call in a test has a page of its own.
    const { page, report } = summary;
    expect({ ...(await search(options)), page, report }).to.deep.equal(summary);
  });

  it("reports nothing if the service handles one request at a time", async () => {
    const summary = await search(catalogue({ execArgv: ["--require", "./races/one-at-a-time.cjs"] }));
    expect(summary.findings, summary.report).to.deep.equal([]);
    expect(summary.trials).to.be.above(20);
  });

  it("finds a race among 100,000 rows of fixtures @slow", async () => {
    const fixtures = "insert into visitors (name) select 'v' || n from generate_series(1, 100000) n;";
    const summary = await search({ ...catalogue({}, fixtures), ...posting("/ok/visit", "/bug/count") });
    expect(namesOf(summary), summary.report).to.deep.equal(["data POST /bug/count: counters"]);
  });

  const happyPaths = {
    wallet: [["/deposit/1/d1", "/deposit/1/d2"], /FOR UPDATE/],
    signup: [["/signup/ann"], /unique index/],
    rooms: [["/book/1/9/b1", "/book/1/9/b2"], /unique index|SERIALIZABLE/],
    prices: [["/price/1", "/raise/1", "/price/1"], /cache was filled/],
    stock: [["/reserve/r1", "/reserve/r2"], /lock can expire/],
  };
  for (const [name, [paths, remedy]] of Object.entries(happyPaths))
    it(`reports the race of the service "${name}", and not its fixed twin`, async () => {
      const run = (isFixed) => search({ hosts: classicBug(name, isFixed).hosts, ...posting(...paths) });
      const { findings, report } = await run(false);
      expect(
        findings.map(({ kind }) => kind),
        report,
      ).to.deep.equal(["data"]);
      expect(findings[0].remedy, report).to.match(remedy);
      const fixed = await run(true);
      expect([fixed.report, fixed.findings]).to.deep.equal([undefined, []]);
    });
});

describe("findRaces on SQLite, Redis and memory", () => {
  inProject();
  const hosts = { app: "races/stores.js", cache: redis() };
  const run = (paths: string[], options: object = {}) => search({ hosts, ...posting(...paths), ...options });

  it("marks the stale read of a check before an insert", async () => {
    const { findings, report, page } = await run(["/open", "/signup/ann"]);
    expect(namesOf({ findings }), report).to.deep.equal(["data POST /signup/ann: users"]);
    expect(findings[0].steps.filter(({ isStale }) => isStale)).to.have.length(1);
    expect(report)
      .to.include("users has an extra row")
      .and.include("^^^ stale read")
      .and.include("unique index");
    expect(fs.readFileSync(page, "utf8")).to.include("stale read");
  });

  it("restores a SQLite file that the service has not opened again after a restart", async () => {
    const summary = await run(["/open", "/ticket", "/signup/ann"]);
    expect(summary.error).to.equal(undefined);
    expect(summary.pairs, summary.report).to.deep.include({ notJudged: [], remaining: 0 });
    expect(namesOf(summary)).to.deep.equal(["data POST /signup/ann: users"]);
  });

  it("warns that it has not observed the request that opened the database", async () => {
    const { unsearched, warnings } = await run(["/signup/ann", "/like-atomically"]);
    expect(unsearched[0]).to.equal("POST /signup/ann (request 1)");
    expect(warnings[0]).to.include("opened its database");
  });

  it("compares a column that a request has added to a SQLite table", async () => {
    const summary = await run(["/open", "/migrate", "/use"]);
    expect(namesOf(summary), summary.report).to.deep.equal(["data POST /use: tickets"]);
    expect(summary.unsearched).to.include("POST /migrate (request 2)");
    expect((await run(["/open", "/ticket", "/migrate"])).error).to.include("changes the columns of tickets");
  });

  it("reports routes that share the faulty statements once, and accepts them by any name", async () => {
    const { findings, report } = await run(["/like", "/upvote"]);
    expect(
      findings.map(({ name, otherNames }) => [name, ...otherNames]),
      report,
    ).to.deep.equal([["POST /like: cache:likes", "POST /upvote: cache:likes"]]);
    const accepted = await run(["/like", "/upvote"], {
      accept: ["POST /upvote: cache:likes", "POST /gone: cache:likes"],
    });
    expect([accepted.report, accepted.accepted.length]).to.deep.equal([undefined, 1]);
    expect(accepted.warnings).to.deep.equal([
      'accept: "POST /gone: cache:likes" was not found, so remove it.',
    ]);
  });

  it("replays one finding alone", async () => {
    const summary = await run(["/open", "/like", "/signup/ann"], { only: "POST /like: cache:likes" });
    expect(namesOf(summary)).to.deep.equal(["data POST /like: cache:likes"]);
    expect(summary.pairs.tried).to.equal(1);
  });

  it("passes a replay only if its route has no race, and all of its pairs were tried", async () => {
    const renamed = await run(["/like"], { only: "POST /like: former" });
    expect(namesOf(renamed)).to.deep.equal(["data POST /like: cache:likes"]);
    const only = "POST /like-atomically: cache:likes";
    expect((await run(["/like", "/like-atomically"], { only })).report).to.equal(undefined);
    expect((await run(["/like-atomically"], { only, budgetSeconds: 0.001 })).error).to.include(
      "not tried all",
    );
    expect((await run(["/like"], { only: "POST /lik: cache:likes" })).error).to.include('route "POST /lik"');
  });

  it("records a script whose requests cause work for longer than a connection is kept alive", async () => {
    const summary = await search({
      hosts,
      async client() {
        for (const path of ["/open", "/open", "/linger", "/linger", "/like"]) {
          await (await fetch(`http://app${path}`, { method: "POST" })).text();
          await new Promise((resolve) => setTimeout(resolve, 5));
        }
      },
    });
    expect(namesOf(summary), summary.report).to.deep.equal(["data POST /like: cache:likes"]);
  });

  it("sends a request as another user, who appears later in the script", async () => {
    const summary = await search({
      hosts,
      async client() {
        const post = (path, user) =>
          fetch(`http://app${path}`, { method: "POST", headers: { authorization: user } });
        await post("/form-team", "user-ann");
        await post("/leave-team", "user-ann");
        await post("/open", "user-bob");
      },
    });
    const [race] = summary.findings;
    expect([race?.kind, race?.requests[1].origin], summary.report).to.deep.equal([
      "data",
      "request 2, as the user of request 3",
    ]);
  });

  it("finds a race on Redis after a session lookup on the same connection", async () => {
    const summary = await run(["/like-in-session"]);
    expect(namesOf(summary), summary.report).to.deep.equal(["data POST /like-in-session: cache:likes"]);
  });

  it("passes an atomic command", async () => {
    const { report, trials } = await run(["/like-atomically"]);
    expect([report, trials > 0]).to.deep.equal([undefined, true]);
  });

  it("finds that a lock in memory protects one instance, but not two", async () => {
    expect((await run(["/like-locked"])).report).to.equal(undefined);
    const summary = await run(["/like-locked"], { hosts: { ...hosts, app2: hosts.app } });
    expect(namesOf(summary)).to.deep.equal(["data POST /like-locked: cache:likes"]);
    expect(summary.findings[0].requests.map(({ host }) => host)).to.have.members(["app", "app2"]);
  });

  it("reports a race that makes the service exit", async () => {
    const { findings, report } = await run(["/flush"]);
    expect(
      findings.map(({ kind }) => kind),
      report,
    ).to.deep.equal(["exit"]);
    expect(report).to.include("count");
  });

  it("lists a pair that it cannot repeat as not judged, and fails if that was the only one", async () => {
    const { pairs, report } = await run(["/login/ann", "/redeem/ann"]);
    expect(pairs.notJudged[0], report).to.match(/^POST \/redeem\/ann .* 200 in the script, and 401/);
    expect(report).to.include("Nothing was tested: no pair");
  });

  it("fails without a trial", async () => {
    expect((await run([])).report).to.include("the script sent no HTTP/1 request");
    expect((await run(["/open", "/signup-at-once/ann"])).report).to.match(/Nothing was tested.*SQLite/s);
  });

  it("stops at its budget, and counts what remains", async () => {
    const { pairs, report } = await run(["/like"], { budgetSeconds: 0.001 });
    expect(pairs.remaining).to.be.above(0);
    expect(report).to.include("the search stopped before it had judged a pair");
  });

  it("masks credentials in the text, the data and the page", async () => {
    const summary = await search({
      hosts,
      async client() {
        await fetch("http://app/open");
        await fetch("http://app/signup/ann", { headers: { authorization: "Bearer 0f9a7c5e3d1b8642" } });
      },
    });
    expect(summary.report).to.include("***");
    expect(JSON.stringify(summary) + fs.readFileSync(summary.page, "utf8")).not.to.include("0f9a7c5e");
  });
});
