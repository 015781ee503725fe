import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { entry, harText } from "../support/har.ts";
import { projectRoot } from "../support/sources.ts";
import { withPostgres } from "./support/postgres.ts";

/** Paying checks the order and then charges it, which is a race unless `ATOMIC` is set. */
const shop = `const { randomUUID } = require("node:crypto");
const pool = new (require("pg").Pool)({ connectionString: process.env.DATABASE_URL }).on("error", () => {});
const rows = async (text, ...values) => (await pool.query(text, values)).rows;
require("node:http").createServer(async (request, response) => {
  const answer = (status, body = {}, headers = {}) => response.writeHead(status, headers).end(JSON.stringify(body));
  const body = JSON.parse((await require("node:stream/consumers").text(request)) || "{}");
  const [, route, id] = request.url.split("/");
  if (route === "login") {
    const [{ token }] = await rows("insert into sessions values ($1) returning token", randomUUID());
    return answer(200, {}, { "set-cookie": "sid=" + token });
  }
  if (route !== "orders") return answer(404);
  if ((await rows("select from sessions where token = $1", request.headers.cookie?.slice(4))).length === 0) return answer(401);
  if (id === undefined) return answer(201, (await rows("insert into orders (units) values ($1) returning id", body.units))[0]);
  const claim = process.env.ATOMIC
    ? "update orders set paid = true where id = $1 and not paid returning units"
    : "select units from orders where id = $1 and not paid";
  const [order] = await rows(claim, id);
  if (order === undefined) return answer(409);
  await rows("insert into charges values ($1, $2)", id, order.units);
  await rows("update orders set paid = true where id = $1", id);
  answer(200);
}).listen(3000);`;

const cookie = { Cookie: "sid=recorded-session" };
const session = [
  entry("GET /app.js"),
  entry("POST /login", { body: { password: "hunter2" } }, { headers: { "Set-Cookie": cookie.Cookie } }),
  entry("POST https://metrics.example.com/collect"),
  entry("POST /orders", { headers: cookie, body: { units: 17 } }, { status: 201, body: { id: 17 } }),
  entry("POST /orders/17/pay", { headers: cookie }),
];

describe("quorumlog races", () => {
  withPostgres({
    "shop.cjs": shop,
    "broken.cjs": 'throw new Error("no licence")',
    "schema.sql": `create table sessions (token text);
create table orders (id serial, units int, paid boolean default false);
create table charges (order_id int, units int);`,
    "session.har": harText(session),
    "stale.har": harText([session[1], session[4]]),
    "script.mjs": `export default async ({ data: { url } }) => {
  const cookie = (await fetch(url + "/login", { method: "POST" })).headers.get("set-cookie");
  const post = (path, body) => fetch(process.env.BASE_URL + path, { method: "POST", headers: { cookie }, body });
  const { id } = await (await post("/orders", '{"units":2}')).json();
  await post("/orders/" + id + "/pay");
};`,
  });
  before(() => fs.symlinkSync(path.join(projectRoot, "node_modules/pg"), "node_modules/pg"));
  const command = [path.join(projectRoot, "dist/cli/quorumlog.js"), "races"];
  const races = (...args: string[]) =>
    spawnSync(process.execPath, [...command, ...args], { encoding: "utf8" });

  it("finds a race from a recording, and shows no credential", () => {
    const args = [
      "shop.cjs",
      "--requests",
      "session.har",
      "--env",
      "API_SECRET=hunter2",
      "--report",
      "races.html",
    ];
    const { status, stdout, stderr } = races(...args);
    expect(status, stderr).to.equal(1);
    expect(stderr).to.include(
      "3 requests to http://localhost:3000. Skipping 1 request to another site, 1 static file.",
    );
    expect(stdout).to.include("/pay").and.include("charges").and.include("--only");
    expect(stdout + stderr + fs.readFileSync("races.html", "utf8")).not.to.include("hunter2");
  });

  it("passes the fixed service, on two instances, and prints only JSON on standard output", () => {
    const { status, stdout, stderr } = races(
      "shop.cjs",
      "--requests=session.har",
      "--env=ATOMIC=1",
      "--instances=2",
      "--json",
    );
    expect(status, stdout + stderr).to.equal(0);
    expect(JSON.parse(stdout).findings).to.deep.equal([]);
  });

  it("finds the race from a script", () => {
    const { status, stdout, stderr } = races("shop.cjs", "--requests", "script.mjs");
    expect(status, stderr).to.equal(1);
    expect(stdout).to.include("charges");
  });

  it("names the request that is not answered as recorded", () => {
    const { status, stdout, stderr } = races("shop.cjs", "--requests", "stale.har");
    expect([status, stdout], stderr).to.deep.equal([2, ""]);
    expect(stderr).to.include("POST /orders/17/pay (entry 2) returned status 409, but the recording has 200");
    expect(stderr).not.to.include("hunter2");
  });

  it("explains a service that does not start", () => {
    const { status, stderr } = races("broken.cjs", "--requests", "session.har");
    expect([status, stderr.includes("no licence")], stderr).to.deep.equal([2, true]);
  });

  it("checks its files and options before it starts the service", () => {
    for (const [args, code, message] of [
      [["--requests", "none.har"], 66, "none.har does not exist"],
      [["--requests", "schema.sql", "--json"], 66, '{"error":{"code":"unreadable-input"'],
      [["--requests", "script.mjs", "--skip", "/a"], 64, "--skip applies only to a HAR file"],
      [["--requests", "session.har", "--stand-in", "https://a.test"], 64, "without a scheme"],
      [["--requests", "session.har", "--stand-in", "a.test=schema.sql"], 66, "needs a JSON file"],
      [["--requests", "session.har", "--budget", "60"], 64, "such as 90s"],
      [["--requests", "session.har", "--worker", "none.js mail"], 66, "--worker none.js is not a file"],
    ]) {
      const { status, stderr } = races("shop.cjs", ...args);
      expect(status, stderr).to.equal(code);
      expect(stderr).to.include(message).and.not.include("Starting");
    }
  });

  it("stops at Ctrl-C, and reports what it has found", async () => {
    const child = spawn(process.execPath, [...command, "shop.cjs", "--requests", "session.har"]);
    let [stdout, stderr] = ["", ""];
    child.stdout.on("data", (data) => (stdout += data));
    child.stderr.on("data", (data) => {
      stderr += data;
      if (!child.killed && stderr.includes("shop: found")) child.kill("SIGINT");
    });
    expect((await once(child, "close"))[0], stderr).to.equal(130);
    expect(stdout).to.include("charges");
  });
});
