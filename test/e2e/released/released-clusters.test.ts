import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { requests } from "#core/broker/protocol/codes";
import { decodeMessages } from "#core/broker/protocol/message";
import { retry } from "#harness/processes";
import { Processes } from "#harness/servers/processes";
import { type Server, startAll } from "#harness/servers/server";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { LedgerClient, LogClient, StreamClient } from "#prod/index";
import { askBroker } from "../support/servers.ts";
import { call, connected } from "../support/zookeeper.ts";
import { filesContaining, unpack } from "./archive.ts";
import {
  type Clusters,
  clustersOf,
  firstRelease,
  ledgerId,
  recordsOf,
  stages,
  workerGroups,
} from "./clusters.ts";
import { fixtureFileOf, releases } from "./fixture.ts";

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
const records = stages.flatMap(recordsOf);
/** The directory format of each release's brokers. These hold broker formats 1 to 5. */
const brokerFormats = { "54a7d8e": 2, "5c70247": 3, "5d4b7386": 5, "49744951": 7, "0.6.0": 8 };

/** The members that run in each round, in the order of their start. Member 2 lags. Every round reads and writes. */
const orders = {
  "all members": [[0, 1, 2]],
  // Member 1 misses the write of the first round, so the member that lagged must lead the second.
  "majorities only, the lagging member first": [
    [2, 0],
    [2, 1],
  ],
};

/** The records up to the one that this round has written. */
async function upTo(last: string, source: AsyncIterable<{ readonly data: Uint8Array }>): Promise<string[]> {
  const found: string[] = [];
  for await (const { data } of source) if (found.push(text(data)) && found.at(-1) === last) break;
  return found;
}

/** @param added the record of each round so far. The check writes the last one. */
type Check = (clusters: Clusters, added: readonly string[]) => Promise<void>;

const checkLog: Check = async ({ peers }, added) => {
  await using client = new LogClient({ peers });
  await client.append(added.at(-1));
  expect(await upTo(added.at(-1), client.tail({ from: 0 }))).to.deep.equal([...records, ...added]);
};

const checkStreams: Check = async ({ metadata, proxy, zkServers, namespace }, added) => {
  const znodes = await connected(metadata[2].address);
  try {
    await call((done) => znodes.create(`/${added.at(-1)}`, Buffer.from(added.at(-1)), done));
    for (const record of [...records, ...added])
      expect(text(await call((done) => znodes.getData(`/${record}`, done)))).to.equal(record);
  } finally {
    znodes.close();
  }
  await using ledgers = new LedgerClient({ zkServers });
  expect(await upTo("", (await ledgers.open(ledgerId)).read())).to.deep.equal(records);
  await (await proxy.start()).ready();
  await using streams = new StreamClient({ namespace });
  await streams.append("orders", added.at(-1));
  expect(await upTo(added.at(-1), streams.read("orders"))).to.deep.equal([...records, ...added]);
  await proxy.stop("SIGTERM");
};

const checkBrokers: Check = async ({ brokers }, added) => {
  await using stack = new AsyncDisposableStack();
  const client = stack.adopt(new RemotingClient(), (one) => one.close());
  const ask = askBroker.bind(
    undefined,
    brokers.filter(({ isRunning }) => isRunning),
    client,
  );
  const bodiesOf = ({ body }) => decodeMessages(body).map((message) => text(message.body));
  const expectIn = (topic: string, bodies: readonly string[]) => {
    const pull = { consumerGroup: "reader", topic, queueId: 0, queueOffset: 0, maxMsgNums: 32, sysFlag: 4 };
    const read = () => ask(requests.pullMessage, { ...pull, subscription: "*" });
    return retry(topic, async () => expect(bodiesOf(await read())).to.deep.equal(bodies));
  };
  await ask(requests.sendMessage, { topic: "jobs", queueId: 0 }, added.at(-1));
  await expectIn("jobs", [...records, ...added]);
  for (const topic of ["reminders", "failures", "%DLQ%billing"]) await expectIn(topic, stages);
  const position = { consumerGroup: "billing", topic: "failures", queueId: 0 };
  expect((await ask(requests.queryConsumerOffset, position)).fields["offset"]).to.equal(`${stages.length}`);
  const pop = { consumerGroup: workerGroups[added.length - 1], topic: "jobs", invisibleTime: 60_000 };
  const unacknowledged = stages.flatMap((stage) => recordsOf(stage).slice(1));
  const popped = await ask(requests.popMessage, { ...pop, maxMsgNums: 32 });
  expect(bodiesOf(popped)).to.have.members([...unacknowledged, ...added]);
};

const services: Record<
  string,
  { groups: readonly ("log" | "metadata" | "bookies" | "brokers")[]; check: Check }
> = {
  log: { groups: ["log"], check: checkLog },
  "metadata servers, bookies and streams": { groups: ["metadata", "bookies"], check: checkStreams },
  brokers: { groups: ["brokers"], check: checkBrokers },
};

for (const release of [firstRelease, ...releases])
  describe(`e2e: stopped clusters of release ${release}`, () => {
    const packed = fs.readFileSync(fixtureFileOf(release, "clusters"));
    let processes: Processes;
    let clusters: Clusters;
    beforeEach(async () => {
      processes = Processes.temporary("released");
      unpack(packed, processes.directory);
      clusters = await clustersOf(processes);
    });
    afterEach(() => processes.dispose());
    const filesOf = ({ data }: Server, content: string): string[] =>
      filesContaining(packed, content).filter((file) => file.startsWith(`${path.basename(data)}/`));

    const tested = Object.entries(services).slice(0, release === firstRelease ? 1 : undefined);
    it("have a lagging member in each group, and brokers with a snapshot in the release's format", () => {
      for (const group of tested.flatMap(([, { groups }]) => groups)) {
        const held = clusters[group].map((one) =>
          stages.filter((stage) => filesOf(one, `${stage}-2`).length > 0),
        );
        expect(held, group).to.deep.equal([stages, stages, stages.slice(0, 1)]);
      }
      for (const broker of release === firstRelease ? [] : clusters.brokers.slice(0, 2)) {
        expect(filesOf(broker, `formatVersion=${brokerFormats[release]}\n`)).to.have.length(1);
        expect(filesOf(broker, workerGroups[0]).join()).to.contain("snapshot");
      }
    });

    for (const [service, { groups, check }] of tested)
      for (const [order, rounds] of Object.entries(orders))
        it(`return everything in their ${service}, with ${order}`, async () => {
          const added: string[] = [];
          for (const members of rounds) {
            for (const servers of groups.map((group) => clusters[group])) {
              for (const [at, server] of servers.entries())
                if (!members.includes(at)) await server.stop("SIGTERM");
              const stopped = members.map((at) => servers[at]).filter(({ isRunning }) => !isRunning);
              if (members.length === servers.length) await startAll(stopped);
              else for (const server of stopped) await server.start();
            }
            added.push(`new-${added.length}`);
            await check(clusters, added);
          }
        });
  });
