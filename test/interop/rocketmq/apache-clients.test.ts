import { expect } from "chai";
import { guideShell } from "../../e2e/support/guide-shell.ts";
import { requireJava } from "../support/java.ts";
import { RocketClients } from "./rocket-clients.ts";

interface Settled {
  readonly sent: { readonly [client: string]: { readonly count: number } };
  /** For each consumer, the acknowledged messages that it never received. */
  readonly lost: { readonly [client: string]: readonly string[] };
}

describe("interop: RocketMQ's Java clients on our brokers", () => {
  let clients: RocketClients;
  /** The port of the leader. */
  const leader = async (): Promise<string | undefined> =>
    / 0 +127\.0\.0\.1:(\d+)/.exec(await type("sh bin/mqadmin clusterList"))?.[1];

  const classPath = requireJava("test/interop/rocketmq");
  const { shell, type } = guideShell();
  before(async () => {
    await type("cd distributedlog-service && sh bin/dledger/fast-try.sh start");
    while ((await leader()) === undefined);
    clients = await RocketClients.start(shell, classPath());
  });

  it("send to a new topic, and receive every message although the leader is killed", async () => {
    await clients.run("remoting", "Shared");
    await clients.run("grpc", "Shared");
    await type(`sleep 1; kill -9 $(cat $DLOG_PID_DIR/dlog-mqbroker-${await leader()}.pid); sleep 3`);
    const { sent, lost } = await clients.run<Settled>("settle");
    expect(lost).to.deep.equal({});
    expect(Object.keys(sent)).to.have.members(["remoting", "gRPC"]);
    for (const [client, { count }] of Object.entries(sent)) expect(count, client).to.be.above(20);
  });

  it("filter by tags, send in batches and transactions, delay messages, retry them and move them to the dead-letter queue", async () => {
    const { seen } = await clients.run<{ seen: string[] }>("work", "Work");
    const twice = ["batch again 0", "batch again 1", "batch dead 0", "batch dead 1"];
    expect(seen).to.deep.equal([...twice, "batch wanted 0", "half 0", "late 0", "timed 0"]);
    const dead = await type("sh bin/mqadmin consumeMessage -t %DLQ%work-readers");
    expect(dead).to.match(/BODY: batch dead\n$/);
  });

  it("receive a message group in order over gRPC, and delayed messages when due", async () => {
    await type("sh bin/mqadmin updateTopic -c RaftCluster -t GrpcWork");
    const seen = await clients.run<string[]>("work-grpc", "GrpcWork");
    const ordered = seen.filter((one) => one.startsWith("ordered"));
    expect(ordered).to.deep.equal([
      "ordered 0 1",
      "ordered 0 2",
      ...Array.from({ length: 9 }, (_, n) => `ordered ${n + 1} 1`),
    ]);
    expect(seen.filter((one) => !ordered.includes(one))).to.have.members(["timed 1", "large 1000000 1"]);
  });

  it("include Apache's mqadmin, which manages topics and shows progress", async () => {
    expect(await clients.admin("clusterList")).to.match(
      /^RaftCluster +RaftNode00 +0 +127\.0\.0\.1:309\d1 +V5_3_3/m,
    );
    expect(await clients.admin("updateTopic -c RaftCluster -t Made")).to.match(
      /^create topic to .* success\.$/m,
    );
    await type("sh bin/mqadmin sendMessage -t Made -p hello -k key1 -i 2");
    expect(await clients.admin("topicStatus -t Made")).to.match(/^RaftNode00 +2 +0 +1 +\d{4}-/m);
    expect(await clients.admin("queryMsgByKey -t Made -k key1")).to.match(/^[0-9A-F]{32} +2 +0$/m);
    expect(await clients.admin("consumerProgress -g push-readers")).to.match(/^Consume Diff Total: 0$/m);
    expect(await clients.admin("deleteTopic -c RaftCluster -t Made")).to.contain("from NameServer success");
    expect((await shell.type("sh bin/mqadmin topicStatus -t Made")).code).to.equal(69);
  });
});
