import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect } from "chai";
import type { Stat } from "node-zookeeper-client";
import zookeeper from "node-zookeeper-client";
import { requests } from "#core/broker/protocol/codes";
import { decodeMessages, propertyOf } from "#core/broker/protocol/message";
import { Processes } from "#harness/servers/processes";
import { startAll } from "#harness/servers/server";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { EventClient, LedgerClient, LogClient, StreamClient } from "#prod/index";
import { EventStore, loadConfig, makeLogger, Program, QuorumServer } from "#prod/server-exports";
import { projectRoot } from "../../support/sources.ts";
import { type SingleServers, singleServers } from "../support/servers.ts";
import { call, connected } from "../support/zookeeper.ts";
import { filesContaining, unpack } from "./archive.ts";
import * as contents from "./contents.ts";
import {
  accessSettings,
  adminKeys,
  backUp,
  fixtureFileOf,
  groupsOf,
  hasAllServices,
  hasBackups,
  hasEvents,
  isExtended,
  nodeFlags,
  ports,
  readerKeys,
  releases,
} from "./fixture.ts";

const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();
const codeOf = (failing: Promise<unknown>): Promise<unknown> =>
  failing.then(
    () => "no error",
    (error) => error.code,
  );

for (const release of releases)
  for (const part of hasBackups(release) ? (["directories", "backups"] as const) : (["directories"] as const))
    describe(`e2e: ${part} written by release ${release}`, () => {
      testRelease(release, part);
    });

/** Verifies and restores every backup, and starts the metadata server and the bookie, which were empty. */
async function restoreAll(servers: SingleServers, release: string): Promise<void> {
  const { processes, metadata, bookie, format, zkServers } = servers;
  const restore = async (name: string, ...target: string[]) => {
    const backup = processes.path("backups", name);
    expect(await processes.run("quorumlog", "backup", "--verify", backup)).to.contain("is intact");
    await processes.run("quorumlog", "restore", "--from", backup, ...target, "--timeout", "60s");
  };
  for (const name of groupsOf(release)) await restore(name, "--data", processes.path(name));
  await metadata.start();
  await format();
  await bookie.start();
  await restore("streams", "--metadata", zkServers);
}

