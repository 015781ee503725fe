import { expect } from "chai";
import { postgres, redis } from "quorumlog/simulate";
import { needsPostgres } from "./support/postgres.ts";
import { inProject } from "./support/project.ts";
import { namesOf, posting, search } from "./support/races.ts";

describe("what findRaces counts as a race", () => {
  needsPostgres();
  inProject();
  const schema = `create table accounts (failures int, until timestamptz, retry timestamptz, key text);
insert into accounts values (0);
create table links as select 'link' as token;
create table notes (owner text);
create table tags (name text primary key);
create function balance() returns int language plpgsql as $$ declare n int; begin
  execute 'select failures from acc' || 'ounts' into n; return n; end $$;`;
  /** A path that ends with `@user` is sent with that user's credentials. */
  const run = (paths: string[], env: object = {}) =>
    search({
      hosts: { app: "races/verdicts.js", db: postgres({ schema }), cache: redis() },
      env: { DATABASE_URL: "postgres://app@db/app", ...env },
      data: paths,
      async client(sim) {
        for (const [path, user] of sim.data.map((text) => text.split("@")))
          await (
            await fetch(`http://app${path}`, { method: "POST", headers: user && { authorization: user } })
          ).text();
      },
    });

  const races: Record<string, [paths: string[], name: string, text: RegExp]> = {
    "wrong passwords that count as one": [
      ["/login/wrong", "/login/right"],
      "data POST /login/wrong: accounts",
      /failures=1 instead of failures=2/,
    ],
    "a guess beyond the lockout": [["/guess"], "data POST /guess: accounts", /after 2 of the same/],
    "a lockout counter that expires": [
      ["/pin"],
      "data POST /pin: cache:failures",
      /value="1" instead of value="2"/,
    ],
    "a cart that looks like a cache": [["/cart/tea"], "data POST /cart/tea: cache:cart", /lacks/],
    "a lost month": [
      ["/extend/43200"],
      "data POST /extend/:id: accounts",
      /<in 30 days> instead of until=<in 60 days>/,
    ],
    "a lost quarter of an hour": [
      ["/extend/15"],
      "data POST /extend/:id: accounts",
      /<in 15 minutes> instead of/,
    ],
    "a key that is returned but not stored": [
      ["/key"],
      "value POST /key: accounts",
      /response is stored nowhere/,
    ],
    "a link that gives two sessions": [["/link"], "success POST /link: links", /More requests succeed/],
    "a user in a shared variable": [
      ["/note@user-ann", "/note@user-bob"],
      "data POST /note: notes",
      /share a variable/,
    ],
    "another user's name in a response": [
      ["/me@user-ann", "/me@user-bob"],
      "value POST /me: value",
      /who is another user/,
    ],
    "a write after the response of what was read before": [
      ["/view"],
      "data POST /view: accounts",
      /stale read/,
    ],
    "a read in dynamic SQL": [["/withdraw"], "data POST /withdraw: accounts", /balance\(\).*\n.*stale read/],
    "a search for keys": [
      ["/device/phone"],
      "data POST /device/phone: cache:device:*",
      /KEYS.*\n.*stale read/,
    ],
  };
  for (const [title, [paths, name, text]] of Object.entries(races))
    it(`reports ${title}`, async () => {
      const summary = await run(paths);
      expect(namesOf(summary), summary.report).to.deep.equal([name]);
      expect(summary.report).to.match(text);
    });

  it("reports none of them in the fixed service", async () => {
    for (const paths of Object.values(races).map(([paths]) => paths)) {
      const { findings, pairs, report } = await run(paths, { FIXED: "1" });
      expect([findings, pairs.notJudged], report).to.deep.equal([[], []]);
    }
  }).timeout(300_000);

  it("accepts deadlines that vary, and a key that every request replaces", async () => {
    const { findings, pairs, report } = await run(["/touch", "/rotate"]);
    expect([report, findings, pairs.tried]).to.deep.equal([undefined, [], 3]);
  });

  it("only notes that two requests have deleted the same row", async () => {
    const summary = await run(["/unlink"]);
    expect([summary.report, namesOf(summary)]).to.deep.equal([undefined, ["response POST /unlink: links"]]);
  });

  it("does not ask for a unique index that has just been violated", async () => {
    const { findings, report } = await run(["/tag"]);
    expect(findings[0]?.remedy, report).to.include("Handle the conflict").and.include("one transaction");
  });
});

describe("the verdict of findRaces", () => {
  inProject();
  const hosts = { app: "races/stores.js", cache: redis() };

  it("fails if a pair is not judged, unless the test accepts that", async () => {
    const options = { hosts, ...posting("/like-atomically", "/login/ann", "/redeem/ann") };
    expect((await search(options)).report).to.match(/^The search is incomplete: it has unjudged pairs/);
    const accepted = await search({ ...options, accept: ["unjudged pairs"] });
    expect([accepted.report, accepted.incomplete]).to.deep.equal([undefined, []]);
    expect(accepted.warnings.join()).not.to.include("was not found");
  });

  it("counts the pairs that a budget has left as incomplete, unless the test accepts that", async () => {
    const options = { hosts, ...posting("/like-atomically"), budgetSeconds: 0.001 };
    expect((await search(options)).incomplete).to.deep.equal(["unreached pairs"]);
    expect((await search({ ...options, accept: ["unreached pairs"] })).incomplete).to.deep.equal([]);
  });

  it("says that a shared Redis connection can hide races, but not with two instances", async () => {
    const script = posting("/like-atomically");
    expect((await search({ hosts, ...script })).unsearched.join()).to.include("shared Redis connection");
    expect((await search({ hosts: { ...hosts, app2: hosts.app }, ...script })).unsearched).to.deep.equal([]);
  });
});

describe("findRaces and a poller on SQLite", () => {
  inProject();
  const options = { hosts: { app: "races/sqlite-worker.js" }, ...posting("/orders", "/cancel") };

  it("times a request to meet the job, and the job to meet a request", async () => {
    const summary = await search(options);
    expect(
      summary.findings.map(({ name }) => name),
      summary.report,
    ).to.have.members(["POST /orders (job): orders", "POST /cancel: orders"]);
    const fixed = await search({ ...options, env: { FIXED: "1" } });
    expect([fixed.report, fixed.findings]).to.deep.equal([undefined, []]);
  });

  it("kills the process between two of its statements", async () => {
    const summary = await search({ ...options, env: { FIXED: "1" }, crashes: true });
    expect(namesOf(summary), summary.report).to.deep.equal([
      "crash POST /orders (job): orders after a crash",
    ]);
    expect(summary.report).to.include('status="packed" instead of status="shipped"');
  });
});
