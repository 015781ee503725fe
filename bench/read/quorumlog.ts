import { getU32 } from "#core/base/bytes";
import { requests } from "#core/broker/protocol/codes";
import { messageBodyOf } from "#core/broker/protocol/message";
import { retry } from "#harness/processes";
import { ownVersion } from "#harness/project";
import { startBrokerGroup } from "#harness/servers/broker-group";
import { startLogGroup } from "#harness/servers/log-group";
import type { Processes } from "#harness/servers/processes";
import { leaderFirst } from "#harness/servers/server";
import { startDlogLocal } from "#harness/servers/stream-cluster";
import { LogClient } from "#prod/clients/log/log-client";
import { StreamClient } from "#prod/clients/streams/stream-client";
import { LightClient, prepare, prepareSend, queueCount } from "../broker/light-client.ts";
import type { Store } from "./backlog.ts";

const name = "backlog";
/** The limit of a pull, besides the default of 256 KiB. Each queue has one pull in flight. */
const pullMessages = 256;

export async function openLog(processes: Processes, copy: boolean): Promise<Store> {
  const group = await startLogGroup(processes, { flags: ["--log-level", "error"] });
  const leader = await group.leader();
  const client = new LogClient({ peers: group.peers, name: "bench" });
  processes.onStop(() => client.close());
  return {
    version: ownVersion,
    pids: leaderFirst(group.nodes, leader),
    partitions: 1,
    append: (record) => client.append(record),
    readAll: async (receive) => {
      for await (const { data } of client.tail({ follow: false, copy })) receive(data, 0);
    },
  };
}

export async function openStream(processes: Processes, copy: boolean): Promise<Store> {
  const local = await startDlogLocal(processes);
  const client = new StreamClient({ namespace: local.namespace });
  processes.onStop(() => client.close());
  await client.create(name);
  return {
    version: ownVersion,
    pids: [...local.pids("metadata"), ...local.pids("bookie"), ...local.pids("write proxy")],
    partitions: 1,
    append: (record) => client.append(name, record),
    readAll: async (receive) => {
      for await (const { data } of client.tail(name, { follow: false, copy })) receive(data, 0);
    },
  };
}

export async function openTopic(processes: Processes): Promise<Store> {
  const group = await startBrokerGroup(processes);
  await group.createTopic(name);
  const leader = await group.leader();
  const client = await LightClient.connect(leader.address);
  processes.onStop(() => client.close());
  return {
    version: ownVersion,
    pids: leaderFirst(group.brokers, leader),
    partitions: queueCount,
    append: (record, queue) => client.call(prepareSend(name, queue, record)),
    readAll: async (receive) => {
      // Only the leader serves pulls, and it may have changed.
      const consumer = await LightClient.connect((await retry("a leader", () => group.leader())).address);
      const read = (_: unknown, queue: number) => readQueue(consumer, queue, (body) => receive(body, queue));
      await Promise.all(Array.from({ length: queueCount }, read)).finally(() => consumer.close());
    },
  };
}

async function readQueue(
  client: LightClient,
  queue: number,
  receive: (body: Uint8Array) => void,
): Promise<void> {
  const fields = {
    consumerGroup: name,
    topic: name,
    queueId: `${queue}`,
    maxMsgNums: `${pullMessages}`,
    sysFlag: "0",
  };
  for (let offset = 0, end = 1; offset < end;) {
    const { header, body } = await client.call(
      prepare(requests.pullMessage, { ...fields, queueOffset: `${offset}` }),
    );
    // Like the other consumers, it decodes only what it needs to find each record.
    for (let at = 0; at < body.length; at += getU32(body, at))
      receive(messageBodyOf(new Uint8Array(body.buffer, body.byteOffset + at, getU32(body, at))));
    const { nextBeginOffset, maxOffset } = JSON.parse(header).extFields;
    [offset, end] = [Number(nextBeginOffset), Number(maxOffset)];
  }
}
