import { requests } from "#core/broker/protocol/codes";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { freePorts } from "../free-ports.ts";
import { retry } from "../processes.ts";
import type { Processes } from "./processes.ts";
import { brokers, nameServer } from "./roles.ts";
import { type Server, startAll } from "./server.ts";

/** A name server and a group of three brokers. */
export interface BrokerGroup {
  readonly nameServer: string;
  readonly brokers: readonly Server[];
  /** @throws Error if no leader is registered with the name server. */
  leader(): Promise<Server>;
  createTopic(topic: string): Promise<unknown>;
  /** Starts a stopped broker, and waits until all brokers are registered. */
  restart(broker: Server): Promise<void>;
  stop(): Promise<void>;
}

/** Broker addresses by broker id, as registered with a name server. The leader has id 0. */
export async function registeredBrokers(
  client: RemotingClient,
  address: string,
): Promise<ReadonlyMap<number, string>> {
  const { body } = await client.send(address, requests.getClusterInfo);
  const found = new TextDecoder().decode(body).matchAll(/(\d+)"?:"([^"]+)"/g);
  return new Map([...found].map(([, id, broker = ""]) => [Number(id), broker]));
}

export async function startBrokerGroup(
  processes: Processes,
  settings: readonly string[] = [],
): Promise<BrokerGroup> {
  const names = await nameServer(processes);
  const members = await brokers(
    processes,
    { nameServers: names.address, peerPorts: await freePorts(3) },
    { settings },
  );
  const client = new RemotingClient();
  processes.onStop(() => client.close());
  const leader = async (): Promise<Server> => {
    const registered = await registeredBrokers(client, names.address);
    const found = members.find(({ address }) => address === registered.get(0));
    if (found === undefined) throw new Error("no broker is the leader");
    return found;
  };
  const allRegistered = async (): Promise<void> => {
    if ((await registeredBrokers(client, names.address)).size < members.length)
      throw new Error("a broker is missing");
  };
  await startAll([names, ...members]);
  await retry("waiting for the brokers to elect a leader", leader);
  return {
    nameServer: names.address,
    brokers: members,
    leader,
    createTopic: async (topic) => client.send((await leader()).address, requests.createTopic, { topic }),
    restart(broker) {
      broker.spawn();
      return retry("waiting for all brokers to register", allRegistered);
    },
    stop: () => processes.stop(),
  };
}
