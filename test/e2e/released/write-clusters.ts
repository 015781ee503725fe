import * as fs from "node:fs";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { requests } from "#core/broker/protocol/codes";
import { commitLogOffsetOf } from "#core/broker/protocol/message";
import { Processes } from "#harness/servers/processes";
import { type Server, startAll } from "#harness/servers/server";
import { formatStreamCluster } from "#harness/servers/stream-cluster";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import type * as current from "#prod/index";
import { askBroker } from "../support/servers.ts";
import { call, connected } from "../support/zookeeper.ts";
import { pack } from "./archive.ts";
import {
  type Clusters,
  clustersOf,
  firstRelease,
  ledgerId,
  recordsOf,
  stages,
  workerGroups,
} from "./clusters.ts";
import { fixtureFileOf } from "./fixture.ts";

type Library = typeof current;

/** Writes the first stage to all members of the groups, and the second to all but their last. */
async function inStages(groups: readonly Server[][], write: (stage: string) => Promise<void>): Promise<void> {
  for (const stage of stages) {
    // The groups elect their leaders, and switch to their release's format.
    await pause(5_000);
    await write(stage);
    await pause(3_000);
    for (const group of groups) await group[2].stop("SIGKILL");
  }
}

async function writeLog({ log, peers }: Clusters, { LogClient }: Library): Promise<void> {
  await startAll(log);
  const client = new LogClient({ peers });
  await inStages([log], async (stage) => {
    for (const record of recordsOf(stage)) await client.append(record);
  });
  await client.close();
}

async function writeStreams(processes: Processes, clusters: Clusters, library: Library): Promise<void> {
  const { metadata, bookies, proxy, zkServers, namespace } = clusters;
  await startAll(metadata);
  await formatStreamCluster(processes, zkServers);
  await startAll([...bookies, proxy]);
  const ledgers = new library.LedgerClient({ zkServers });
  const ledger = await ledgers.create({ ledgerId, ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 2 });
  const streams = new library.StreamClient({ namespace });
  await streams.create("orders");
  await inStages([metadata, bookies], async (stage) => {
    const znodes = await connected(metadata[0].address);
    for (const record of recordsOf(stage)) {
      await call((done) => znodes.create(`/${record}`, Buffer.from(record), done));
      await ledger.append(record);
      await streams.append("orders", record);
    }
    znodes.close();
  });
  await ledger.close();
  await Promise.all([ledgers.close(), streams.close()]);
}

async function writeMessages(processes: Processes, { nameServer, brokers }: Clusters): Promise<void> {
  // The brokers' clocks are in the past, so that delays and invisible times have ended whenever the test runs.
  const clock = processes.writeConfig("clock", [
    `const { now } = Date; Date.now = () => now() - ${Date.now() - Date.UTC(2025, 0)};`,
  ]);
  for (const broker of brokers) broker.environment["NODE_OPTIONS"] = `--require ${clock}`;
  await startAll([nameServer, ...brokers]);
  const client = new RemotingClient();
  await inStages([brokers], async (stage) => {
    const ask = askBroker.bind(
      undefined,
      brokers.filter(({ isRunning }) => isRunning),
      client,
    );
    const send = (topic: string, body: string, properties = "") =>
      ask(requests.sendMessage, { topic, defaultTopic: "TBW102", queueId: 0, properties }, body);
    for (const record of recordsOf(stage)) await send("jobs", record);
    for (const consumerGroup of workerGroups) {
      const jobs = { consumerGroup, topic: "jobs" };
      const { fields } = await ask(requests.popMessage, {
        ...jobs,
        maxMsgNums: 32,
        invisibleTime: 3_600_000,
      });
      await ask(requests.ackMessage, { ...jobs, extraInfo: fields["receipts"].split(" ")[0] });
    }
    await send("reminders", stage, "DELAY\u000117");
    const offset = commitLogOffsetOf((await send("failures", stage)).fields["msgId"]);
    await ask(requests.sendMessageBack, { group: "billing", offset, delayLevel: -1 });
    const position = { consumerGroup: "billing", topic: "failures", queueId: 0 };
    await ask(requests.updateConsumerOffset, { ...position, commitOffset: stages.indexOf(stage) + 1 });
    // This much puts the first stage into a snapshot. Zeros take no space in the fixture.
    for (let count = 0; stage === stages[0] && count < 24; count++)
      await send("bulk", "\0".repeat(3_000_000));
  });
  await client.close();
}

/** Runs each cluster with a released checkout, stops it, and archives its directories. */
export async function writeClusters(checkout: string, release: string, library: Library): Promise<void> {
  const processes = Processes.temporary("released");
  processes.build = checkout;
  try {
    const clusters = await clustersOf(processes);
    const { log, proxy, bookies, metadata, brokers } = clusters;
    const writers = [writeLog(clusters, library)];
    if (release !== firstRelease)
      writers.push(writeStreams(processes, clusters, library), writeMessages(processes, clusters));
    await Promise.all(writers);
    const servers = [proxy, ...bookies, ...metadata, ...brokers, ...log];
    for (const server of servers) await server.stop("SIGTERM");
    const names = (release === firstRelease ? log : servers).map(({ data }) => path.basename(data));
    fs.writeFileSync(fixtureFileOf(release, "clusters"), pack(processes.directory, names));
  } finally {
    await processes.dispose();
  }
}
