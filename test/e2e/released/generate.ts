/**
 * Writes the fixtures of the tests in this folder with the servers and libraries of a released, built checkout:
 *
 *     node --conditions=quorumlog-source test/e2e/released/generate.ts CHECKOUT RELEASE [clusters|all-services]
 *
 * With the third argument, it writes only that part.
 */

import assert from "node:assert";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import zookeeper from "node-zookeeper-client";
import { requests } from "#core/broker/protocol/codes";
import { commitLogOffsetOf, joinProperties } from "#core/broker/protocol/message";
import { Processes } from "#harness/servers/processes";
import { startAll } from "#harness/servers/server";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { singleServers } from "../support/servers.ts";
import { call, connected } from "../support/zookeeper.ts";
import { pack } from "./archive.ts";
import * as contents from "./contents.ts";
import {
  accessSettings,
  adminKeys,
  type BackupName,
  backUp,
  fixtureFileOf,
  groupsOf,
  hasAllServices,
  hasBackups,
  hasEvents,
  isExtended,
  nodeFlags,
  ports,
} from "./fixture.ts";
import { writeAllServices } from "./write-all-services.ts";
import { writeClusters } from "./write-clusters.ts";

const [release, only] = process.argv.slice(3);
if (release === undefined) throw new Error("Usage: generate.ts CHECKOUT RELEASE [clusters|all-services]");
const checkout = path.resolve(process.argv[2]);
const released = (file: string) => import(pathToFileURL(path.join(checkout, "dist/prod", file)).href);
const library = await released("index.js");
fs.mkdirSync(path.dirname(fixtureFileOf(release, "clusters")), { recursive: true });
if (only !== "all-services") await writeClusters(checkout, release, library);
if (only !== "clusters" && hasAllServices(release))
  await writeAllServices(checkout, release, library, (await released("bullmq.js")).openJobs);
if (only !== undefined) process.exit();

const { EventClient, LedgerClient, LogClient, StreamClient } = library;
const { EventStore, loadConfig, makeLogger, Program, QuorumServer } = await released("server-exports.js");
const root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-released-"));
const processes = new Processes(root, checkout);
const servers = await singleServers(processes, ports, accessSettings(processes, release));

async function writeBackup(name: BackupName): Promise<void> {
  if (hasBackups(release)) await backUp(servers, name);
}

async function writeZnodes(): Promise<void> {
  const { plain, versioned, sequential, deleted, secret } = contents.znodes;
  const client = await connected(servers.zkServers);
  const create = (znode: string, data: string, mode = zookeeper.CreateMode.PERSISTENT) =>
    call((done) => client.create(znode, Buffer.from(data), mode, done));
  for (const [znode, data] of Object.entries(plain)) await create(znode, data);
  for (const znode of [versioned.path, sequential.parent, deleted]) await create(znode, "");
  for (const value of versioned.values)
    await call((done) => client.setData(versioned.path, Buffer.from(value), done));
  for (const value of sequential.values)
    await create(`${sequential.parent}/n`, value, zookeeper.CreateMode.PERSISTENT_SEQUENTIAL);
  await call((done) => client.remove(deleted, (error) => done(error, undefined)));
  client.addAuthInfo("digest", Buffer.from(secret.user));
  await call((done) =>
    client.create(secret.path, Buffer.from(secret.data), zookeeper.ACL.CREATOR_ALL_ACL, done),
  );
  if (isExtended(release)) {
    const { ACL, Id, Permission } = zookeeper;
    const { sasl } = contents.znodes;
    const acl = [
      new ACL(Permission.ALL, new Id("sasl", sasl.user)),
      new ACL(Permission.ADMIN, Id.ANYONE_ID_UNSAFE),
    ];
    await call((done) => client.create(sasl.path, Buffer.from(secret.data), acl, done));
  }
  client.close();
}

