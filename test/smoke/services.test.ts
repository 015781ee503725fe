import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { requests } from "#core/broker/protocol/codes";
import { decodeMessages } from "#core/broker/protocol/message";
import { RemotingClient } from "#prod/broker/remoting-client";
import { LedgerClient, StreamClient } from "#prod/index";
import { Cluster } from "../e2e/support/cluster.ts";
import { type Ports, portNames, Servers } from "../e2e/support/servers.ts";
import { call, connected } from "../e2e/support/zookeeper.ts";
import { freePorts } from "../support/free-ports.ts";
import { projectRoot } from "../support/sources.ts";

const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();

/** One short run of each service, on free ports and in a temporary directory. test/e2e has the long ones. */
describe("real processes", function () {
  this.timeout(60_000);
  let root = "";
  let servers: Servers;
  const cleanups: (() => unknown)[] = [];

  before(async () => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-smoke-"));
    const free = await freePorts(portNames.length);
    const ports = Object.fromEntries(portNames.map((name, at) => [name, free[at]])) as Ports;
    servers = new Servers(projectRoot, root, ports);
    await servers.metadata();
    servers.format();
    await servers.bookie();
  });
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });
  after(async () => {
    await servers.killAll();
    fs.rmSync(root, { recursive: true, force: true });
  });

  it("a log of three nodes keeps an entry and accepts the next after its leader is killed", async () => {
    const cluster = await Cluster.create(3);
    cleanups.push(() => cluster.dispose());
    await cluster.startAll();
    const client = cluster.client();
    cleanups.push(() => client.close());
    const first = await client.append("first");
    await cluster.kill(await cluster.leader(client), "SIGKILL");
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
    await servers.stop("bookie", "SIGTERM");
    await servers.bookie();
    expect(text((await (await client.open(ledger.ledgerId)).get(0)).data)).to.equal("entry");
  });

  it("a stream continues after its write proxy restarts", async () => {
    const client = new StreamClient({ namespace: servers.namespace });
    cleanups.push(() => client.close());
    await client.create("orders");
    for (const record of ["first", "second"]) {
      await servers.proxy();
      await client.append("orders", record);
      await servers.stop("proxy", "SIGTERM");
    }
    const records: string[] = [];
    for await (const { data } of client.read("orders")) if (records.push(text(data)) === 2) break;
    expect(records).to.deep.equal(["first", "second"]);
  });

  it("a broker keeps a message after it is killed", async () => {
    const client = new RemotingClient();
    cleanups.push(() => client.close());
    const queue = { topic: "orders", queueId: 0 };
    await servers.broker();
    const sizes = { readQueueNums: 1, writeQueueNums: 1, perm: 6 };
    await servers.askBroker(client, requests.createTopic, { topic: queue.topic, ...sizes });
    await servers.askBroker(client, requests.sendMessage, queue, "message");
    for (const name of ["broker", "name server"]) await servers.stop(name, "SIGKILL");
    await servers.broker();
    const pull = { consumerGroup: "reader", queueOffset: 0, maxMsgNums: 32, sysFlag: 4, subscription: "*" };
    const { body } = await servers.askBroker(client, requests.pullMessage, { ...queue, ...pull });
    expect(decodeMessages(body).map((message) => text(message.body))).to.deep.equal(["message"]);
  });

  it("a metadata server keeps a znode after it is killed", async () => {
    const writer = await connected(servers.zkServers);
    await call((done) => writer.create("/znode", Buffer.from("data"), done));
    writer.close();
    await servers.stop("metadata", "SIGKILL");
    await servers.metadata();
    const reader = await connected(servers.zkServers);
    cleanups.push(() => reader.close());
    expect(text(await call<Buffer>((done) => reader.getData("/znode", done)))).to.equal("data");
  });
});
