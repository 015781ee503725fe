import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { redis } from "quorumlog/simulate";
import { projectRoot } from "../support/sources.ts";
import { expected } from "./packages/redis-sessions.js";
import { packagesRoot, statementsIn, withPackages } from "./support/installed.ts";
import { codeBlocks } from "./support/manuals.ts";
import { inProject } from "./support/project.ts";
import { isFull } from "./support/scale.js";

/** Runs one of the clients in redis-clients.js. */
async function runClient(name: string, settings = {}, options = {}) {
  const { runs } = await withPackages({
    hosts: { cache: redis(settings) },
    client: "redis-clients.js",
    data: name,
    ...options,
  });
  return runs[0];
}

describe("Redis in a simulation", () => {
  it("loses orders in the manual's example, unless it syncs every write", () => {
    using project = fs.mkdtempDisposableSync(path.join(os.tmpdir(), "quorumlog-redis-"));
    const modules = path.join(project.path, "node_modules");
    fs.mkdirSync(modules);
    fs.symlinkSync(projectRoot, path.join(modules, "quorumlog"));
    for (const name of ["ioredis", "js-redis-server"])
      fs.symlinkSync(path.join(packagesRoot, "node_modules", name), path.join(modules, name));
    const run = (example: string) => {
      fs.writeFileSync(path.join(project.path, "example.mjs"), example);
      const env = { QUORUMLOG_SEEDS: "3" };
      return spawnSync(process.execPath, ["example.mjs"], { cwd: project.path, env, encoding: "utf8" });
    };
    const example = codeBlocks("docs/simulate/databases.md", "js").at(-1);
    expect(run(example).stderr).to.include("an acknowledged write was lost");
    const { status, stderr } = run(example.replace("everysec", "always"));
    expect(status, stderr).to.equal(0);
  });

  for (const [persistence, kept] of [
    ["always", ["1", "1", null]],
    ["everysec", ["1", null, null]],
    ["snapshots", [null, null, null]],
    ["none", [null, null, null]],
  ])
    it(`with the persistence ${persistence}, keeps ${JSON.stringify(kept)} of an old, a new and an expiring key`, async () => {
      const { value } = await runClient("crash", { persistence });
      expect(value).to.deep.equal({ whileDown: kept, kept, scripts: [0] });
    });

  for (const [fault, persistence, keepsAll] of [
    ["gracefulRestart", "everysec", true],
    ["gracefulRestart", "snapshots", true],
    ["crashNode", "everysec", false],
    ["wipe", "always", false],
  ])
    it(`${keepsAll ? "keeps" : "loses"} writes with ${persistence} under ${fault}`, async () => {
      const { value, faults } = await runClient(
        "count",
        { persistence },
        { seconds: 10, faults: { [fault]: "1s" } },
      );
      expect(faults).not.to.deep.equal({});
      expect(value.stored >= value.acknowledged).to.equal(keepsAll);
    });

  it("reports its persistence, and by default falls back to the last snapshot as a stock server does", async () => {
    const options = { timeoutSeconds: 400 };
    expect((await runClient("snapshots", {}, options)).value).to.deep.equal({
      reported: ["appendonly", "no", "appendfsync", "everysec"],
      kept: Array(2).fill(["1", null]),
    });
    const { reported } = (await runClient("snapshots", { persistence: "always" }, options)).value;
    expect(reported).to.deep.equal(["appendonly", "yes", "appendfsync", "always"]);
  });

  it("derives Lua's random numbers from the seed", async () => {
    const values = [];
    for (const seed of [1, 2, 1])
      values.push((await runClient("random", {}, { seed, seeds: undefined })).value);
    expect(values[0]).to.equal(values[2]).and.not.equal(values[1]);
  });

  it("expires keys and ends waits on simulated time", async () => {
    expect((await runClient("expiry", {}, { timeoutSeconds: 700 })).value).to.deep.equal({
      key: "a",
      expiredAfterSeconds: 600,
      popped: null,
      waitedSeconds: 60,
    });
  });

  it("serves blocked clients in order and before other commands, but not one that has disconnected", async () => {
    expect((await runClient("blocking")).value).to.deep.equal({ stolen: null, received: ["a", "b", "c"] });
  });

  it("handles subscriptions, scans, redeliveries, failed transactions and Lua's numbers as Redis does", async () => {
    const { runs } = await withPackages({
      hosts: { cache: redis() },
      client: "redis-sessions.js",
      data: "cache",
    });
    expect(runs[0].value).to.deep.equal(expected);
  });

  it("checks the password over TLS, records commands, and answers the queries of check", async () => {
    const run = await runClient(
      "secure",
      { password: "secret" },
      {
        async check(_, { query }) {
          expect(await query("cache", "hgetall", ["user"])).to.deep.equal({ name: "Ann Lee" });
          expect(await query("cache", "blpop empty 0")).to.equal(null);
          expect(await query("cache", "get user").catch(String)).to.include("WRONGTYPE");
          expect(await query("cache", "get", [{}]).catch(String)).to.include("strings, numbers or buffers");
          await query("cache", "select 1");
          expect(await query("cache", "dbsize")).to.equal(0);
        },
      },
    );
    expect(run.value).to.include("WRONGPASS");
    const lines = statementsIn([run]).map(
      ({ connection, text, end }) => `${connection} ${text} ${end.result}`,
    );
    expect(lines).to.include('client#1 HSET user name "Ann Lee" 1');
  });

  it("repeats contended runs under faults, and keeps transactions atomic", async () => {
    const { runs } = await withPackages({
      hosts: { cache: redis({ persistence: "always" }), a: "redis-counter.js", b: "redis-counter.js" },
      client: "redis-clients.js",
      data: "contention",
      seeds: isFull ? 100 : 2,
      seconds: 2,
      strict: isFull,
      faults: { crashNode: "1s", pause: "4s", partition: "4s", "network.reset": 0.002 },
      checkDeterminism: true,
      async check(acknowledged, { query }) {
        const ids = [
          ...(await query("cache", "lrange new 0 -1")),
          ...(await query("cache", "lrange done 0 -1")),
        ];
        expect(ids)
          .to.include.members(acknowledged)
          .and.have.length(Number(await query("cache", "get count")));
      },
    });
    expect(
      statementsIn(runs.slice(0, 20)).some(({ text, end }) => text === "EXEC" && end?.result === "null"),
    ).to.equal(true);
  });

  describe("in another project", () => {
    const { run } = inProject();

    it("says what to install", async () => {
      expect(await run({ hosts: { cache: redis() } }).catch(String)).to.match(
        /npm install .* js-redis-server@\d/,
      );
    });

    it("rejects an unknown persistence", async () => {
      expect(await run({ hosts: { cache: redis({ persistence: "rdb" }) } }).catch(String)).to.include(
        "hosts.cache.persistence must be",
      );
    });

    it("refuses a missing command by name, even if a script catches the error", async () => {
      expect(await runClient("unsupported").catch(String)).to.include("the Redis command OBJECT");
    });
  });
});
