import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { repeatCommand } from "#cli/races/races-options";
import { projectRoot } from "../support/sources.ts";
import { withPostgres } from "./support/postgres.ts";

const pool = `const pool = new (require("pg").Pool)({ connectionString: process.env.DATABASE_URL }).on("error", () => {});`;

describe("quorumlog races with workers", () => {
  withPostgres({
    "package.json": JSON.stringify({ scripts: { "start:worker": "ROLE=mail node worker.cjs --fast" } }),
    "schema.sql": "create table started (worker text); create table orders (id serial);",
    "app.cjs": `${pool}
require("node:http").createServer(async (request, response) => {
  if (request.method === "POST" && (await pool.query("select from orders")).rowCount === 0)
    await pool.query("insert into orders default values");
  response.end((await pool.query("select worker from started order by 1")).rows.map((row) => row.worker).join());
}).listen(3000);`,
    "worker.cjs": `${pool}
const description = [process.env.ROLE, process.env.REGION, ...process.argv.slice(2)].join("/");
const register = () => pool.query("insert into started values ($1)", [description]).catch(() => setTimeout(register, 100));
register();
setInterval(() => {}, 60_000);`,
    "transfer.cjs": `${pool}
require("node:http").createServer(async (request, response) => {
  for (const worker of request.method === "POST" ? ["debit", "credit"] : [])
    await pool.query("insert into started values ($1)", [worker]);
  response.end();
}).listen(3000);`,
    "broken.cjs": 'throw new Error("no licence")',
    "script.mjs": `export default async ({ data: { url } }) => {
  throw new Error("workers: " + (await (await fetch(url)).text()) + ".");
};`,
    "order.mjs": 'export default ({ data: { url } }) => fetch(url, { method: "POST" }).then(() => {});',
  });
  before(() => fs.symlinkSync(path.join(projectRoot, "node_modules/pg"), "node_modules/pg"));
  const command = [path.join(projectRoot, "dist/cli/quorumlog.js"), "races", "app.cjs"];
  const races = (...args: string[]) =>
    spawnSync(process.execPath, [...command, ...args], { encoding: "utf8" });

  it("starts each worker on each instance, with its arguments and the service's variables and database", () => {
    const workers = ["--worker=worker.cjs", "--worker", "ROLE=bills ./worker.cjs -q 'a b'"];
    const { stderr } = races("--requests=script.mjs", "--env=REGION=eu", "--instances=2", ...workers);
    expect(stderr).to.include("workers: bills/eu/-q/a b,bills/eu/-q/a b,mail/eu,mail/eu.");
    expect(stderr).not.to.include("is not started");
  });

  it("searches a service whose worker listens on no port", () => {
    const { status, stdout, stderr } = races("--requests=order.mjs", "--worker=worker.cjs");
    expect([status, stdout.includes('Race "POST /: orders"')], stdout + stderr).to.deep.equal([1, true]);
  });

  it("searches crashes only with --crashes", () => {
    const search = (...args: string[]) =>
      spawnSync(process.execPath, [...command.with(-1, "transfer.cjs"), "--requests=order.mjs", ...args], {
        encoding: "utf8",
      });
    expect(search().status).to.equal(0);
    const { status, stdout } = search("--crashes");
    expect([status, stdout.includes('Crash "POST /: started after a crash"')], stdout).to.deep.equal([
      1,
      true,
    ]);
  });

  it("suggests the worker of package.json", () => {
    const { stderr } = races("--requests=script.mjs");
    expect(stderr)
      .to.include("workers: .")
      .and.match(/"start:worker".* add --worker .worker.cjs --fast.\./);
  });

  it("explains a worker that does not start", () => {
    const { status, stderr } = races("--requests=order.mjs", "--worker=broken.cjs");
    expect([status, stderr.includes("no licence")], stderr).to.deep.equal([2, true]);
  });

  it("hides the credentials of a worker in the command that repeats the search", () => {
    const worker = "API_KEY=hunter2 worker.cjs --password hunter2 --queue mail";
    for (const argv of [["--worker", worker], [`--worker=${worker}`]])
      expect(repeatCommand(argv, undefined)).to.include("API_KEY=*** worker.cjs --password *** --queue mail");
  });
});