/** Restored backups must pass the same tests as the directories that they were taken from. */
function testRelease(release: string, part: "directories" | "backups"): void {
  const packed = fs.readFileSync(fixtureFileOf(release, part));
  let root = "";
  let servers: SingleServers;
  const closing: (() => unknown)[] = [];

  before(async () => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-released-"));
    unpack(packed, root);
    const processes = new Processes(root, projectRoot);
    servers = await singleServers(processes, ports, accessSettings(processes, release));
    if (part === "backups") await restoreAll(servers, release);
    else await servers.metadata.start().then(() => servers.bookie.start());
    await startAll([servers.proxy, servers.nameServer, servers.broker]);
  });
  afterEach(async () => {
    for (const close of closing.splice(0)) await close();
  });
  after(async () => {
    await servers.processes.stop();
    fs.rmSync(root, { recursive: true, force: true });
  });

  if (part === "directories")
    it("hold entries that are only in the journal, and entries in entry logs", () => {
      const directoriesOf = (entry: string) =>
        filesContaining(packed, entry).map((file) => file.split("/")[1]);
      for (const { flushed, journaled } of contents.ledgers) {
        for (const entry of flushed.slice(-1)) expect(directoriesOf(entry)).to.include("ledgers");
        for (const entry of journaled.slice(-1)) expect(directoriesOf(entry)).to.deep.equal(["journal"]);
      }
    });

  it("have every znode, with its version, sequence counter and ACL", async () => {
    const { plain, versioned, sequential, deleted, secret } = contents.znodes;
    const client = await connected(servers.zkServers);
    closing.push(() => client.close());
    const get = async (znode: string) => text(await call<Buffer>((done) => client.getData(znode, done)));
    const stat = (znode: string) => call<Stat | null>((done) => client.exists(znode, done));
    for (const [znode, data] of Object.entries(plain)) expect(await get(znode)).to.equal(data);
    expect(await get(versioned.path)).to.equal(versioned.values.at(-1));
    expect((await stat(versioned.path))?.version).to.equal(versioned.values.length);
    expect(await stat(deleted)).to.equal(null);
    const item = (at: number) => `${sequential.parent}/n${String(at).padStart(10, "0")}`;
    for (const [at, value] of sequential.values.entries()) expect(await get(item(at))).to.equal(value);
    const mode = zookeeper.CreateMode.PERSISTENT_SEQUENTIAL;
    const next = await call((done) => client.create(`${sequential.parent}/n`, mode, done));
    expect(next).to.equal(item(sequential.values.length));
    expect(await codeOf(get(secret.path))).to.equal(zookeeper.Exception.NO_AUTH);
    client.addAuthInfo("digest", Buffer.from(secret.user));
    expect(await get(secret.path)).to.equal(secret.data);
  });

  it("have every entry of closed and open ledgers, and accept a new ledger", async () => {
    const client = new LedgerClient({ zkServers: servers.zkServers });
    closing.push(() => client.close());
    const password = contents.ledgerPassword;
    for (const { id, flushed, journaled } of contents.ledgers) {
      const entries: string[] = [];
      for await (const { data } of (await client.open(id, { password })).read()) entries.push(text(data));
      expect(entries, `ledger ${id}`).to.deep.equal([...flushed, ...journaled]);
    }
    expect(await client.delete(contents.deletedLedger)).to.equal(false);
    const ledger = await client.create({ ensembleSize: 1 });
    await ledger.append("new");
    await ledger.close();
    expect(text((await (await client.open(ledger.ledgerId)).get(0)).data)).to.equal("new");
  });

  it("have every record of each stream, and new records follow them", async () => {
    const client = new StreamClient({ namespace: servers.namespace });
    closing.push(() => client.close());
    expect(await client.list()).to.have.members(Object.keys(contents.streams));
    for (const [name, segments] of Object.entries(contents.streams)) {
      const expected = [...segments.flat(), "new"];
      await client.append(name, "new", { txid: BigInt(expected.length) });
      const records: string[] = [];
      for await (const { txid, data } of client.read(name)) {
        records.push(`${txid} ${text(data)}`);
        if (text(data) === "new") break;
      }
      expect(records, name).to.deep.equal(expected.map((record, at) => `${at + 1} ${record}`));
    }
  });

  it("have every message, and the position of each consumer group", async () => {
    const { topic, queues, positions } = contents;
    const client = new RemotingClient(undefined, adminKeys);
    closing.push(() => client.close());
    for (const [queueId, bodies] of queues.entries()) {
      const pull = { consumerGroup: "reader", topic, queueId, queueOffset: 0, maxMsgNums: 32, sysFlag: 4 };
      const { body } = await servers.askBroker(client, requests.pullMessage, { ...pull, subscription: "*" });
      expect(
        decodeMessages(body).map((one) => [
          one.queueOffset,
          text(one.body),
          propertyOf(one.properties, "KEYS"),
        ]),
      ).to.deep.equal(bodies.map((one, at) => [at, one, one]));
      for (const [consumerGroup, offsets] of Object.entries(positions)) {
        const answer = await servers.askBroker(client, requests.queryConsumerOffset, {
          consumerGroup,
          topic,
          queueId,
        });
        expect(Number(answer.fields["offset"]), consumerGroup).to.equal(offsets[queueId]);
      }
      const sent = await servers.askBroker(client, requests.sendMessage, { topic, queueId }, "new");
      const offset = Number(sent.fields["queueOffset"]);
      if (part === "backups") expect(offset, "after the offsets of lost messages").to.be.above(2 ** 32);
      else expect(offset).to.equal(bodies.length);
    }
  });

  it("have a program's state, from its snapshot and the commands after it", async () => {
    const { before, after, counters } = contents.commands;
    const program = contents.countersOf(Program);
    const config = loadConfig({ environment: {}, flags: nodeFlags(root, "program") });
    const server = new QuorumServer(config, makeLogger("silent", 2), { application: () => program });
    closing.push(() => server.stop());
    await server.start();
    const sums = Array.from({ length: counters }, () => 0);
    for (let add = 0; add < before + after; add++) sums[add % counters] += add;
    expect(await server.query(({ counts }) => sums.map((_, at) => counts.get(`c${at}`)))).to.deep.equal(sums);
    expect(program.executed, "commands replayed after the snapshot").to.equal(after);
    expect(await server.propose({ name: "c0", add: 1 })).to.equal(sums[0] + 1);
  });

  if (!isExtended(release)) return;
  const { stages } = contents;
  const inState = (state: string): string[] => stages.map((stage) => `${stage}-${state}`);

  function connect(keys = adminKeys): RemotingClient {
    const client = new RemotingClient(undefined, keys);
    closing.push(() => client.close());
    return client;
  }

  /** The bodies in a topic's first queue, once it has a message for each stage. */
  async function bodiesIn(topic: string, client = connect()): Promise<string[]> {
    const queue = { topic, queueId: 0 };
    while (
      Number((await servers.askBroker(client, requests.getMaxOffset, queue)).fields["offset"]) < stages.length
    )
      await pause(100);
    const pull = { ...queue, consumerGroup: "reader", queueOffset: 0, sysFlag: 4, subscription: "*" };
    return decodeMessages((await servers.askBroker(client, requests.pullMessage, pull)).body).map(
      ({ body }) => text(body),
    );
  }

  if (part === "directories")
    it("hold transactions in the broker's snapshot, and others only in its log", () => {
      const isInSnapshot = (id: string) =>
        filesContaining(packed, id).some((file) => file.includes("snapshot"));
      expect(inState("undecided").map(isInSnapshot)).to.deep.equal([true, false]);
    });

  it("have a znode's SASL ACL", async () => {
    const { sasl } = contents.znodes;
    const client = await connected(servers.zkServers);
    closing.push(() => client.close());
    const [{ id }] = await call((done) => client.getACL(sasl.path, done));
    expect(id).to.include({ scheme: "sasl", id: sasl.user });
    expect(await codeOf(call((done) => client.getData(sasl.path, done)))).to.equal(
      zookeeper.Exception.NO_AUTH,
    );
  });

  it("release their delayed messages and retries, in order", async () => {
    for (const topic of ["reminders", "%RETRY%billing"])
      expect(await bodiesIn(topic), topic).to.deep.equal(stages);
  });

  it("have the decision of each transaction, and let producers commit the undecided ones", async () => {
    const client = connect();
    expect(await bodiesIn("payments")).to.deep.equal(inState("committed"));
    for (const saved of await bodiesIn("outbox")) {
      const commit = servers.askBroker(client, requests.endTransaction, {
        ...JSON.parse(saved),
        commitOrRollback: 8,
      });
      if (/committed|undecided/.test(saved)) await commit;
      else expect(await commit.catch(String)).to.match(/604 the transaction has already been/);
    }
    expect(await bodiesIn("payments")).to.deep.equal([...inState("committed"), ...inState("undecided")]);
  });

  it("show discarded transactions only to accounts that may read their topic", async () => {
    const topic = "TRANS_CHECK_MAX_TIME_TOPIC";
    expect(await bodiesIn(topic)).to.deep.equal(inState("discarded"));
    expect(await bodiesIn(topic, connect(readerKeys)).catch(String)).to.match(/SUB on the topic payments/);
  });

  if (!hasBackups(release)) return;

  it("have every entry of a plain log, and new entries follow them", async () => {
    const flags = nodeFlags(root, "log");
    const server = new QuorumServer(loadConfig({ environment: {}, flags }), makeLogger("silent", 2));
    const client = new LogClient({ peers: flags["dLegerPeers"] });
    closing.push(
      () => client.close(),
      () => server.stop(),
    );
    await server.start();
    await client.append("new");
    const entries: string[] = [];
    for await (const { data } of client.tail({ from: 0 }))
      if (entries.push(text(data)) > contents.logEntries.length) break;
    expect(entries).to.deep.equal([...contents.logEntries, "new"]);
  });

  if (hasEvents(release))
    it("have every commit of an event log, with its id and its stream's version", async () => {
      const flags = nodeFlags(root, "events");
      const server = new QuorumServer(loadConfig({ environment: {}, flags }), makeLogger("silent", 2), {
        application: () => new EventStore(),
      });
      const client = new EventClient({ peers: flags["dLegerPeers"] });
      closing.push(
        () => client.close(),
        () => server.stop(),
      );
      await server.start();
      const collect = async (commits) => {
        const found = [];
        for await (const { stream, version, events } of commits) found.push({ stream, version, events });
        return found;
      };
      const written = contents.commits.map(({ stream, version, events }) => ({ stream, version, events }));
      const [{ id, stream, version, events }] = contents.commits;
      const ofStream = written.filter((commit) => commit.stream === stream);
      const lastVersion = ofStream.at(-1).version;
      expect(await client.append(stream, events, { id, expectedVersion: 0 })).to.include({ version });
      const reused = await client
        .append(stream, ["other"], { id, expectedVersion: 0 })
        .catch((error) => error);
      expect(reused).to.include({ code: "id-reused" });
      expect(await collect(client.tail({ follow: false }))).to.deep.equal(written);
      expect(await collect(client.read(stream))).to.deep.equal(ofStream);
      expect(await client.append(stream, ["new"], { expectedVersion: lastVersion })).to.include({
        version: lastVersion + 1,
      });
    });

  if (part === "directories")
    it("can be backed up incrementally, to the backups that the release took", async () => {
      unpack(fs.readFileSync(fixtureFileOf(release, "backups")), root);
      // The tests above have stopped some of the nodes.
      for (const name of groupsOf(release))
        expect(await backUp(servers, name, "--allow-stale"), name).to.include({ generation: 2 });
      const streams = await backUp(servers, "streams");
      expect(streams).to.include({ generation: 3 });
      expect(streams.copiedBytes).to.be.below(streams.bytes);
      // The release's backup remains as a generation.
      const ofStreams = hasAllServices(release) ? [1, 2, 3] : [2, 3];
      for (const name of [...groupsOf(release), "streams"]) {
        const verified = await servers.processes.run(
          "quorumlog",
          "backup",
          "--verify",
          servers.processes.path("backups", name),
          "--allow-stale",
          "--json",
        );
        expect(JSON.parse(verified).generations, name).to.deep.equal(name === "streams" ? ofStreams : [1, 2]);
      }
    });
}