async function writeSegment(segment: number): Promise<void> {
  await servers.proxy.start();
  const client = new StreamClient({ namespace: servers.namespace });
  for (const [name, segments] of Object.entries(contents.streams)) {
    await client.create(name);
    let txid = BigInt(segments.slice(0, segment).flat().length);
    for (const record of segments[segment] ?? []) await client.append(name, record, { txid: ++txid });
  }
  await client.close();
}

async function writeLedgersAndStreams(): Promise<void> {
  await servers.format();
  fs.appendFileSync(servers.bookie.config, "gcWaitTime=1000\n");
  await servers.bookie.start();
  const client = new LedgerClient({ zkServers: servers.zkServers });
  const create = (ledgerId: number, digestType: string) =>
    client.create({ ledgerId, digestType, ensembleSize: 1, password: contents.ledgerPassword });
  const writers = [];
  for (const ledger of contents.ledgers) {
    const writer = await create(ledger.id, ledger.digestType);
    for (const entry of ledger.flushed) await writer.append(entry);
    writers.push({ ledger, writer });
  }
  await (await create(contents.deletedLedger, "CRC32C")).append("deleted");
  await writeSegment(0);
  await servers.proxy.stop("SIGTERM");
  // Collecting a deleted ledger makes the bookie flush all of this to an entry log.
  await client.delete(contents.deletedLedger);
  // The second backup is then an incremental one.
  await writeBackup("streams");
  await pause(5_000);
  await servers.bookie.stop("SIGTERM");
  fs.appendFileSync(servers.bookie.config, "gcWaitTime=3600000\n");
  await servers.bookie.start();
  await pause(3_000);
  for (const { ledger, writer } of writers) {
    for (const entry of ledger.journaled) await writer.append(entry);
    if (ledger.closed) await writer.close();
  }
  await writeSegment(1);
  await writeBackup("streams");
  await servers.proxy.stop("SIGKILL");
  await servers.bookie.stop("SIGKILL");
  await client.close();
  // Their sessions expire here, so that the test need not wait for that.
  await pause(15_000);
}

async function writeWaiting(client: RemotingClient, stage: string): Promise<void> {
  const send = async (topic: string, body: string, more: Record<string, string> = {}) => {
    const properties = joinProperties(Object.entries({ UNIQ_KEY: body, ...more }));
    const { fields } = await servers.askBroker(
      client,
      requests.sendMessage,
      { topic, defaultTopic: "TBW102", queueId: 0, properties },
      body,
    );
    return commitLogOffsetOf(fields["msgId"]);
  };
  await send("reminders", stage, { TIMER_DELAY_SEC: "3600" });
  const offset = await send("failures", stage);
  await servers.askBroker(client, requests.sendMessageBack, { group: "billing", offset, delayLevel: 17 });
  for (const state of contents.transactionStates) {
    const msgId = `${stage}-${state}`;
    const commitLogOffset = await send("payments", msgId, {
      TRAN_MSG: "true",
      PGROUP: "payers",
      CHECK_IMMUNITY_TIME_IN_SECONDS: state === "discarded" ? "0" : "3600",
    });
    const commitOrRollback = { committed: 8, "rolled-back": 12 }[state] ?? 0;
    const transaction = { producerGroup: "payers", msgId, commitLogOffset };
    await servers.askBroker(client, requests.endTransaction, { ...transaction, commitOrRollback });
    // What the producer remembers.
    await send("outbox", JSON.stringify(transaction));
  }
  // The broker discards the transaction that it may check at once.
  await pause(4_000);
}

