import { spawn } from "node:child_process";
import { expect } from "chai";
import type { Stat } from "node-zookeeper-client";
import { shortLivedJvm } from "#harness/java";
import { eventually } from "../../e2e/support/cluster.ts";
import { type TestEnsemble, testEnsemble } from "../../e2e/support/ensemble.ts";
import { call, connected } from "../../e2e/support/zookeeper.ts";
import { requireJava } from "../support/java.ts";

describe("interop: Apache's zkCli on three of our metadata servers", () => {
  let ensemble: TestEnsemble;
  const classPath = requireJava("bench/peers/zookeeper");
  before(async () => {
    ensemble = await testEnsemble(3);
    await ensemble.startAll();
  });
  after(() => ensemble?.dispose());

  it("keeps its session and its ephemeral node when the leader is killed", async () => {
    const main = "org.apache.zookeeper.ZooKeeperMain";
    const leader = await ensemble.leader();
    const others = ensemble.servers.filter((server) => server !== leader);
    // List all servers: a shell that knew only the leader could not reconnect.
    const shell = spawn("java", [
      ...shortLivedJvm,
      "-cp",
      classPath(),
      main,
      "-timeout",
      "30000",
      "-server",
      ensemble.hosts,
    ]);
    let output = "";
    for (const stream of [shell.stdout, shell.stderr])
      stream.on("data", (bytes) => {
        output += bytes;
      });
    const says = (text: RegExp): Promise<RegExpExecArray> =>
      eventually(`zkCli says ${text}`, async () => text.exec(output) ?? undefined);
    try {
      shell.stdin.write("create -e /cli here\n");
      await says(/Created \/cli/);
      const watcher = await connected(others.map(({ port }) => `127.0.0.1:${port}`).join(","));
      const owner = async (): Promise<string | undefined> =>
        (await call<Stat | null>((done) => watcher.exists("/cli", done)))?.ephemeralOwner.toString("hex");
      const before = await owner();
      await leader.kill();
      // Commands fail immediately while the shell is disconnected, so repeat this one.
      const from = output.length;
      const session = await eventually("zkCli is back", async () => {
        shell.stdin.write("stat /cli\n");
        await new Promise((resolve) => setTimeout(resolve, 500));
        return /ephemeralOwner = 0x([0-9a-f]+)/.exec(output.slice(from))?.[1];
      });
      expect(session.padStart(16, "0")).to.equal(before);
      expect(await owner()).to.equal(before);
      watcher.close();
    } finally {
      shell.kill("SIGKILL");
    }
  });
});
