import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { requests } from "#core/broker/protocol/codes";
import { decodeMessages } from "#core/broker/protocol/message";
import { Processes } from "#harness/servers/processes";
import { startAll } from "#harness/servers/server";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { LedgerClient, StreamClient } from "#prod/index";
import { testCluster } from "../e2e/support/cluster.ts";
import { type SingleServers, singleServers } from "../e2e/support/servers.ts";
import { call, connected } from "../e2e/support/zookeeper.ts";

const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();

/** One short run of each service, on free ports and in a temporary directory. test/e2e has the long ones. */
describe("real processes", function () {
  this.timeout(60_000);
  let root = "";
  let servers: SingleServers;
  const cleanups: (() => unknown)[] = [];

  before(async () => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-smoke-"));
    servers = await singleServers(new Processes(root));
    await servers.metadata.start();
    await servers.format();
    await servers.bookie.start();
  });
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });
  after(async () => {
    await servers.processes.stop();
    fs.rmSync(root, { recursive: true, force: true });
  });

  it("a log of three nodes keeps an entry and accepts the next after its leader is killed", async () => {
    const cluster = await testCluster(3);
    cleanups.push(() => cluster.dispose());
    await cluster.startAll();
    const client = cluster.client();
    cleanups.push(() => client.close());
    const first = await client.append("first");
    await (await cluster.leader(client)).kill();
    const second = await client.append("second");
    expect(second.term).to.be.above(first.term);
    expect(text((await client.get(first.index))?.data)).to.equal("first");
  });

  it("a bookie keeps a ledger across a restart", async () => {
    const client = new LedgerClient({ zkServers: servers.zkServers });
    cleanups.push(() => client.close());
    const ledger = await client.create({ ensembleSize: 1 });
    await ledger.append("entry");
    await ledger.close();
    await servers.bookie.stop("SIGTERM");
    await servers.bookie.start();
    expect(text((await (await client.open(ledger.ledgerId)).get(0)).data)).to.equal("entry");
  });

  it("a stream continues after its write proxy restarts", async () => {
    const client = new StreamClient({ namespace: servers.namespace });
    cleanups.push(() => client.close());
    await client.create("orders");
    for (const record of ["first", "second"]) {
      await servers.proxy.start();
      await client.append("orders", record);
      await servers.proxy.stop("SIGTERM");
    }
    const records: string[] = [];
    for await (const { data } of client.read("orders")) if (records.push(text(data)) === 2) break;
    expect(records).to.deep.equal(["first", "second"]);
  });

  it("a broker keeps a message after it is killed", async () => {
    const client = new RemotingClient();
    cleanups.push(() => client.close());
    const queue = { topic: "orders", queueId: 0 };
    await startAll([servers.nameServer, servers.broker]);
    const sizes = { readQueueNums: 1, writeQueueNums: 1, perm: 6 };
    await servers.askBroker(client, requests.createTopic, { topic: queue.topic, ...sizes });
    await servers.askBroker(client, requests.sendMessage, queue, "message");
    await Promise.all([servers.broker.kill(), servers.nameServer.kill()]);
    await startAll([servers.nameServer, servers.broker]);
    const pull = { consumerGroup: "reader", queueOffset: 0, maxMsgNums: 32, sysFlag: 4, subscription: "*" };
    const { body } = await servers.askBroker(client, requests.pullMessage, { ...queue, ...pull });
    expect(decodeMessages(body).map((message) => text(message.body))).to.deep.equal(["message"]);
  });

  it("a metadata server keeps a znode after it is killed", async () => {
    const writer = await connected(servers.zkServers);
    await call((done) => writer.create("/znode", Buffer.from("data"), done));
    writer.close();
    await servers.metadata.stop("SIGKILL");
    await servers.metadata.start();
    const reader = await connected(servers.zkServers);
    cleanups.push(() => reader.close());
    expect(text(await call<Buffer>((done) => reader.getData("/znode", done)))).to.equal("data");
  });
});
