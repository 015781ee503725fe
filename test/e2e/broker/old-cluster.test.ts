import { expect } from "chai";
import { writeOldMaster } from "../../support/old-master-files.ts";
import { eventually } from "../support/cluster.ts";
import { guideShell } from "../support/guide-shell.ts";

/** The row of `clusterList` with broker ID 0. It captures the digit of the port that identifies the node. */
const leaderRow = /^RaftCluster +RaftNode00 +0 +127\.0\.0\.1:309(\d)1/m;

/** The deployment guide's "Upgrade old cluster", with the files of a RocketMQ master. */
describe("e2e: the upgrade of an old RocketMQ master", () => {
  const { shell, type } = guideShell();
  const until = (command: string, wanted: RegExp) =>
    eventually(
      `${command} shows ${wanted}`,
      async () => wanted.test((await shell.type(command)).output) || undefined,
    );
  const store = (node: number): string => `/tmp/rmqstore/node0${node}`;

  before(async () => {
    writeOldMaster(`${shell.home}/old`);
    await type("cd distributedlog-service");
    // The recorded messages age every day, so retention must not delete them.
    await type("for file in conf/dledger/*; do echo fileReservedTime=87600 >> $file; done");
    for (const node of [0, 1, 2]) await type(`mkdir ${store(node)} && cp -r ../old/* ${store(node)}`);
  });

  const startBrokers = async (...nodes: readonly number[]): Promise<void> => {
    for (const node of nodes)
      await type(
        `{ nohup sh bin/mqbroker -c conf/dledger/broker-n${node}.conf > n${node}.log 2>&1 & echo $! > n${node}.pid; }`,
      );
  };

  it("names the node whose copy is missing, and does not proceed without it", async () => {
    await type(`rm -r ${store(2)}/*; { nohup sh bin/mqnamesrv > names.log 2>&1 & }`);
    await startBrokers(0, 1);
    await until(
      "cat n0.log",
      /peer n2 has been unreachable for 3 s: refused. A new group serves only once every/,
    );
    await startBrokers(2);
    await until("cat n0.log", /n2 has no copy, or a different copy, of the old commit log/);
    await until("cat n2.log", /n0 imported an old commit log that this node does not have/);
    expect(await type("sh bin/mqadmin clusterList")).not.to.match(leaderRow);
    await type("sh bin/mqshutdown broker");
    await type(`rm -r ${store(2)}/quorumlog; cp -r ../old/* ${store(2)}`);
    const agreement = await type(`sh bin/quorumlog log compare-commitlog ${store(0)} ${store(2)}`);
    expect(agreement).to.match(/^the commit logs agree: 93 messages/);
  });

  it("delivers old and new messages across a leader kill", async () => {
    await startBrokers(0, 1, 2);
    await until("sh bin/mqadmin clusterList", leaderRow);
    // The group had not consumed ten messages, and one that it had sent back for retry is now due.
    await until("sh bin/mqadmin consumerProgress -g order-readers", /^Consume Diff Total: 11$/m);
    const port = leaderRow.exec(await type("sh bin/mqadmin clusterList"))?.[1];
    await type(`kill -9 $(cat n${Number(port) - 1}.pid)`);
    await until("sh bin/mqadmin sendMessage -t Orders -i 0 -p 'order of today'", /SEND_OK/);
    const consumed = await type("sh bin/mqadmin consumeMessage -t Orders");
    const orders = [...consumed.matchAll(/BODY: order (\d+|of today)/g)].map(([, name]) => name);
    expect(orders).to.have.members([...Array.from({ length: 70 }, (_, n) => String(n)), "of today"]);
  });
});
