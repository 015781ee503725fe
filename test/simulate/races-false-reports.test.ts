import * as path from "node:path";
import { expect } from "chai";
import { postgres } from "quorumlog/simulate";
import { survey } from "#simulate/first-test/probe";
import { needsPostgres, withPostgres } from "./support/postgres.ts";
import { inProject } from "./support/project.ts";
import { namesOf, posting, search } from "./support/races.ts";

describe("findRaces on the habits of real applications", () => {
  needsPostgres();
  inProject();
  const schema = `create table accounts (id int primary key, balance int);
insert into accounts values (1, 100), (2, 100);
create table logins (sid text, claimed bool);
create table gifts (wrapped bool);`;
  const service = {
    hosts: { app: "races/applications.js", db: postgres({ schema }) },
    env: { DATABASE_URL: "postgres://app@db/app" },
  };

  it("restores the first rows of a table that a request has created", async () => {
    const summary = await search({ ...service, ...posting("/device") });
    expect(namesOf(summary), summary.report).to.deep.equal(["data POST /device: devices"]);
  });

  it("tries crashes even if the script cannot run a second time", async () => {
    const summary = await search({ ...service, ...posting("/install", "/transfer"), crashes: true });
    expect(namesOf(summary), summary.report).to.deep.equal(["crash POST /transfer: crash"]);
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
