import { missingJava } from "#harness/java";
import { ownVersion } from "#harness/project";
import { startBrokerGroup } from "#harness/servers/broker-group";
import { Processes } from "#harness/servers/processes";
import { leaderFirst } from "#harness/servers/server";
import { drive } from "../compare/drive.ts";
import type { Load, System, Turn } from "../compare/system.ts";
import { quorumlog } from "../peers/quorumlog.ts";
import { ApacheRocketMq, benchTopic } from "../peers/rocketmq.ts";
import { LightClient, type Prepared, prepareSend, queueCount } from "./light-client.ts";

interface Brokers {
  readonly leader: string;
  readonly pids: readonly number[];
}

/** Sends single messages to all queues of a topic, over one connection. */
async function driveSends({ leader, pids }: Brokers, load: Load, seconds: number): Promise<Turn> {
  const client = await LightClient.connect(leader);
  const body = new Uint8Array(load.bytes).fill(65);
  const sends = Array.from({ length: queueCount }, (_, queue) => prepareSend(benchTopic, queue, body));
  const send = (_: Uint8Array, worker: number) => client.call(sends[worker % queueCount] as Prepared);
  try {
    return await drive({ pids, send }, load, seconds);
  } finally {
    client.close();
  }
}

export const quorumlogBrokers: System = {
  name: "quorumlog brokers",
  note: "after a majority has synced it",
  start: async (directory) => {
    const group = await startBrokerGroup(new Processes(directory));
    await group.createTopic(benchTopic);
    return {
      version: ownVersion,
      drive: async (load, seconds) => {
        const leader = await group.leader();
        return driveSends(
          { leader: leader.address, pids: leaderFirst(group.brokers, leader) },
          load,
          seconds,
        );
      },
      stop: () => group.stop(),
    };
  },
};

/** The log that brokers are built on, without them. */
export const plainLog: System = { ...quorumlog, name: "quorumlog, plain log" };

export const apacheBrokers: System = {
  name: "RocketMQ in DLedger mode",
  note: "before it is synced; enableBatchPush=true",
  warmUp: "jvm",
  isBusyWhenIdle: true,
  missing: missingJava,
  start: async (directory) => {
    const apache = await ApacheRocketMq.open(directory);
    const leader = await apache.startServers();
    return {
      version: apache.java.versionOf("rocketmq-broker"),
      drive: (load, seconds) => driveSends({ leader, pids: apache.java.pids }, load, seconds),
      stop: () => apache.stopServers(),
    };
  },
};
