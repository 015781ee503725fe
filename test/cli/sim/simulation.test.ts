import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { simulateSeed } from "#cli/sim/sim-seed";
import { findSimulation } from "#cli/sim/simulation";
import { quoted } from "#prod/platform/process/platform";
import type { RunResult } from "#sim/engine/scenario";
import { jsonOf, quorumlog } from "../../e2e/support/run.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

const scenario = `export const scenario = {
  name: "own", summary: "", nodes: [1], duration: 1_000_000, budget: "unrestricted", faults: {},
  workload: { clients: 0, appendsPerSecond: 0, getsPerSecond: 0, readIndexesPerSecond: 0, tails: 0, payloadBytesMin: 0, payloadBytesMax: 0, batchMax: 1 },
};`;
const nodes = "export const createNode = () => ({ start: (done) => done(), stop: (done) => done() });";
/** Clients that run `what` after a second promise has resolved. */
const clients = (what: string): string => `export const createWorkload = (world) => ({
  acked: 0, histories: [], waitingFor: () => "", stop() {}, finish: (done) => done(undefined, undefined),
  start() { world.at(1_000, async () => { await undefined; await undefined; ${what} }); },
});`;

describe("a user-defined simulation", () => {
  const directory = temporaryDirectory("simulation");

  let files = 0;
  const fileOf = (...parts: readonly string[]): string => {
    files += 1;
    const file = path.join(directory, `${files}.mjs`);
    fs.writeFileSync(file, parts.join("\n"));
    return file;
  };
  const run = async (...parts: readonly string[]): Promise<RunResult | undefined> =>
    simulateSeed(await findSimulation(fileOf(...parts)), 1, { run: {}, checkDeterminism: false });

  it("may simulate the log with a custom scenario", async () => {
    const result = await run(scenario);
    expect(result).to.include({ scenario: "own", verdict: "pass", nodes: 1, elections: 1 });
  });

  it("schedules services that are written with promises", async () => {
    const fail = 'world.fail({ checker: "own", kind: "safety", message: "seen", explanation: "" });';
    const result = await run(scenario, nodes, clients(fail));
    expect(result?.verdict).to.equal("safety");
    expect(result?.violation).to.include({ checker: "own", message: "seen" });
  });

  it("fails the seed, not the process, on an unhandled promise rejection", async () => {
    const result = await run(scenario, nodes, clients('throw new Error("lost");'));
    expect(result?.verdict).to.equal("crash");
    expect(result?.violation?.message).to.equal("unhandled promise rejection: lost");
  });

  it("keeps the first violation, even one that clients report while finishing", async () => {
    const last = clients("").replace(
      "finish: (done) => done(undefined, undefined)",
      'async finish() { await undefined; await undefined; world.fail({ message: "two winners" }); throw new Error("late"); }',
    );
    const result = await run(scenario, nodes, last);
    expect(result?.verdict).to.equal("safety");
    expect(result?.violation?.message).to.equal("two winners");
  });

  it("accepts CommonJS, and reports where creating the workload threw", async () => {
    const file = path.join(directory, "common.cjs");
    const exported = `${scenario.replace("export const", "const")}
      module.exports = { scenario, createWorkload() { throw new Error("no clients today"); } };`;
    fs.writeFileSync(file, exported);
    const result = await simulateSeed(await findSimulation(file), 1, { run: {}, checkDeterminism: false });
    expect(result?.verdict).to.equal("crash");
    expect(result?.violation?.message).to.equal("Error: no clients today");
    expect(result?.violation?.explanation).to.contain("common.cjs:");
  });

  it("fails when the service exits the process, with or without a worker @slow", async () => {
    const file = fileOf(scenario, nodes, clients("process.exit(0);"));
    for (const jobs of ["1", "2"]) {
      const { code, stderr } = await quorumlog([
        "sim",
        "--scenario",
        file,
        "--seeds",
        "1..4",
        "--jobs",
        jobs,
      ]);
      expect(stderr).to.contain("the process exited in the middle of");
      expect(code).to.equal(jobs === "1" ? 5 : 2);
    }
  });

  it("writes decisions that replay from any directory @slow", async () => {
    const file = fileOf(scenario.replace("faults: {}", 'faults: { "disk.slow": 0.5 }'));
    const written = path.join(directory, "decisions.json");
    const first = await quorumlog(["sim", "--scenario", file, "--decisions", written, "--json"]);
    const again = await quorumlog(["sim", "--replay", written, "--json"], { cwd: os.tmpdir() });
    const moved = ["sim", "--replay", written, "--scenario", fileOf(scenario), "--json"];
    for (const ran of [again, await quorumlog(moved)])
      expect(jsonOf<RunResult>(ran).traceHash).to.equal(jsonOf<RunResult>(first).traceHash);
  });

  const wrong: readonly (readonly [what: string, module: string, hint: string])[] = [
    ["one without a scenario", nodes, "it exports no `scenario`"],
    ["a group of four", scenario.replace("[1]", "[4]"), "`nodes` must be a list of sizes from 1, 2, 3, 5, 7"],
    ["no time", scenario.replace("1_000_000", '"1s"'), "`duration` is not a time in microseconds"],
    ["another budget", scenario.replace("unrestricted", "none"), "neither recoverable nor unrestricted"],
    ["no load", scenario.replace("workload:", "load:"), "no `workload`"],
    [
      "an unknown fault",
      scenario.replace("faults: {}", 'faults: { "network.los": 0.1 }'),
      "Did you mean network.loss?",
    ],
    ["a node that is none", `${scenario}\nexport const createNode = 1;`, "`createNode` is not a function"],
    [
      "nodes of another name",
      scenario + nodes.replace("createNode", "createNodes"),
      "Did you mean createNode?",
    ],
    [
      "nodes that are to recover as a log does",
      scenario.replace("unrestricted", "recoverable") + nodes,
      "set it to unrestricted",
    ],
    ["a module that throws", 'throw new Error("not today");', "it cannot be loaded: Error: not today"],
  ];
  for (const [what, module, hint] of wrong)
    it(`refuses ${what}, with the reason`, async () => {
      const error = await findSimulation(fileOf(module)).catch((thrown: unknown) => thrown);
      expect(String(error)).to.contain(hint);
    });

  it("gives advice for a file that is missing, not compiled, or uses another copy of the library", async () => {
    const refusal = async (file: string): Promise<string> =>
      String(await findSimulation(file).catch((thrown: unknown) => thrown));
    expect(await refusal("./nowhere.js")).to.contain(": no such file");
    const source = path.join(directory, "own.ts");
    fs.writeFileSync(source, scenario);
    if (process.features.typescript) expect(await findSimulation(source)).to.include({ isCustom: true });
    else expect(await refusal(source)).to.contain("compile it first");
    const copy = path.join(directory, "app/node_modules/quorumlog");
    fs.mkdirSync(path.join(copy, "dist/sim"), { recursive: true });
    fs.writeFileSync(path.join(copy, "dist/sim/index.js"), "");
    fs.writeFileSync(path.join(copy, "package.json"), '{ "exports": { "./sim": "./dist/sim/index.js" } }');
    const own = path.join(directory, "app/own.mjs");
    fs.writeFileSync(own, scenario);
    expect(await refusal(own)).to.contain(
      `node ${quoted(path.join(fs.realpathSync(copy), "dist/cli/quorumlog.js"))} sim`,
    );
  });
});
