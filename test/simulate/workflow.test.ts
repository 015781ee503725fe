import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import { projectRoot } from "../support/sources.ts";
import { inProject } from "./support/project.ts";

function node(args: readonly string[], env = {}) {
  const options = { encoding: "utf8", env: { ...process.env, NO_COLOR: "1", ...env } } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, args, options);
  return { status, stdout, output: stdout + stderr };
}

describe("simulate in CI", () => {
  const { run } = inProject({
    "saved.cjs": `const { FAULT = "crashNode", FIXED, OFF, ACCEPT = "" } = process.env;
require("quorumlog/simulate").simulate({
  hosts: { a: "counter.cjs" }, client: "client.mjs", faults: { [FAULT]: "1s" }, seconds: 6, seeds: 1, shrink: 4, regressions: !OFF, accept: [ACCEPT],
  check({ acked, count }, { seed }) {
    if (!FIXED && seed === 77 && count < acked) throw new Error("lost");
    if (FIXED && acked < 12) throw new Error("too few requests");
  },
}).then(({ replayed }) => console.log(replayed.length));`,
  });
  const seedsWith = async (variables, options = {}) => {
    Object.assign(process.env, variables);
    try {
      return (await run({ client: () => 0, seeds: 2, ...options })).runs.map(({ seed }) => seed);
    } finally {
      for (const name of Object.keys(variables)) delete process.env[name];
    }
  };

  it("takes its seeds from QUORUMLOG_SEEDS, unless it has one of its own", async () => {
    const random = { QUORUMLOG_SEEDS: "random" };
    expect(new Set([...(await seedsWith(random)), ...(await seedsWith(random))]).size).to.equal(4);
    expect(await seedsWith({ QUORUMLOG_SEEDS: "7..9" })).to.deep.equal([7, 8, 9]);
    expect(await seedsWith(random, { seeds: undefined, seed: 5 })).to.deep.equal([5]);
    await assert.rejects(seedsWith({ QUORUMLOG_SEEDS: "9..7" }), /QUORUMLOG_SEEDS must be/);
  });

  it("runs seeds for as long as QUORUMLOG_BUDGET allows, but at least one", async () => {
    expect(await seedsWith({ QUORUMLOG_BUDGET: "0.001ms" })).to.deep.equal([1]);
    const check = (_, { seed }) => seed < 4;
    await assert.rejects(seedsWith({ QUORUMLOG_BUDGET: "1h" }, { check }), /Seed 4 failed/);
    await assert.rejects(seedsWith({ QUORUMLOG_BUDGET: "5" }), /QUORUMLOG_BUDGET must be/);
  });

  it("replays a saved failure before its seeds, and fails if it cannot, unless the file is accepted", () => {
    expect(node(["saved.cjs"], { QUORUMLOG_SEED: "77" }).output).to.include("Seed 77 failed");
    expect(node(["saved.cjs"]).output)
      .to.include("Seed 77 failed")
      .and.include("This is a saved failure");
    expect(fs.readdirSync("failures").filter((name) => /-77\b.*\.json$/.test(name))).to.have.length(1);
    expect(node(["saved.cjs"], { OFF: "1" }).output).to.match(/^0\nsaved: seeds \S+ passed; .*\n$/);
    const saved = fs.readdirSync("failures").find((name) => name.endsWith("-77.json"));
    // The shrunk run is too short for the check of the fixed version.
    expect(JSON.parse(fs.readFileSync(`failures/${saved}`, "utf8")).durationMicros).to.be.below(2_200_000);
    expect(node(["saved.cjs"], { FIXED: "1" }).output).to.match(/^1\nsaved: seeds \S+ passed; .*\n$/);
    const skipped = node(["saved.cjs"], { FAULT: "pause" });
    expect(skipped.status).to.equal(1);
    expect(skipped.output).to.include("was not replayed").and.include(`accept: ["${saved}"]`);
    expect(node(["saved.cjs"], { FAULT: "pause", ACCEPT: saved }).output).to.match(
      /^0\n.*accepted as untested/,
    );
  });
});

