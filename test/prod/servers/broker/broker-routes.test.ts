import { once } from "node:events";
import { createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { remotingProtocol } from "#core/broker/protocol/remoting";
import { RemotingConnection } from "#core/broker/protocol/remoting-server";
import { brokerRules, nameServerRules } from "#core/broker/protocol/request-rules";
import type { Listener } from "#core/io/network";
import { NameServer } from "#core/name-server/name-server";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { Turns } from "#prod/platform/process/turn";
import { WireTcp } from "#prod/platform/wire/wire-tcp";
import { BrokerRoutes, routeNamed } from "#prod/servers/broker/proxy/broker-routes";
import { GrpcSends } from "#prod/servers/broker/proxy/grpc-sends";

const topicsOf = (topicName: string, perm = 6): Uint8Array =>
  new TextEncoder().encode(
    JSON.stringify({
      topicConfigSerializeWrapper: {
        topicConfigTable: { [topicName]: { topicName, readQueueNums: 4, writeQueueNums: 4, perm } },
      },
    }),
  );

describe("the routes of a gRPC proxy", function () {
  this.timeout(30_000);
  const ends: (() => unknown)[] = [];
  afterEach(async () => {
    for (const end of ends.splice(0).reverse()) await end();
  });

  const listen = (accept: Parameters<WireTcp["listen"]>[1]) =>
    new Promise<{ address: string; listener: Listener }>((resolve, reject) => {
      const listener = new WireTcp({ turns: new Turns() }).listen(
        { address: "127.0.0.1:0", protocol: remotingProtocol, connectionsMax: 10 },
        accept,
        (error, address) => (error === undefined ? resolve({ address, listener }) : reject(error)),
      );
      ends.push(() => listener.close());
    });
  const serve = (handle: ConstructorParameters<typeof RemotingConnection>[1]["handle"]) =>
    listen(
      (connection) =>
        new RemotingConnection(connection, {
          rules: new Map([...nameServerRules, ...brokerRules]),
          handle,
          onClosed() {},
        }),
    );

  /** A name server at which this leader, if any, has registered the topic `orders`. */
  async function nameServer(brokerAddr?: string) {
    const service = new NameServer({ clock: { monotonic: () => 0 } });
    const { address, listener } = await listen((connection) => service.accept(connection));
    const broker = new RemotingClient();
    ends.push(() => broker.close());
    const fields = { brokerName: "RaftNode00", brokerAddr, clusterName: "RaftCluster", brokerId: "0" };
    if (brokerAddr !== undefined)
      await broker.send(address, requests.registerBroker, fields, topicsOf("orders"));
    return { address, listener, unregister: () => broker.send(address, requests.unregisterBroker, fields) };
  }

  function routesOf(...servers: { address: string }[]): BrokerRoutes {
    const routes = new BrokerRoutes(servers.map(({ address }) => address));
    ends.push(() => routes.close());
    return routes;
  }

  const leader = "127.0.0.1:30911";
  const known = [{ name: "RaftNode00", leader, queues: 4, perm: 6 }];
  const faultOf = (result: Promise<unknown>) => result.catch((error: unknown) => error);

  it("end a long poll at a silent broker once it has been replaced @slow", async () => {
    const successor = await serve((_, reply) => reply({ fields: { from: "successor" } }));
    const broker = new RemotingClient();
    ends.push(() => broker.close());
    const paused = await serve(() => {
      const fields = {
        brokerName: "RaftNode00",
        brokerAddr: successor.address,
        clusterName: "RaftCluster",
        brokerId: "0",
      };
      void broker.send(names.address, requests.registerBroker, fields, topicsOf("orders"));
    });
    const names = await nameServer(paused.address);
    const routes = routesOf(names);
    const fields = { topic: "orders", consumerGroup: "g", maxMsgNums: "1", invisibleTime: "10000" };
    const pop = () =>
      routes.sendToLeader(
        "orders",
        routeNamed(undefined),
        { code: requests.popMessage, fields },
        { msMax: 600_000, responseMsMax: 600_000 },
      );
    expect((await pop()).code).to.equal(responseCodes.pullNotFound);
    expect((await pop()).fields.from).to.equal("successor");
  });

  it("send a message group to one broker group while name servers disagree about its permission", async () => {
    const received = new Map<string, string[]>();
    const registrar = new RemotingClient();
    ends.push(() => registrar.close());
    const servers = [await nameServer(), await nameServer()];
    for (const brokerName of ["a", "b"]) {
      const { address: brokerAddr } = await serve(({ body }, reply) => {
        const text = new TextDecoder().decode(body);
        received.set(text, [...(received.get(text) ?? []), brokerName]);
        reply({});
      });
      const fields = { brokerName, brokerAddr, clusterName: "RaftCluster", brokerId: "0" };
      for (const [at, { address }] of servers.entries()) {
        const perm = at === 1 && brokerName === "a" ? 4 : 6;
        await registrar.send(address, requests.registerBroker, fields, topicsOf("orders", perm));
      }
    }
    const proxies = [servers, servers.toReversed()].map(
      (all) => new GrpcSends(routesOf(...all), undefined, 1_000),
    );
    const messages = Array.from({ length: 8 }, (_, n) => ({
      topic: { name: "orders" },
      userProperties: {},
      systemProperties: { messageId: "id", messageGroup: `group ${n}`, messageType: 2 },
      body: Buffer.from(`group ${n}`),
    }));
    for (const proxy of proxies) await proxy.send({ messages }, "client");
    expect([...received.values()].map((names) => names.join(""))).to.deep.equal(messages.map(() => "bb"));
  });

  it("outlive the name servers @slow", async () => {
    const names = await nameServer(leader);
    const routes = routesOf(names);
    expect(await routes.routes("orders")).to.deep.equal(known);
    names.listener.close();
    // The result must not come from the short-lived cache.
    expect(await routes.routes("orders", true)).to.deep.equal(known);
    expect(await faultOf(routes.routes("payments"))).to.include({ code: "unavailable" });
  });

  it("lack a topic only if a name server that knows a leader says so @slow", async () => {
    const names = await nameServer(leader);
    const routes = routesOf(names);
    expect([await routes.routes("orders"), await routes.routes("payments")]).to.deep.equal([known, []]);
    await names.unregister();
    expect(await routes.routes("orders", true)).to.deep.equal(known);
    expect(await faultOf(routes.routes("payments"))).to.include({ code: "unavailable" });
  });

  it("keep a group that has left the name server, so that no message group moves to another", async () => {
    const names = await nameServer(leader);
    const other = new RemotingClient();
    ends.push(() => other.close());
    const fields = {
      brokerName: "RaftNode01",
      brokerAddr: "127.0.0.1:31911",
      clusterName: "RaftCluster",
      brokerId: "0",
    };
    await other.send(names.address, requests.registerBroker, fields, topicsOf("orders"));
    const routes = routesOf(names);
    const leaders = async () => (await routes.routes("orders", true)).map((route) => route.leader);
    expect(await leaders()).to.deep.equal([leader, fields.brokerAddr]);
    await names.unregister();
    expect(await leaders()).to.deep.equal([undefined, fields.brokerAddr]);
    const now = performance.now();
    performance.now = () => now + 61_000;
    ends.push(() => Reflect.deleteProperty(performance, "now"));
    expect(await leaders(), "however long").to.deep.equal([undefined, fields.brokerAddr]);
    const offered = async (of: BrokerRoutes) => (await of.offered("orders")).map(({ name }) => name);
    expect(await offered(routes), "but consumers are no longer sent to it").to.deep.equal(["RaftNode01"]);
    const started = routesOf(names);
    expect([(await started.routes("orders")).length, await offered(started)]).to.deep.equal([
      2,
      ["RaftNode01"],
    ]);
  });

  it("come from any name server that has them, without waiting for a silent one", async () => {
    const routes = routesOf(await serve(() => undefined), await nameServer(), await nameServer(leader));
    expect(await Promise.race([routes.routes("orders"), sleep(900, "late", { ref: false })])).to.deep.equal(
      known,
    );
  });

  it("include a group that the first name server to respond has not learned of yet", async () => {
    const brokerDatas = ["RaftNode00", "RaftNode01"].map((brokerName) => ({
      brokerName,
      brokerAddrs: { 0: leader },
    }));
    const queueDatas = brokerDatas.map(({ brokerName }) => ({ brokerName, readQueueNums: 4, perm: 6 }));
    const body = new TextEncoder().encode(JSON.stringify({ brokerDatas, queueDatas }));
    const slower = await serve((_, reply) => void setTimeout(() => reply({ body }), 20));
    const routes = await routesOf(await nameServer(leader), slower).routes("orders");
    expect(routes.map(({ name }) => name)).to.deep.equal(["RaftNode00", "RaftNode01"]);
  });

  it("lead to the new leader while a name server still lists the old one", async () => {
    const old = await serve((_, reply) => reply({ code: responseCodes.notServing }));
    const elected = await serve((_, reply) => reply({ remark: "elected" }));
    const [stale, current] = [await nameServer(old.address), await nameServer(elected.address)];
    for (const routes of [routesOf(stale, current), routesOf(current, stale)]) {
      const request = { code: requests.getClusterInfo, fields: {} };
      const timeouts = { msMax: 1_000, responseMsMax: 1_000 };
      const { remark } = await routes.sendToLeader("orders", routeNamed(undefined), request, timeouts);
      expect(remark).to.equal("elected");
    }
  });

  it("are requested again, and with patience, while none is cached @slow", async () => {
    const brokerDatas = [{ brokerName: "RaftNode00", brokerAddrs: { 0: leader } }];
    const queueDatas = [{ brokerName: "RaftNode00", readQueueNums: 4, perm: 6 }];
    let queries = 0;
    const busy = await serve((_, reply) => {
      if (queries++ === 0) reply({ code: responseCodes.systemError });
      else setTimeout(reply, 1_100, { body: Buffer.from(JSON.stringify({ brokerDatas, queueDatas })) });
    });
    expect(await routesOf(busy).routes("orders")).to.deep.equal(known);
  });

  it("lead sends past a group that loses its write permission, and move only its message groups", async () => {
    const names = await nameServer();
    const registrar = new RemotingClient();
    ends.push(() => registrar.close());
    const stored: string[] = [];
    const group = async (brokerName: string) => {
      let permission = 6;
      const { address: brokerAddr } = await serve((_, reply) => {
        if (permission === 6) stored.push(brokerName);
        reply(permission === 6 ? {} : { code: responseCodes.forbidden });
      });
      const fields = { brokerName, brokerAddr, clusterName: "c", brokerId: "0" };
      const register = (perm: number) => {
        permission = perm;
        return registrar.send(names.address, requests.registerBroker, fields, topicsOf("orders", perm));
      };
      await register(6);
      return register;
    };
    const setPermission = [await group("a"), await group("b"), await group("c")];
    const routes = routesOf(names);
    const sends = new GrpcSends(routes, undefined);
    const send = async (messageGroup: string) => {
      const systemProperties = { messageId: "id", messageType: 1, keys: [], messageGroup };
      const message = {
        topic: { name: "orders" },
        userProperties: {},
        systemProperties,
        body: Buffer.from("x"),
      };
      const { status } = await sends.send({ messages: [message] }, "client");
      return stored.pop() ?? status.code;
    };
    const destinations = async (keys = [..."stuvwxyz"]) => {
      const found = [];
      for (const key of keys) found.push(await send(key));
      return found;
    };
    const before = await destinations();
    expect(before).to.include.members(["a", "b", "c"]);
    await setPermission[1](4);
    for (const [at, name] of (await destinations()).entries())
      expect(name).to.be.oneOf(before[at] === "b" ? ["a", "c"] : [before[at]]);
    await registrar.send(names.address, requests.wipeWritePermission, { brokerName: "c" });
    await routes.routes("orders", true);
    expect(await destinations(["", "", "s", "t"])).to.deep.equal([..."aaaa"]);
    await setPermission[0](4);
    expect(await destinations(["", "s"])).to.deep.equal([40_300, 40_300]);
  });

  it("are fetched again after a leader has used up a call's time", async () => {
    const [paused, elected] = [await serve(() => undefined), await serve((_, reply) => reply({}))];
    const names = await nameServer(paused.address);
    const routes = routesOf(names);
    const request = { code: requests.getClusterInfo, fields: {} };
    const timeouts = { msMax: 20, responseMsMax: 20 };
    await faultOf(routes.sendToLeader("orders", routeNamed(undefined), request, timeouts));
    const broker = new RemotingClient();
    ends.push(() => broker.close());
    const fields = { brokerName: "RaftNode00", brokerAddr: elected.address, clusterName: "c", brokerId: "0" };
    await broker.send(names.address, requests.registerBroker, fields, topicsOf("orders"));
    expect((await routes.routes("orders"))[0].leader).to.equal(elected.address);
  });

  it("are requested with a timeout that includes the time to connect", async () => {
    // The server accepts the connection, but never answers the TLS handshake.
    const server = createServer((socket) => socket.resume().on("error", () => undefined)).listen(
      0,
      "127.0.0.1",
    );
    await once(server, "listening");
    const client = new RemotingClient({ material: {}, clientAuth: false });
    ends.push(
      () => server.close(),
      () => client.close(),
    );
    const fault = await faultOf(
      client.send(`127.0.0.1:${server.address().port}`, requests.getClusterInfo, {}, undefined, 50),
    );
    expect(fault).to.include({ code: "unavailable", retry: "later" });
    expect(fault.message).to.contain("did not respond within 50 ms");
  });
});
