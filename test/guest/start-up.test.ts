import * as path from "node:path";
import { expect } from "chai";
import { projectRoot } from "../support/sources.ts";
import { temporaryProjects } from "./support/projects.ts";
import { passed, printed, run } from "./support/run.ts";

describe("the start of a simulated process @slow", () => {
  const write = temporaryProjects();
  const start = (files, program = {}, packages = {}) => {
    const entry = write(files, packages);
    return run({ client: { entry, ...program }, mounts: [path.dirname(entry)] });
  };
  const output = async (...args) => printed(passed(await start(...args)));
  const notes = ({ timeline }) =>
    timeline.flatMap(({ kind, text }) => (kind === "note" ? text : [])).join("\n");

  it("runs --require and then --import, those of NODE_OPTIONS first", async () => {
    const files = {
      "main.cjs": "console.log(require.main === module)",
      "a b.cjs": "console.log(1)",
      "node_modules/agent/init.js": "console.log(2)",
      "c.mjs": "await new Promise((resolve) => setTimeout(resolve, 10)); console.log(3)",
      "d.ts": "console.log(4 as number)",
    };
    const env = { NODE_OPTIONS: '--import=./c.mjs --require "./a b.cjs" --import tsx' };
    const execArgv = ["--import", "./d.ts", "-r", "agent/init", "-r", "ts-node/register"];
    expect(await output(files, { env, execArgv })).to.equal("1\n2\n3\n4\ntrue\n");
    const { failure } = await start(files, { execArgv: ["-r", "./none.js"] });
    expect(failure.message).to.include("Cannot find module './none.js'");
  });

  it("reads --env-file from the simulated disk, below the environment", async () => {
    const main = { "main.js": "const { A, B, C } = process.env; console.log(A, B, C, process.title)" };
    const files = { a: "A=a\nB=a\nC=a", b: "B=b\nNODE_OPTIONS=--title=api" };
    const execArgv = ["--env-file=a", "--env-file", "b", "--env-file-if-exists=c"];
    expect(await output(main, { files, execArgv, env: { C: "env" } })).to.equal("a b env api\n");
    const { failure, missingInCwd } = await start(main, { execArgv });
    expect(failure.message).to.include("ENOENT");
    expect(missingInCwd).to.deep.equal([{ host: "client", file: "a" }]);
  });

  it("applies, reports or refuses each other option", async () => {
    const files = {
      "main.js": 'Promise.reject(1); console.log(require("v8").getHeapStatistics().heap_size_limit >> 20)',
    };
    const execArgv = ["--unhandled-rejections=none", "--max_old_space_size=300", "--jitless"];
    const outcome = passed(await start(files, { execArgv }));
    expect([printed(outcome), notes(outcome)]).to.deep.equal([
      "300\n",
      "ignores the option --jitless, which is not simulated",
    ]);
    expect((await start(files, { execArgv: ["-C", "dev"] })).failure.feature).to.equal(
      "the option --conditions",
    );
  });

  it("maps compiled JavaScript with --enable-source-maps", async () => {
    const files = {
      "main.js": "console.log(new Error().stack)\n//# sourceMappingURL=maps/main.map",
      "maps/main.map": { version: 3, sources: ["../src/main.ts"], names: [], mappings: "AAIE" },
    };
    expect(await output(files, { execArgv: ["--enable-source-maps"] })).to.include("/src/main.ts:5:3");
    expect(await output(files)).to.include("/main.js:1:13");
  });

  it("gives each process its own time zone", async () => {
    const entry = write({
      "main.js":
        "const date = new Date(0); setInterval(() => console.log(date.getHours(), date.toLocaleTimeString('de')), 900)",
    });
    const hosts = { a: { entry, env: { TZ: "Asia/Tokyo" } }, b: entry };
    const client = async (sim) => {
      process.env.TZ = "America/New_York";
      await sim.sleep(1000);
      return new Date(0).getHours();
    };
    const outcome = passed(await run({ hosts, client }));
    expect(printed(outcome, "a")).to.equal("9 09:00:00\n".repeat(2));
    expect(printed(outcome, "b")).to.equal("0 00:00:00\n".repeat(2));
    expect(outcome.returned.value).to.equal(19);
  });

  it("takes only the name of a time zone from a path in TZ", async () => {
    const main = `for (process.env.TZ of [":/etc/localtime", "/none/zoneinfo/Asia/Tokyo"])
      console.log(new Intl.DateTimeFormat().resolvedOptions().timeZone);`;
    expect(await output({ "main.js": main })).to.equal("UTC\nAsia/Tokyo\n");
  });

  it("names a native addon only if the process dies", async () => {
    const loading = (handler) =>
      start({ "main.js": `try { require("./fast") } catch (cause) { ${handler} }`, "fast.node": "" });
    const survived = passed(await loading("console.log(cause.code)"));
    expect([printed(survived), notes(survived)]).to.deep.equal(["ERR_DLOPEN_FAILED\n", ""]);
    expect((await loading("throw new Error('no binding', { cause })")).failure.feature).to.match(
      /native addon .*fast\.node/,
    );
    const unrelated = await loading("throw new Error('a bug')");
    expect(unrelated.failure.message).to.include("a bug");
    expect(notes(unrelated)).to.include("fast.node");
  });

  it("runs a tracer without its module hooks", async () => {
    const files = {
      "main.js": 'require("dd-trace"); console.log("started")',
      "node_modules/dd-trace/index.js": `const { register, registerHooks } = require("module");
        register("./hook.mjs");
        registerHooks({}).deregister();
        require("dgram").createSocket("udp4").unref().close();`,
    };
    const outcome = passed(await start(files, { execArgv: ["--loader", "import-in-the-middle/hook.mjs"] }));
    expect(printed(outcome)).to.equal("started\n");
    expect(notes(outcome)).to.include("ignores the module hooks");
  });

  it("finds no tools on its machine", async () => {
    const main = `const { execFile, spawnSync } = require("child_process");
      console.log(spawnSync("git rev-parse HEAD 2>&1 || true; uname", { shell: true }).error.code);
      execFile(process.execPath, ["/npm/cli.js", "-v"], (error) => console.log(error.code));`;
    expect(await output({ "main.js": main })).to.equal("ENOENT\nENOENT\n");
  });

  it("runs pino's transports, with the logger's configuration", async () => {
    const files = {
      "main.js": `const targets = [{ target: "./upper.mjs" }, { target: "pino/file", level: "warn" }];
        const log = require("pino")({ transport: { targets }, messageKey: "text", base: null, timestamp: false });
        log.info("first");
        setTimeout(() => { log.warn("last"); process.exit(0); }, 100);`,
      "upper.mjs": `import build from "pino-abstract-transport";
        export default () => build((lines) => lines.on("data", (line) => console.log(line[lines.messageKey].toUpperCase())), { expectPinoConfig: true });`,
    };
    const packages = Object.fromEntries(
      ["pino", "pino-abstract-transport"].map((name) => [name, path.join(projectRoot, "node_modules", name)]),
    );
    expect((await output(files, {}, packages)).trim().split("\n")).to.have.members([
      "FIRST",
      "LAST",
      '{"level":40,"text":"last"}',
    ]);
  });
});