async function writeMessages(): Promise<void> {
  const { topic, queues, positions } = contents;
  // The broker's clock is in the past, so that its delayed messages are due whenever the test runs.
  const clock = processes.writeConfig("clock", [
    `const { now } = Date; Date.now = () => now() - ${Date.now() - Date.UTC(2025, 0)};`,
  ]);
  const checks = isExtended(release) ? ["transactionCheckMax=0"] : [];
  fs.appendFileSync(servers.broker.config, checks.join("\n"));
  servers.broker.environment["NODE_OPTIONS"] = `--require ${clock}`;
  await startAll([servers.nameServer, servers.broker]);
  const client = new RemotingClient(undefined, adminKeys);
  const sizes = { readQueueNums: queues.length, writeQueueNums: queues.length };
  await servers.askBroker(client, requests.createTopic, { topic, ...sizes, perm: 6 });
  for (const [queueId, bodies] of queues.entries())
    for (const body of bodies)
      await servers.askBroker(
        client,
        requests.sendMessage,
        { topic, queueId, properties: `KEYS\u0001${body}` },
        body,
      );
  for (const [consumerGroup, offsets] of Object.entries(positions))
    for (const [queueId, commitOffset] of offsets.entries())
      await servers.askBroker(client, requests.updateConsumerOffset, {
        consumerGroup,
        topic,
        queueId,
        commitOffset,
      });
  if (isExtended(release)) {
    await writeWaiting(client, contents.stages[0]);
    // This much causes a snapshot. Zeros take no space in the fixture.
    for (let count = 0; count < 24; count++)
      await servers.askBroker(
        client,
        requests.sendMessage,
        { topic: "bulk", defaultTopic: "TBW102" },
        "\0".repeat(3_000_000),
      );
    await pause(5_000);
    await writeWaiting(client, contents.stages[1]);
  }
  await client.close();
  await writeBackup("broker");
  await servers.broker.stop(isExtended(release) ? "SIGKILL" : "SIGTERM");
}

async function writeProgram(): Promise<void> {
  const { before, after, counters } = contents.commands;
  const flags = nodeFlags(root, "program");
  const server = new QuorumServer(loadConfig({ environment: {}, flags }), makeLogger("warn", 2), {
    application: () => contents.countersOf(Program),
  });
  await server.start();
  const propose = (add: number) =>
    server.propose({ name: `c${add % counters}`, add, pad: "x".repeat(2_000) });
  for (let add = 0; add < before; add++) await propose(add);
  const client = new LogClient({ peers: flags["dLegerPeers"] });
  await client.trim(before * 10);
  await client.close();
  for (let add = before; add < before + after; add++) await propose(add);
  await writeBackup("program");
  await server.stop();
}

async function writeLog(): Promise<void> {
  const flags = nodeFlags(root, "log");
  const server = new QuorumServer(loadConfig({ environment: {}, flags }), makeLogger("warn", 2));
  await server.start();
  const client = new LogClient({ peers: flags["dLegerPeers"] });
  for (const entry of contents.logEntries) await client.append(entry);
  await writeBackup("log");
  await client.close();
  await server.stop();
}

async function writeEvents(): Promise<void> {
  const flags = nodeFlags(root, "events");
  const server = new QuorumServer(loadConfig({ environment: {}, flags }), makeLogger("warn", 2), {
    application: () => new EventStore(),
  });
  await server.start();
  const client = new EventClient({ peers: flags["dLegerPeers"] });
  for (const { id, stream, version, events } of contents.commits)
    await client.append(stream, events, { id, expectedVersion: version - events.length });
  // A conflict is an entry of the log, which must remain without effect.
  await assert.rejects(client.append("account-0", ["refused"], { expectedVersion: 0 }), { code: "conflict" });
  await writeBackup("events");
  await client.close();
  await server.stop();
}

try {
  await servers.metadata.start();
  await writeZnodes();
  // It has no ledgers yet, so the backup of the streams can be restored into it.
  await writeBackup("metadata");
  await writeLedgersAndStreams();
  await servers.metadata.stop("SIGTERM");
  await writeMessages();
  await writeProgram();
  if (hasEvents(release)) await writeEvents();
  if (hasBackups(release)) {
    await writeLog();
    fs.writeFileSync(fixtureFileOf(release, "backups"), pack(root, ["backups"]));
  }
  fs.writeFileSync(fixtureFileOf(release, "directories"), pack(root, [...groupsOf(release), "bookie"]));
} finally {
  await servers.processes.stop();
  fs.rmSync(root, { recursive: true, force: true });
}
