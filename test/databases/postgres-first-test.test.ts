import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { schema, withPostgres } from "../simulate/support/postgres.ts";
import { projectRoot } from "../support/sources.ts";

describe("quorumlog sim-init for a service on PostgreSQL @slow", function () {
  this.timeout(180_000);
  withPostgres({
    ".env": "STORE=postgresql://shop:secret@localhost:6543/shop?sslmode=require",
    "db/migrations/1.sql": schema,
    "shop.cjs": `const pool = new (require("pg").Pool)({ connectionString: process.env.STORE }).on("error", () => {});
if (process.env.MIGRATE) pool.query("create table t ()");
require("http").createServer((_, response) =>
  pool.query("table t").then(() => response.end(), () => response.writeHead(500).end())).listen(80);`,
  });
  before(() => fs.symlinkSync(path.join(projectRoot, "node_modules/pg"), "node_modules/pg"));
  const node = (args: string[], env = {}) =>
    spawnSync(process.execPath, args, { encoding: "utf8", env: { ...process.env, ...env } });
  const init = [path.join(projectRoot, "dist/cli/quorumlog.js"), "sim-init", "shop.cjs", "--force"];
  const written = () => fs.readFileSync("shop.sim.test.mjs", "utf8");

  it("adds the host with its schema, and copies no password", () => {
    expect(node(init).stdout).to.include("Found nothing that is unsupported");
    expect(written()).to.include('db: postgres({ schema: "./db/migrations" })').and.not.include("secret");
    const { status, stdout } = node(["--test", "shop.sim.test.mjs"], { QUORUMLOG_SEED: "1" });
    expect(status, stdout).to.equal(0);
  });

  it("omits the schema if the service creates it", () => {
    expect(node([...init, "--env=MIGRATE=1"]).stdout).to.include("Found nothing that is unsupported");
    expect(written()).to.include("db: postgres(),");
  });

  it("says how to install a missing server", () => {
    const { status, stdout } = node(init, { QUORUMLOG_POSTGRES_BIN: "." });
    expect([status, stdout.includes("apt install postgresql")], stdout).to.deep.equal([1, true]);
  });
});
