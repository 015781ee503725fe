import { ownVersion } from "#harness/project";
import { startBrokerGroup } from "#harness/servers/broker-group";
import { leaderFirst } from "#harness/servers/server";
import { QueueClient } from "#prod/index";
import type { System } from "../compare/system.ts";
import { measured, type OpenQueue, queueName } from "./job-queue.ts";

const opener =
  (hasKeys: boolean): OpenQueue =>
  async (processes, { concurrency, handle, fail }) => {
    const group = await startBrokerGroup(processes);
    const client = new QueueClient({ nameServers: group.nameServer });
    processes.onStop(() => client.close());
    await client.create(queueName);
    const options = { group: "workers", concurrency, onError: fail };
    client.work(queueName, options, ({ text }) => handle(text)).catch(fail);
    return {
      version: ownVersion,
      pids: leaderFirst(group.brokers, await group.leader()),
      send: (data) =>
        client.send(queueName, data, hasKeys ? { key: `key-${Number.parseInt(data, 10)}` } : undefined),
    };
  };

export function quorumlogQueue(
  concurrency: number,
  { hasKeys = false }: { readonly hasKeys?: boolean } = {},
): System {
  return {
    name: hasKeys ? "quorumlog, a key each" : "quorumlog",
    note: "after a majority of three brokers has synced it",
    start: measured(opener(hasKeys), concurrency),
  };
}
