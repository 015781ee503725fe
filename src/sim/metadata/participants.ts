import type { CreateService, SimService } from "../service.ts";
import { Participant } from "./participant.ts";
import { QueueNames } from "./queue-names.ts";
import { Replicas } from "./replicas.ts";
import { clientAddress, metadataServers } from "./servers.ts";
import { Sessions } from "./sessions.ts";
import { WriteOrder } from "./write-order.ts";

const clientsDefault = 5;

/** Metadata servers with ZooKeeper clients, which cross-check all of their responses. */
export const metadataClients: CreateService = (world): SimService => {
  const order = new WriteOrder(world);
  const now = (): number => world.now();
  const observations = { order, sessions: new Sessions(world, order), queue: new QueueNames(order), now };
  const servers = (world.machines["server"] ?? []).map(({ address }) => clientAddress(address));
  const all = Array.from(
    { length: world.clients || clientsDefault },
    (_, at) => new Participant(world.client(), servers, observations, at === 0),
  );
  return {
    roles: { server: metadataServers(observations.sessions, new Replicas(order)) },
    get acked() {
      return order.size;
    },
    start: () => {
      for (const one of all) one.start();
    },
    finish: () => {
      for (const one of all) one.end();
    },
    waitingFor: () => {
      const waits = all.find(({ hasEnded }) => !hasEnded);
      return waits && `${waits.name} has not completed its final write and reads`;
    },
  };
};
