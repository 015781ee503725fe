/** The client of `prod-status-brokers`. */
import { sendRequest } from "#cli/mq/messages";
import { permissions, requests, responseCodes } from "#core/broker/protocol/codes";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { brokers, nameServers, portOf, topic } from "../brokers/cluster.ts";
import { startProducer } from "../brokers/grpc.ts";
import { Remoting } from "../brokers/remoting.ts";
import { type Episode, Episodes, type Sim } from "./episodes.ts";
import { anyOf, combine, groupVictims, hostFaults } from "./faults.ts";

const addresses = nameServers.map((host) => `${host}:${portOf.nameServer}`);
const client = new RemotingClient();

/** As a new producer does: through the first name server that has a writable route. */
async function send(): Promise<void> {
  const leader = await Promise.any(
    addresses.map(async (address) => {
      const [route] = await client.routes(address, topic);
      if (route?.leader === undefined || (route.perm & permissions.write) === 0) throw new Error("no route");
      return route.leader;
    }),
  );
  const { fields } = sendRequest({ topic, key: undefined, tag: undefined, queue: undefined });
  const { code, remark } = await client.send(
    leader,
    requests.sendMessageV2,
    fields,
    Buffer.from("message"),
    3_000,
  );
  if (code !== responseCodes.success) throw new Error(`code ${code}: ${remark}`);
}

export default async function run(sim: Sim): Promise<readonly Episode[]> {
  // The brokers elect a leader and register, and then register the topic.
  await sim.sleep(5_000);
  await new Remoting().createTopic();
  await sim.sleep(500);
  const sendThroughProxy = await startProducer();
  const kinds = hostFaults(sim);
  const { killed, paused } = kinds;
  return await new Episodes(sim, {
    protocol: "name-server",
    addresses,
    hosts: [...nameServers, ...brokers, "proxy"],
    writers: {
      remoting: send,
      grpc: () => sendThroughProxy({ body: "message", startedAt: Date.now(), outcome: "unknown" }),
    },
    faults: {
      ...combine(kinds, { ...groupVictims, brokers: anyOf(brokers, 3) }),
      ...combine(
        { killed, paused },
        {
          "name server": anyOf(nameServers, 1),
          "name servers": anyOf(nameServers, 2),
          proxy: () => ["proxy"],
        },
      ),
      "proxy without brokers": async () => sim.partition(["proxy"], brokers).heal,
      "read-only routes": async ({ services }) => {
        const brokerName = services.find(({ role }) => role === "broker")?.name ?? "";
        const request = (code: number) =>
          Promise.all(addresses.map((address) => client.send(address, code, { brokerName })));
        await request(requests.wipeWritePermission);
        return () => request(requests.addWritePermission);
      },
    },
  }).run();
}
