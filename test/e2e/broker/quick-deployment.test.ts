import * as fs from "node:fs";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect } from "chai";
import { skipLoudly } from "../../support/skip.ts";
import { projectRoot } from "../../support/sources.ts";
import { eventually } from "../support/cluster.ts";
import { guideShell } from "../support/guide-shell.ts";

const kills = 4;

/** DLedger's "Quick Deployment", command by command. Here `bin` is in `distributedlog-service`. */
describe("e2e: the quick deployment of a broker group", () => {
  const { shell, type } = guideShell();
  /** Addresses by BID. */
  const clusterList = async (): Promise<ReadonlyMap<number, string>> => {
    const rows = (await type("sh bin/mqadmin clusterList -n 127.0.0.1:9876")).matchAll(
      /^RaftCluster +RaftNode00 +(\d+) +(\S+)/gm,
    );
    return new Map([...rows].map(([, id, address = ""]) => [Number(id), address]));
  };
  const until = (holds: () => Promise<boolean>) =>
    eventually("the condition", async () => (await holds()) || undefined);

  before(async () => {
    await type("cd distributedlog-service");
  });

  it("starts three brokers, of which one leads", async () => {
    await type("sh bin/dledger/fast-try.sh start");
    const brokers = await clusterList();
    expect([...brokers.keys()]).to.include(0);
    expect([...brokers.values()]).to.have.members(["127.0.0.1:30911", "127.0.0.1:30921", "127.0.0.1:30931"]);
  });

  it("fails over to another leader without losing an acknowledged message", async () => {
    for (const n of [1, 2, 3]) await type(`sh bin/mqadmin sendMessage -t TopicTest -i 0 -p 'message ${n}'`);
    const leader = (await clusterList()).get(0) ?? "";
    await type(`kill -9 $(cat $DLOG_PID_DIR/dlog-mqbroker-${leader.split(":")[1]}.pid)`);
    await until(async () => {
      const now = (await clusterList()).get(0);
      return now !== undefined && now !== leader;
    });
    await type("sh bin/mqadmin sendMessage -t TopicTest -i 0 -p 'message 4'");
    expect(await type("sh bin/dledger/fast-try.sh start")).to.match(
      /^mqnamesrv 9876 is already running as process \d+$/m,
    );
    expect([...(await clusterList()).values()]).to.include(leader);
    const consumed = await type("sh bin/mqadmin consumeMessage -t TopicTest");
    expect(
      [...consumed.matchAll(/queueOffset=(\d+) BODY: (.*)/g)].map(([, at, body]) => [at, body]),
    ).to.deep.equal([
      ["0", "message 1"],
      ["1", "message 2"],
      ["2", "message 3"],
      ["3", "message 4"],
    ]);
  });

  it("serves RocketMQ's Node.js client across leader kills", async function () {
    if (!fs.existsSync(path.join(projectRoot, "node_modules/rocketmq-client-nodejs")))
      skipLoudly(this, "rocketmq-client-nodejs is not installed");
    const program = path.join(projectRoot, "test/e2e/broker/through-kills.mjs");
    // The client writes a log into its home.
    const run = `HOME=$PWD node ${program} ${kills} $DLOG_PID_DIR conf/dledger > seen.json 2> complained.txt`;
    await type(`{ ${run} || cat complained.txt; } & echo $! > client.pid`);
    while ((await shell.type("kill -0 $(cat client.pid)")).code === 0) await pause(500);
    const { sent, lost, sends, elections } = JSON.parse(await type("tail -n 1 seen.json"));
    expect(sent).to.be.above(50);
    expect(lost).to.deep.equal([]);
    // The program also reports the durations, but they are only meaningful on an idle machine.
    for (const times of [sends, elections]) expect(times).to.have.length(kills);
  });

  it("stops", async () => {
    await type("sh bin/dledger/fast-try.sh stop");
    expect((await shell.type("sh bin/mqadmin clusterList")).code).to.equal(69);
  });
});
