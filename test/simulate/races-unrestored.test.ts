import * as fs from "node:fs";
import { expect } from "chai";
import { projectRoot } from "../support/sources.ts";
import { packagesRoot } from "./support/installed.ts";
import { inProject } from "./support/project.ts";
import { namesOf, posting, search } from "./support/races.ts";

/** Every request has a race in SQLite, and then does what its path says. */
const app = `import * as fs from "node:fs";
import { createServer } from "node:http";
import { DatabaseSync } from "node:sqlite";
import { setTimeout as sleep } from "node:timers/promises";

const db = new DatabaseSync("/tmp/app.db");
db.exec("create table if not exists totals as select 0 as total");
fs.mkdirSync("/data", { recursive: true });
if (!fs.existsSync("/data/state.json")) fs.writeFileSync("/data/state.json", "{}");
if (process.env.BEATS) setInterval(() => fs.writeFileSync("/tmp/healthy", "yes"), 5000);
let client;
const routes = {
  async log() {
    const { LogClient } = await import("quorumlog/log");
    await (client ??= new LogClient({ peers: "n0:40911" })).append("entry");
  },
  async lock() {
    const { LockClient } = await import("quorumlog/locks");
    await (await (client ??= new LockClient({ zkServers: "metadata0:2181" })).acquire("total")).release();
  },
  list() {
    fs.writeFileSync("/data/" + fs.readdirSync("/data").length, "");
  },
  replace() {
    fs.writeFileSync("/data/state.tmp", "[]");
    fs.renameSync("/data/state.tmp", "/data/state.json");
  },
  temporary() {
    const path = "/tmp/" + crypto.randomUUID();
    fs.writeFileSync(path, "upload");
    fs.readFileSync(path);
    fs.unlinkSync(path);
    fs.appendFileSync("/data/access.log", "request\\n");
  },
  output: () => fs.appendFileSync("/data/outbox", "mail\\n"),
};
createServer(async (request, response) => {
  const { total } = db.prepare("select total from totals").get();
  await sleep(5);
  db.prepare("update totals set total = ?").run(total + 1);
  await routes[request.url.slice(1)]();
  response.end();
}).listen(80);
`;

const args = "serve log --allow-insecure --data=/data --self-id=n0 --peers=n0-n0:40911".split(" ");

describe("findRaces and state that it cannot restore", () => {
  inProject({ "app.mjs": app, "node.mjs": `import "./node_modules/quorumlog/dist/cli/quorumlog.js";` });
  before(() => fs.symlinkSync(`${packagesRoot}/node_modules/@sqlite.org`, "node_modules/@sqlite.org"));
  const run = (path: string, { hosts = {}, ...options }: Record<string, unknown> = {}) =>
    search({ root: process.cwd(), hosts: { app: "app.mjs", ...hosts }, ...posting(path), ...options });

  function expectRefused({ report, incomplete, findings }, name: string, subject: string): void {
    expect([incomplete, findings], report).to.deep.equal([[name], []]);
    const [headline] = report.split("\n\n");
    expect(headline.replace(/\s+/g, " ")).to.include("cannot judge").and.include(`Not searched: ${subject}`);
    expect(report).to.include(`pass "${name}" to \`accept\``);
  }

  it("fails for a client of a node, and searches all but crashes once that is accepted", async () => {
    const hosts = { n0: { entry: `${projectRoot}/dist/cli/quorumlog.js`, args } };
    const subject = "what app keeps in quorumlog on n0";
    expectRefused(await run("/log", { hosts }), "state in quorumlog", subject);
    const accepted = await run("/log", { hosts, accept: ["state in quorumlog"], crashes: true });
    expect(namesOf(accepted), accepted.report).to.deep.equal(["data POST /log: totals"]);
    expect([accepted.incomplete, accepted.unsearched]).to.deep.equal([[], [subject, "crashes"]]);
    expect(accepted.report).not.to.include("remove it");
  });

  it("fails for a node that a program embeds", async () => {
    const summary = await run("/log", { hosts: { n0: { entry: "node.mjs", args } } });
    expectRefused(summary, "state in quorumlog", "what quorumlog keeps in /data");
  });

  it("fails for a client of the metadata servers", async () =>
    expectRefused(await run("/lock", { metadata: 1 }), "state in quorumlog", "what app keeps in quorumlog"));

  for (const [path, file] of [
    ["/list", "/data/1"],
    ["/replace", "/data/state.json"],
  ] as const)
    it(`fails for files that a request reads or replaces: ${path}`, async () =>
      expectRefused(await run(path), "state in files", `the file ${file} on app`));

  it("names a file that is only written, but no temporary file, log or database", async () => {
    const output = await run("/output");
    expect((await run("/temporary", { env: { BEATS: "1" } })).incomplete).to.deep.equal([]);
    expect([output.incomplete, output.unsearched]).to.deep.equal([[], ["the file /data/outbox on app"]]);
    const temporary = await run("/temporary");
    expect(namesOf(temporary), temporary.report).to.deep.equal(["data POST /temporary: totals"]);
    expect([temporary.incomplete, temporary.unsearched]).to.deep.equal([[], []]);
  });
});