describe("quorumlog sim-init", () => {
  inProject({
    "shop.cjs": `const { PORT, HOST = "localhost", API } = process.env;
fetch("https://" + API).then(() => require("http").createServer((request, response) => {
  response.writeHead(request.url === "/orders" ? 200 : 404).end();
}).listen(PORT, HOST));`,
    "hard.cjs": `// require("node:wasi")
require("dgram").createSocket("udp4").bind();
exports.later = () => [require("./lib/jobs.js"), require("pg"), require("hasher")];`,
    "node_modules/broker/package.json": '{ "bin": { "brokerd": "cli.js" } }',
    "node_modules/broker/cli.js": `const { GREETING, BIND } = process.env;
require("net").createServer((socket) => socket.destroy()).listen(1883, BIND);
if (GREETING) require("net").createServer((socket) => socket.on("error", () => {}).write(GREETING)).listen(25);`,
    "site.cjs": `new URL(process.env.PAY);
require("http").createServer(({ headers }, response) => response.writeHead(/html/.test(headers.accept) ? 200 : 404).end()).listen(process.env.PORT);`,
    "site.env": "PAY=https://eu-1.pay.test\n# OLD=https://old.test\nBAD=https://under_score.test",
    "lib/jobs.ts": `import type { Session } from "node:repl";
import { exec } from "node:child_process";
import { Worker } from "node:worker_threads";
export const start = () => new Worker("job.js");`,
    "node_modules/hasher/package.json": '{ "dependencies": { "fast-hash": "1" } }',
    "node_modules/fast-hash/binding.gyp": "",
    "login.cjs": `require("http").createServer((_, response) => response.end(require("bcrypt").name)).listen(80);`,
    "node_modules/bcrypt/binding.gyp": "",
  });
  const init = (...args: string[]) =>
    node([path.join(projectRoot, "dist/cli/quorumlog.js"), "sim-init", ...args]);

  it("finds the address, a route and the outside hosts, and writes a test that passes", () => {
    const { status, output } = init("shop.cjs", "--env", "API=api.rates.test");
    expect(status, output).to.equal(0);
    expect(output).to.include("http://app:8080/orders").and.include("node --test shop.sim.test.mjs");
    expect(output).to.include("races shop.cjs --requests FILE");
    const test = node(["--test", "shop.sim.test.mjs"], { QUORUMLOG_SEED: "1" });
    expect(test.status, test.output).to.equal(0);
  });

  it("lists all that is unsupported, each with a remedy of its own, and keeps an existing file", () => {
    fs.writeFileSync("mine.js", "mine");
    const { status, stdout } = init("hard.cjs", "--json", "--out", "mine.js");
    const { obstacles } = JSON.parse(stdout);
    expect(obstacles.map(({ feature, place }) => `${feature} at ${path.basename(place)}`)).to.deep.equal([
      "UDP (node:dgram) at hard.cjs:2",
      "a PostgreSQL server, for pg at hard.cjs:3",
      "the native addon in fast-hash at hard.cjs:3",
      "node:child_process at jobs.ts:2",
      "node:worker_threads at jobs.ts:4",
    ]);
    expect(new Set(obstacles.map(({ remedy }) => remedy)).size).to.equal(5);
    expect([status, fs.readFileSync("mine.js", "utf8")]).to.deep.equal([1, "mine"]);
  });

  it("suggests bcryptjs for bcrypt, and uses it once it is installed", () => {
    expect(init("login.cjs").output).to.include("npm install --save-dev bcryptjs");
    fs.mkdirSync("node_modules/bcryptjs");
    fs.writeFileSync("node_modules/bcryptjs/index.js", 'exports.name = "twin";');
    const { status, output } = init("login.cjs", "--force");
    expect(status, output).to.equal(0);
    expect(fs.readFileSync("login.sim.test.mjs", "utf8")).to.include('alias: {"bcrypt":"bcryptjs"}');
  });

  it("takes a route and options of Node.js, and replaces a test on request", () => {
    fs.writeFileSync("setup.cjs", 'process.env.API = "api.rates.test";');
    fs.writeFileSync("old.js", "old");
    const { output } = init(
      "shop.cjs",
      "--exec-argv=--require=./setup.cjs",
      "--path=/none",
      "--out=old.js",
      "--force",
    );
    expect(output).to.include("GET http://app:8080/none returns status 404");
    expect(fs.readFileSync("old.js", "utf8")).to.include('execArgv: ["--require=./setup.cjs"]');
  });

  it("takes a package's name, and reports a protocol that it cannot speak", () => {
    const { status, output } = init("broker");
    expect([status, output.includes("tcp://app:1883 answers neither")], output).to.deep.equal([1, true]);
    expect(init("broker", "--env=GREETING=220 ready", "--force").output).to.include(
      "is at tcp://app:25\nIt also listens on 1883.",
    );
    const test = node(["--test", "broker.sim.test.mjs"], { QUORUMLOG_SEED: "1" });
    expect(test.status, test.output).to.equal(0);
  });

  it("says how to go on if the service is unreachable", () => {
    const { output } = init("broker", "--env=BIND=127.0.0.1", "--out=local.js");
    expect(output).to.include("localhost only").and.include("again with --force");
  });

  it("follows the start script, and finds the hosts in its environment", () => {
    expect(init("site.cjs").output).to.include("Invalid URL (site.cjs:1)").and.include("--env-file");
    const start =
      "tsc && PORT=81 HOOK='https://hook.test/a b' X=$Y node --watch --env-file site.env ./site.cjs";
    fs.writeFileSync("package.json", JSON.stringify({ scripts: { test: "node -r none site.cjs", start } }));
    const { service, standIns, url, obstacles } = JSON.parse(
      init("site.cjs", "--json", "--force", "--env=PORT=82").stdout,
    );
    expect(service).to.deep.include({
      execArgv: ["--env-file=site.env"],
      env: { PORT: "82", HOOK: "https://hook.test/a b" },
    });
    expect([standIns, url, obstacles]).to.deep.equal([["eu-1.pay.test", "hook.test"], "http://app:82/", []]);
    const test = node(["--test", "site.sim.test.mjs"], { QUORUMLOG_SEED: "1" });
    expect(test.status, test.output).to.equal(0);
  });

  it("rejects an entry that is not a file", () => {
    expect(init("lib").status).to.equal(64);
  });
});

