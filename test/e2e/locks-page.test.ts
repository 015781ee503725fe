import { spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { expect } from "chai";
import { retry } from "#harness/processes";
import { Processes } from "#harness/servers/processes";
import { startCluster } from "#prod/testing/start-cluster";
import { projectRoot } from "../support/sources.ts";
import { programsOf } from "./support/documents.ts";

describe("e2e: docs/develop/locks.md", () => {
  const [election, task, ...others] = programsOf("docs/develop/locks.md");
  let processes: Processes;
  let cluster: Awaited<ReturnType<typeof startCluster>>;

  before(async () => {
    processes = Processes.temporary("locks-page");
    cluster = await startCluster({ services: ["metadata"], nodes: 3 });
    fs.mkdirSync(processes.path("node_modules"));
    fs.symlinkSync(projectRoot, processes.path("node_modules/quorumlog"));
  });
  after(async () => {
    await processes.dispose();
    await cluster?.close();
  });

  function start({ line, text }: { line: number; text: string }) {
    const file = processes.path(`line-${line}.mjs`);
    const options = `{ zkServers: "${cluster.metadata}", zkTimeoutMs: 4_000 }`;
    if (!fs.existsSync(file))
      fs.writeFileSync(file, text.replace("new LockClient()", `new LockClient(${options})`));
    const running = { child: spawn(process.execPath, [file]), output: "" };
    processes.onStop(() => running.child.kill("SIGKILL"));
    for (const stream of [running.child.stdout, running.child.stderr])
      stream.on("data", (chunk) => (running.output += chunk));
    return running;
  }
  const tokenOf = (running: { output: string }): Promise<bigint> =>
    retry("a token", async () => BigInt(/^leading with token (\d+)\n/.exec(running.output)[1]));

  it("starts with a leader election of at most nine lines, in which a successor gets a higher token", async () => {
    expect(election.text.split("\n")).to.have.length.at.most(9);
    expect(others).to.deep.equal([]);
    const leader = start(election);
    const first = await tokenOf(leader);
    const follower = start(election);
    await retry("three steps", async () => expect(leader.output.split("\n")).to.have.length.above(3));
    expect(follower.output).to.equal("");
    leader.child.kill("SIGKILL");
    await cluster.crash(await cluster.leader("metadata"));
    expect((await tokenOf(follower)) > first).to.equal(true);
  });

  it("has a task that exits by itself after it has closed its client", async () => {
    const running = start(task);
    expect(await once(running.child, "close")).to.deep.equal([0, null]);
    expect(running.output).to.match(/^billing with token \d+\n$/);
  });
});
