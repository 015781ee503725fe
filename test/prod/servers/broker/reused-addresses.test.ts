import { expect } from "chai";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { remotingProtocol } from "#core/broker/protocol/remoting";
import { NameServer } from "#core/name-server/name-server";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { BrokerRoutes, routeNamed } from "#prod/servers/broker/proxy/broker-routes";
import { bytesOfJson } from "../../../core/broker/support/remoting-peer.ts";
import { InProcessCluster } from "./support/in-process-cluster.ts";

const topicConfigTable = { t: { readQueueNums: 1, writeQueueNums: 1, perm: 6 } };
const send = { code: requests.sendMessageV2, fields: { b: "t", e: "0" }, body: Uint8Array.of(1) };
const queue = { topic: "t", queueId: "0" };

describe("a broker at the address of another group's broker", () => {
  let cluster: InProcessCluster;
  let client: RemotingClient;
  let routes: BrokerRoutes | undefined;
  let now: number;

  beforeEach(async () => {
    cluster = await new InProcessCluster().start();
    client = new RemotingClient();
    now = 0;
  });

  afterEach(async () => {
    await Promise.all([client.close(), routes?.close(), cluster.stop()]);
  });

  function nameServer(): Promise<string> {
    const service = new NameServer({ clock: { monotonic: () => now } });
    return cluster.listen(remotingProtocol, (connection) => service.accept(connection));
  }

  function register(names: string, fields: object, stateVersion = 1) {
    const all = {
      brokerName: "g",
      brokerAddr: cluster.addresses.broker,
      clusterName: "c",
      brokerId: "0",
      ...fields,
    };
    const body = bytesOfJson({
      topicConfigSerializeWrapper: { topicConfigTable, dataVersion: { stateVersion } },
    });
    return client.send(names, requests.registerBroker, all, body);
  }

  const codeOf = async (code: number, fields: object) =>
    (await client.send(cluster.addresses.broker, code, fields, send.body)).code;
  const leader = async () => (await routes.routes("t", true))[0].leader;

  for (const [what, stale] of Object.entries({
    "another name": { brokerName: "h" },
    "its name in another cluster": { quorumlogGroupId: "another" },
  }))
    it(`refuses the gRPC proxy and the tools, whose route has ${what}`, async () => {
      const names = await nameServer();
      await register(names, stale);
      routes = new BrokerRoutes([names]);
      const sendOnce = () =>
        routes.sendToLeader("t", routeNamed(undefined), send, { msMax: 50, responseMsMax: 10_000 });
      const fault = await sendOnce().catch((error) => error);
      expect(fault.code).equal("unavailable");
      expect(fault.message).to.include("the route is out of date");
      await client.send(names, requests.getClusterInfo);
      expect(await codeOf(requests.deleteTopicInBroker, { topic: "t" })).equal(responseCodes.notServing);
      expect(cluster.broker.ask(requests.getMaxOffset, queue).fields.offset).equal("0");
    });

  it("refuses Apache's clients, except a send that a producer of this group retries here", async () => {
    const misdirected = { ...send.fields, n: "h" };
    expect(await codeOf(send.code, misdirected)).equal(responseCodes.notServing);
    expect(await codeOf(send.code, { ...send.fields, n: "g" })).equal(responseCodes.success);
    expect(await codeOf(send.code, misdirected)).equal(responseCodes.success);
    expect(await codeOf(send.code, { ...misdirected, b: "new", c: "TBW102" })).equal(
      responseCodes.notServing,
    );
    expect(await codeOf(requests.getMaxOffset, { ...queue, bname: "h" })).equal(responseCodes.notServing);
  });

  it("stays registered when the former one unregisters", async () => {
    const { names, broker } = cluster.addresses;
    routes = new BrokerRoutes([names]);
    await client.send(names, requests.unregisterBroker, { brokerName: "h", brokerAddr: broker });
    expect(await leader()).equal(broker);
  });

  it("takes over the routes of a group with its name only once that has fallen silent", async () => {
    const names = await nameServer();
    const namesake = { quorumlogGroupId: "another", brokerAddr: "other.invalid:1" };
    routes = new BrokerRoutes([names]);
    await register(names, { quorumlogGroupId: "ours" }, 5);
    expect((await register(names, namesake, 9)).remark).to.include("another group that is named g");
    expect(await leader()).equal(cluster.addresses.broker);
    now += 10_000_000;
    await register(names, namesake, 1);
    expect(await leader()).equal(namesake.brokerAddr);
  });

  it("is ignored by the gRPC proxy while a name server lists the known group", async () => {
    const [first, second] = [await nameServer(), await nameServer()];
    routes = new BrokerRoutes([first, second]);
    await register(second, { quorumlogGroupId: "ours" });
    expect(await leader()).equal(cluster.addresses.broker);
    await register(first, { quorumlogGroupId: "another", brokerAddr: "other.invalid:1" });
    expect(await leader()).equal(cluster.addresses.broker);
  });
});
