import * as fs from "node:fs";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect } from "chai";
import { skipLoudly } from "../../support/skip.ts";
import { projectRoot } from "../../support/sources.ts";
import { guideShell } from "../support/guide-shell.ts";

const count = 300;

/** "Can deploy any RocketMQ-on-DLedger Groups providing services external": a second group beside that of the quick deployment. */
describe("e2e: several groups of brokers in one cluster", () => {
  const { shell, type } = guideShell();
  /** Ports of the leaders, by group. */
  const leaders = async (): Promise<{ readonly [group: string]: string }> => {
    const rows = await type("sh bin/mqadmin clusterList");
    const led = rows.matchAll(/^RaftCluster +(\S+) +0 +127\.0\.0\.1:(\d+)/gm);
    return Object.fromEntries([...led].map(([, group, port]) => [group, port]));
  };

  before(async function () {
    if (!fs.existsSync(path.join(projectRoot, "node_modules/rocketmq-client-nodejs")))
      skipLoudly(this, "rocketmq-client-nodejs is not installed");
    await type("cd distributedlog-service && sh bin/dledger/fast-try.sh start");
    const second = {
      ...{ brokerClusterName: "RaftCluster", brokerName: "RaftNode01", dLegerGroup: "RaftNode01" },
      ...{ listenPort: 31_911, storePathRootDir: "/tmp/rmqstore/second" },
      ...{ dLegerPeers: "n0-127.0.0.1:41911", dLegerSelfId: "n0" },
    };
    const lines = Object.entries(second).map((pair) => pair.join("="));
    await type(`printf '%s\\n' ${lines.join(" ")} > second.conf`);
    await type("{ nohup sh bin/mqbroker -c second.conf > second.log 2>&1 & }");
    while (Object.keys(await leaders()).length < 2);
    await type("sh bin/mqadmin updateTopic -c RaftCluster -t Both");
  });

  it("share a topic's messages, and one stays available while another has no leader", async () => {
    const program = path.join(projectRoot, "test/e2e/broker/spread.mjs");
    await type(
      `{ HOME=$PWD node ${program} ${count} Both 127.0.0.1:8081 > sent.json 2> complained.txt & echo $! > client.pid; }`,
    );
    await type("until sh bin/mqadmin topicStatus -t Both | grep -q '[0-9]-[0-9][0-9]-'; do :; done");
    const before = await leaders();
    await type(`kill -9 $(cat $DLOG_PID_DIR/dlog-mqbroker-${before["RaftNode00"]}.pid)`);
    while ((await shell.type("kill -0 $(cat client.pid)")).code === 0) await pause(200);
    const { sent, faults } = JSON.parse(await type("tail -n 1 sent.json")) as {
      sent: string[];
      faults: string[];
    };
    expect(faults).to.deep.equal([]);
    const now = await leaders();
    expect([now["RaftNode01"], now["RaftNode00"] !== before["RaftNode00"]]).to.deep.equal(["31911", true]);
    const consumed = await type(`sh bin/mqadmin consumeMessage -t Both -c ${2 * count}`);
    const seen = new Set([...consumed.matchAll(/BODY: (.*)/g)].map(([, body]) => body));
    expect(sent.filter((body) => !seen.has(body))).to.deep.equal([]);
    const held = [...(await type("sh bin/mqadmin topicStatus -t Both")).matchAll(/^(\S+) +\d+ +0 +(\d+)/gm)];
    for (const group of ["RaftNode00", "RaftNode01"]) {
      const messages = held.filter(([, name]) => name === group).map(([, , end]) => Number(end));
      expect(
        messages.reduce((sum, one) => sum + one, 0),
        group,
      ).to.be.above(count / 10);
    }
  });
});
