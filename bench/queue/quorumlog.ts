import { ownVersion } from "#harness/project";
import { startBrokerGroup } from "#harness/servers/broker-group";
import { leaderFirst } from "#harness/servers/server";
import { QueueClient } from "#prod/index";
import type { System } from "../compare/system.ts";
import { measured, type OpenQueue, queueName } from "./job-queue.ts";

const open: OpenQueue = async (processes, { concurrency, handle, fail }) => {
  const group = await startBrokerGroup(processes);
  const client = new QueueClient({ nameServers: group.nameServer });
  processes.onStop(() => client.close());
  await client.create(queueName);
  const options = { group: "workers", concurrency, onError: fail };
  client.work(queueName, options, ({ text }) => handle(text)).catch(fail);
  return {
    version: ownVersion,
    pids: leaderFirst(group.brokers, await group.leader()),
    send: (data) => client.send(queueName, data),
  };
};

export function quorumlogQueue(concurrency: number): System {
  return {
    name: "quorumlog",
    note: "after a majority of three brokers has synced it",
    start: measured(open, concurrency),
  };
}
