import { fork } from "node:child_process";
import { once } from "node:events";
import * as path from "node:path";
import { pathToFileURL } from "node:url";
import { expect } from "chai";
import { postgres } from "quorumlog/simulate";
import { survey } from "#simulate/first-test/probe";
import { projectRoot } from "../support/sources.ts";
import { needsPostgres, withPostgres } from "./support/postgres.ts";
import { inProject } from "./support/project.ts";
import { namesOf, posting, search } from "./support/races.ts";

describe("findRaces on the habits of real applications", () => {
  needsPostgres();
  inProject();
  const schema = `create table accounts (id int primary key, balance int, is_frozen bool default false);
insert into accounts values (1, 100), (2, 100);
create table logins (sid text, claimed bool);
create table line (id serial primary key, cart int, price int default 5);
create table gifts (wrapped bool);
create table carts as select 0 as items, null::int as channel;
create table visits as select now() as expires;`;
  const service = {
    hosts: { app: "races/applications.js", db: postgres({ schema }) },
    env: { DATABASE_URL: "postgres://app@db/app" },
  };

  it("restores the first rows of a table that a request has created", async () => {
    const summary = await search({ ...service, ...posting("/device") });
    expect(namesOf(summary), summary.report).to.deep.equal(["data POST /device: devices"]);
  });

  it("names a request that alters a table with changed rows, and accepts one that alters it earlier", async () => {
    const late = await search({ ...service, ...posting("/transfer", "/migrate/accounts") });
    expect(late.error).to.include("POST /migrate/accounts (request 2) changes the columns of accounts");
    const early = await search({ ...service, ...posting("/migrate/accounts", "/long") });
    expect(namesOf(early), early.report).to.deep.equal(["data POST /long: accounts"]);
  });

  it("shows the last writes of a long request, and the null of an orphan, in a table named like a type", async () => {
    const { findings, report } = await search({ ...service, ...posting("/ship"), only: "POST /ship: line" });
    expect(report).to.match(/line has an extra row: cart=null/);
    const inserts = findings[0].steps.filter(({ text }) => text.startsWith("insert"));
    expect(inserts.map(({ side }) => side)).to.have.members(["A", "B"]);
  });

  it("blames the request whose write has waited for a lock, not the one that committed meanwhile", async () => {
    const summary = await search({ ...service, ...posting("/freeze", "/reset") });
    expect(namesOf(summary), summary.report).to.deep.equal(["data POST /reset: accounts"]);
  });

  it("warns of an exit that needs no race", async () => {
    const { warnings } = await search({ ...service, ...posting("/close", "/transfer") });
    expect(warnings.join()).to.match(/Even without a race, after POST \/close: app .*3/);
  });

  it("keeps a returned id out of a finding's name, even if it looks like a word", async () => {
    const summary = await search({ ...service, ...posting("/posts", "/posts/TrxoICMHJS/comments") });
    expect(namesOf(summary), summary.report).to.deep.equal(["data POST /posts/:id/comments: accounts"]);
  });

  it("restarts the service for a pair even if the script cannot run a second time", async () => {
    const { pairs, report } = await search({ ...service, ...posting("/install", "/limited") });
    expect(pairs, report).to.deep.include({ tried: 2, notJudged: [] });
  });

  it("does not pair requests that only extend their session", async () => {
    const summary = await search({
      ...service,
      env: { ...service.env, RENEWS: "1" },
      async client() {
        for (const name of ["a", "b", "c"]) await fetch(`http://app/page?${name}`);
        await fetch("http://app/transfer", { method: "POST" });
      },
    });
    expect([summary.findings, summary.pairs.tried], summary.report).to.deep.equal([[], 1]);
  });

  it("tries a long request at its likeliest points first, and at the others later", async () => {
    const first = await search({ ...service, ...posting("/long"), only: "POST /long: accounts" });
    const all = await search({ ...service, ...posting("/long") });
    expect(namesOf(first)).to.deep.equal(["data POST /long: accounts"]);
    expect([first.trials < 5, all.trials >= 13, all.pairs.tried]).to.deep.equal([true, true, 1]);
  });

  it("takes a GraphQL response with nothing but errors for a failure", async () => {
    const summary = await search({ ...service, ...posting("/graphql", "/graphql?back") });
    expect(namesOf(summary), summary.report).to.deep.equal(["error POST /graphql: error"]);
  });

  it("masks a column that a cache in memory leaves null in some runs", async () => {
    const summary = await search({ ...service, ...posting("/shop") });
    expect([summary.findings, summary.masked], summary.report).to.deep.equal([[], ["carts.channel"]]);
    expect(summary.pairs).to.deep.include({ tried: 1, notJudged: [] });
  });

  it("masks the id in a signed cookie, and no boolean", async () => {
    const { report } = await search({
      ...service,
      async client() {
        const cookie = (await fetch("http://app/login", { method: "POST" })).headers.get("set-cookie");
        await fetch("http://app/claim", { method: "POST", headers: { cookie } });
      },
    });
    expect(report).to.include("wrapped=true").and.not.include("5e551041");
  });
});

describe("the progress of a search", () => {
  const sender = pathToFileURL(path.join(projectRoot, "dist/simulate/guest/child/send-now.js"));
  inProject({
    "busy.mjs": `import { sendNow } from "${sender}";
sendNow({ text: "x".repeat(2 ** 22) });
Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60_000);`,
  });

  it("arrives while the search runs, even if it does not fit into the pipe", async () => {
    const child = fork("busy.mjs", { execArgv: [], timeout: 15_000 });
    const [message] = await Promise.race([once(child, "message"), once(child, "exit")]);
    child.kill();
    expect(message?.text.length).to.equal(2 ** 22);
  });
});

describe("the databases of an installed application", () => {
  const listen = 'require("node:http").createServer((_, response) => response.end()).listen(80);';
  withPostgres({
    "node_modules/blog/server.js": `if (process.env.BLOG_CACHE) require("ioredis");\n${listen}`,
    "node_modules/ioredis/package.json": '{ "name": "ioredis" }',
    "launcher.cjs": listen,
  });
  const surveyOf = (entry: string, env: Record<string, string>) =>
    survey(
      { entry: path.resolve(entry), env },
      { root: process.cwd(), route: "/", signal: new AbortController().signal, assumesHttp: true },
    );

  it("do not include a Redis that it imports, if its variables name only PostgreSQL", async () => {
    const { databases, url } = await surveyOf("node_modules/blog/server.js", {
      BLOG_DB: "postgres://x/blog",
    });
    expect([databases.map(({ builtIn }) => builtIn), url]).to.deep.equal([["postgres"], "http://app:80/"]);
  });

  it("include a server that only a host variable names", async () => {
    const { databases } = await surveyOf("launcher.cjs", { REDIS_HOST: "localhost" });
    expect(databases.map(({ env }) => env.REDIS_HOST)).to.deep.equal(["cache"]);
  });
});