describe("a simulation that is killed while it compiles", () => {
  inProject({
    "main.ts": "namespace A { export const a = 1; }",
    "node_modules/typescript/package.json": '{ "version": "5.9.0", "bin": { "tsc": "tsc.js" } }',
    "node_modules/typescript/tsc.js": `const { argv, env, ppid } = process;
require("fs").writeFileSync(env.RECORD, argv.at(-1));
process.kill(env.VICTIM === "runner" ? Number(env.RUNNER) : ppid, "SIGKILL");
setInterval(() => process.ppid === ppid || process.exit(), 20);`,
    "run.cjs": `process.env.RUNNER = process.pid;
require("quorumlog/simulate").simulate({ hosts: { a: "main.ts" }, client() {}, seeds: 1, shrink: false });`,
  });

  for (const VICTIM of ["runner", "child"])
    it(`removes the compiler's output if the ${VICTIM} dies`, async () => {
      node(["run.cjs"], { VICTIM, RECORD: path.resolve(VICTIM) });
      const directory = fs.readFileSync(VICTIM, "utf8");
      expect(directory).to.include("quorumlog-tsc-");
      while (fs.existsSync(directory)) await sleep(50);
    });
});

describe("simulate under Jest", () => {
  const tests = `
const options = { hosts: { a: "counter.cjs" }, seeds: 1, shrink: false };
it("passes", async () => {
  expect(globalThis[Symbol.for("TEST_TIMEOUT_SYMBOL")]).toBe(600000);
  await simulate({
    ...options,
    client: async () => [{ name: (await import("node:os")).hostname() }],
    check: (value) => expect(value).toStrictEqual([{ name: "client" }]),
  });
});
it("fails", () => simulate({ ...options, client: (sim) => sim.always(false, "never") }));`;
  inProject({
    "required.test.js": `const { simulate } = require("quorumlog/simulate"); require("quorumlog/assertions");${tests}`,
    "imported.test.mjs": `import { simulate } from "quorumlog/simulate";${tests}`,
    // An installed package is in node_modules, which Jest does not transform.
    "jest.config.json":
      '{ "transformIgnorePatterns": ["node_modules", "dist"], "cacheDirectory": "<rootDir>/cache" }',
  });
  const jest = path.join(projectRoot, "test/simulate/packages/node_modules/jest/bin/jest.js");

  for (const [file, ...flags] of [["required.test.js"], ["imported.test.mjs", "--experimental-vm-modules"]])
    it(`runs ${file}, and prints the command for a failure`, () => {
      const { output } = node([...flags, jest, file]);
      expect(output).to.include("1 failed, 1 passed").and.include(`--runTestsByPath ${file} -t`);
    });
});
