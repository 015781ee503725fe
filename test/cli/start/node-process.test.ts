import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { codeOfFailure, type NodePlan, NodeProcess } from "#cli/start/node-process";
import { commandFrom, simulatorFrom } from "#prod/platform/process/invocation";
import { projectRoot } from "../../support/sources.ts";

const plan: NodePlan = { id: "n0", port: 1, httpPort: 2, data: "d", peers: "p", log: "l" };

/** A node that reports why it cannot start, and exits only once that report has been acknowledged. */
const refuses = (code: number): string => `
  process.on("SIGTERM", () => process.exit(1));
  process.on("message", () => process.exit(${code}));
  process.send({ type: "failed", message: "no place" });`;
const runs = `
  process.on("message", () => undefined);
  process.send({ type: "started" });`;

describe("the nodes of `quorumlog start`", () => {
  const start = (script: string) => new NodeProcess(plan, ["-e", script]);

  it("a node that refuses to start is waited for, so that its own exit code counts", async () => {
    const nodes = [start(runs), start(refuses(69))];
    try {
      const outcome = await Promise.all(nodes.map(({ started }) => started));
      expect(outcome).to.deep.equal(["started", { failed: "no place" }]);
      expect(nodes[1]?.ended, "it has not left yet").to.equal(undefined);
      const code = codeOfFailure(nodes, outcome);
      nodes[1]?.child.send("go on");
      expect(await code).to.equal(69);
    } finally {
      for (const { child } of nodes) child.kill("SIGKILL");
    }
  });

  it("a node that exits before reporting anything counts with its exit code", async () => {
    const node = start("process.stderr.write('no such flag'); process.exit(78)");
    const outcome = [await node.started];
    expect(outcome).to.deep.equal([{ failed: "exited with code 78" }]);
    expect(node.stderr).to.equal("no such flag");
    expect(await codeOfFailure([node], outcome)).to.equal(78);
  });

  it("are named as they can be run from the current directory, never through npx", () => {
    expect(commandFrom(projectRoot)).to.match(process.platform === "win32" ? /^node / : /^bin\/quorumlog$/);
    expect(simulatorFrom(projectRoot)).to.equal("npm run sim --");
    // A script of the same name in another directory belongs to another project.
    const elsewhere = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-elsewhere-"));
    fs.mkdirSync(path.join(elsewhere, "bin"));
    fs.writeFileSync(path.join(elsewhere, "bin/quorumlog"), "");
    expect(commandFrom(elsewhere)).to.match(/^node ['"]?(\/|\w:).*cli[\\/]quorumlog\.js['"]?$/);
    expect(simulatorFrom(elsewhere)).to.equal(`${commandFrom(elsewhere)} sim`);
    fs.rmSync(elsewhere, { recursive: true });
  });
});
