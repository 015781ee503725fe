import { spawn } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { projectRoot } from "../support/sources.ts";
import { quorumlog, type Run } from "./support/run.ts";

describe("the example of a replicated program", () => {
  const sim = (scenario: string, seeds: string, ...more: readonly string[]): Promise<Run> => {
    const file = `dist/examples/${scenario}.js`;
    const args = ["--scenario", file, "--seeds", seeds, "--duration", "5s", "--json", ...more];
    return quorumlog(["sim", ...args], { cwd: projectRoot, timeoutMs: 60_000 });
  };

  it("accepts commands on one node and serves reads on another", async () => {
    const cwd = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-store-"));
    const file = path.join(projectRoot, "dist/examples/key-value-node.js");
    const nodes = ["n0", "n1", "n2"].map((node) => {
      const child = spawn(process.execPath, [file, node], { cwd, stdio: ["pipe", "pipe", "inherit"] });
      let output = "";
      child.stdout.on("data", (text) => (output += text));
      const ended = new Promise((resolve) => child.on("exit", resolve));
      const answer = async (line: string, wanted: RegExp): Promise<void> => {
        output = "";
        child.stdin.write(`${line}\n`);
        while (!wanted.test(output)) {
          if (child.exitCode !== null) throw new Error(`${node} ended with ${child.exitCode}: ${output}`);
          await new Promise((resolve) => setTimeout(resolve, 20));
        }
      };
      return { child, ended, answer };
    });
    try {
      const [a, b, c] = nodes;
      await a?.answer("set colour dark red", /revision 1\n/);
      await b?.answer("get colour", /dark red\n/);
      await c?.answer("delete shape", /Refusal: there is no shape\n/);
      await c?.answer("list", /colour\n/);
      const peers = "127.0.0.1:22911;127.0.0.1:22912;127.0.0.1:22913";
      const command = ["--peers", peers, "--data", '{"set":"shape","value":"round"}'];
      const reported = await quorumlog(["log", "append", ...command], { cwd, timeoutMs: 40_000 });
      expect(reported.stdout.toString(), reported.stderr).to.match(
        /^appended at index \d+, term \d+\n\{"ok":2\}\n$/,
      );
    } finally {
      for (const { child } of nodes) child.stdin.end();
      await Promise.all(nodes.map(({ ended }) => ended));
      fs.rmSync(cwd, { recursive: true, force: true });
    }
  });

  it("passes in the simulator, which catches its forgetful variant", async () => {
    const store = await sim("key-value-simulation", "1..1");
    expect(store.code, store.stderr).to.equal(0);
    expect(JSON.parse(store.stdout.toString()).acked).to.be.greaterThan(20);
    const forgetful = await sim("forgetful-store", "1..1", "--override", "log.keepBytes=16KiB");
    expect(forgetful.code, forgetful.stderr).to.equal(1);
    const { passed, failed } = JSON.parse(forgetful.stdout.toString());
    expect(passed + failed.length).to.equal(1);
    expect(failed[0].violation.message).to.match(/^nodes disagree on the outcome of command \d+$/);
  });
});
