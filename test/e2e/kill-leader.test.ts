import * as fs from "node:fs";
import { expect } from "chai";
import { hangMsMax } from "#harness/processes";
import { metricsOfManual, metricsOfPage } from "../support/metrics-manual.ts";
import { sleep, type TestCluster, testCluster } from "./support/cluster.ts";
import { Load } from "./support/load.ts";
import { quorumlog } from "./support/run.ts";

const kills = 5;

describe("e2e: three processes under load", () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await testCluster(3, ["--log-level", "info"]);
  });
  after(() => cluster.dispose());

  it("five leader kills neither lose nor duplicate an acknowledged entry", async () => {
    await cluster.startAll();
    const client = cluster.client();
    const load = new Load();
    load.restMs = 20;
    load.append(client, 16, 1_024);
    load.append(cluster.client(), 4, 100);
    load.follow(cluster.client());
    load.read(cluster.client());
    const times: number[] = [];
    for (let i = 0; i < kills; i++) {
      await sleep(400);
      const leader = await cluster.leader(client);
      const killedAt = performance.now();
      await leader.kill();
      let acked: number | undefined;
      while (acked === undefined && performance.now() < killedAt + hangMsMax) {
        await sleep(5);
        acked = load.firstAckAfter(killedAt);
      }
      times.push(Math.round((acked ?? Number.POSITIVE_INFINITY) - killedAt));
      await leader.start();
    }
    await load.stop();
    const crc = await cluster.convergedCrc(client);
    const entries = await load.check(client);
    console.log(`      from kill to the next acknowledged append: ${times.join(", ")} ms`);
    console.log(
      `      ${load.history.acked} acknowledged of ${entries} entries, chain ${crc.toString(16)} on every node`,
    );
    expect(load.history.acked).to.be.above(100);
    expect(Math.max(...times)).to.be.below(hangMsMax);
    expect(times).to.have.length(kills);
  });

  it("the logs record elections but never an entry, and the metrics match the manual", async () => {
    const manual = metricsOfManual();
    for (const { logFile, httpPort } of cluster.nodes) {
      const lines = fs.readFileSync(logFile, "utf8").trim().split("\n");
      expect(lines.filter((line) => /"msg":"(leader|follower of n\d) in term|"kind":"role"/.test(line))).to
        .not.be.empty;
      // By now there have been thousands of entries and about twenty elections.
      expect(lines.length, logFile).to.be.below(600);
      const page = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
      const served = metricsOfPage(page);
      const described = manual.map(({ name, type, labels }, at) => ({
        name,
        type,
        labels: served[at]?.labels === undefined ? undefined : labels,
      }));
      expect(served).to.deep.equal(described);
    }
  });

  it("a command started as the leader is killed appends to the next leader", async () => {
    const client = cluster.client();
    const leader = await cluster.leader(client);
    await leader.kill();
    const result = await quorumlog(["log", "append", "--data", "from a shell", "--peers", cluster.peers]);
    await leader.start();
    expect(result.code, result.stderr).to.equal(0);
    console.log(`      from kill to the end of the command: ${Math.round(result.ms)} ms`);
  });

  it("after SIGKILL of all three, every entry is recovered and appends continue", async () => {
    const client = cluster.client();
    const load = new Load();
    const before = await client.readIndex();
    load.append(client, 16, 1_024);
    await sleep(500);
    await Promise.all(cluster.nodes.map((node) => node.kill()));
    await cluster.startAll();
    await sleep(500);
    await load.stop();
    const { index } = await client.append("the log goes on");
    expect(index).to.be.above(before + load.history.acked);
    await cluster.convergedCrc(client);
    const crcs = (await cluster.statuses(client)).map(({ chainCrc }) => chainCrc);
    expect(new Set(crcs).size).to.equal(1);
    for (const operation of load.history.operations) {
      if (operation.kind !== "append" || operation.outcome !== "ok") continue;
      const at = operation.indexes[0] as number;
      if (at % 10 !== 0) continue;
      const { data } = await client.get(at);
      expect(new DataView(data.buffer, data.byteOffset).getUint32(4)).to.equal(
        (operation.keys[0] as number) >>> 0,
      );
    }
  });
});
