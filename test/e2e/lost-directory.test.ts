import { spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { eventually, program, sleep, testCluster } from "./support/cluster.ts";
import { freeBase } from "./support/terminal.ts";

describe("e2e: a directory that is removed under running nodes", () => {
  it("makes them report the failure, stop acknowledging, and keep running", async () => {
    const cluster = await testCluster(3);
    try {
      await cluster.startAll();
      const client = cluster.client({ timeoutMs: 2_000 });
      await client.append("kept until now");
      for (const { data } of cluster.nodes) fs.rmSync(data, { recursive: true });
      const reasons = cluster.nodes.map(({ httpPort }) =>
        eventually("a node that tells its loss", async () => {
          const answer = await fetch(`http://127.0.0.1:${httpPort}/readyz`);
          const text = await answer.text();
          return answer.status === 503 && text.includes("is failed") ? text : undefined;
        }),
      );
      for (const reason of await Promise.all(reasons))
        expect(reason).to.match(
          /n\d\/\S+ has been deleted, although this process has it open: .* lost when this process ends/,
        );
      const late = await client.append("too late").catch((error: unknown) => error);
      expect(late).to.be.instanceOf(Error);
      await sleep(100);
      expect(cluster.nodes.map(({ child }) => child?.exitCode)).to.deep.equal([null, null, null]);
      for (const node of cluster.nodes) expect(await node.stop()).to.equal(0);
    } finally {
      await cluster.dispose();
    }
  });

  it("is reported by the parent of three nodes, since their log files are deleted too", async () => {
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-lost-"));
    const args = [program, "start", "--base-port", String(await freeBase()), "--data", directory];
    const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "pipe"] });
    const exit = once(child, "exit");
    let said = "";
    for (const output of [child.stdout, child.stderr])
      output.on("data", (bytes: Buffer) => {
        said += bytes.toString();
      });
    try {
      await eventually("three nodes", async () => said.includes("What to type next") || undefined);
      fs.rmSync(directory, { recursive: true });
      const reported = /^n[012] has failed: .* has been deleted, although this process has it open/gm;
      await eventually("three losses", async () => said.match(reported)?.length === 3 || undefined);
    } finally {
      child.kill("SIGTERM");
      expect(await exit).to.deep.equal([0, null]);
    }
  });
});
