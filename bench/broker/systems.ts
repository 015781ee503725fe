import type { ApacheRocketMq } from "../peers/rocketmq.ts";
import { benchTopic } from "../peers/rocketmq.ts";
import { LocalBrokerGroup } from "./local-broker-group.ts";

/** A local group of three brokers, with the topic that Apache's producer writes to. */
export interface RunningBrokers {
  readonly name: string;
  readonly nameService: string;
  stop(): Promise<void>;
}

/** @param directory where the brokers store their data. */
export async function startQuorumlog(directory: string): Promise<RunningBrokers> {
  const group = await LocalBrokerGroup.start(directory);
  await group.createTopic(benchTopic);
  return { name: "quorumlog", nameService: group.nameService, stop: () => group.stop() };
}

export async function startApache(apache: ApacheRocketMq): Promise<RunningBrokers> {
  const nameService = await apache.startServers();
  return { name: "Apache RocketMQ in DLedger mode", nameService, stop: () => apache.stopServers() };
}
