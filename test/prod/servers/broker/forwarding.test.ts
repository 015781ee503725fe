import * as fs from "node:fs";
import { expect } from "chai";
import { pino } from "pino";
import { requests } from "#core/broker/protocol/codes";
import { decodeMessages } from "#core/broker/protocol/message";
import { retry } from "#harness/processes";
import { Processes } from "#harness/servers/processes";
import { peerList } from "#harness/servers/roles";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { loadBrokerSettings } from "#prod/servers/broker/broker-config";
import { BrokerServer } from "#prod/servers/broker/broker-server";
import { freePorts } from "../../../support/free-ports.ts";
import { Authority } from "../../support/authority.ts";

const accounts = `accounts:
  - { accessKey: operator, secretKey: secret-of-operator, admin: true }
  - { accessKey: producer, secretKey: secret-of-producer, topicPerms: [orders=PUB] }
  - { accessKey: visitor, secretKey: secret-of-visitor }
  - { accessKey: former, secretKey: secret-of-former, admin: true }
`;

describe("forwarding between brokers with TLS and access control @slow", () => {
  const members: { server: BrokerServer; address: string }[] = [];
  let files: Processes;
  let authority: Authority;

  before(async () => {
    files = Processes.temporary("forwarding");
    authority = new Authority();
    const [unusedPort, ...ports] = await freePorts(7);
    fs.writeFileSync(files.path("plain_acl.yml"), accounts);
    for (const n of [0, 1, 2]) {
      const { key, certificate } = authority.node(`n${n}`, { hosts: ["127.0.0.1"] });
      const tls = Object.entries({ tlsKey: key, tlsCert: certificate, tlsCa: authority.certificate });
      const file = files.writeConfig(`n${n}`, [
        ...[`listenPort=${ports[n]}`, `storePathRootDir=${files.path(`n${n}`)}`, "vipChannelEnabled=false"],
        ...[
          `dLegerPeers=${peerList(ports.slice(3))}`,
          `dLegerSelfId=n${n}`,
          "aclEnable=true",
          "drainSeconds=600",
        ],
        `namesrvAddr=127.0.0.1:${unusedPort}`,
        ...tls.map(([name, pem]) => `${name}=${files.writeConfig(`${name}${n}`, [pem])}`),
      ]);
      const server = await BrokerServer.open(loadBrokerSettings(file), pino({ level: "silent" }));
      members.push({ server, address: `127.0.0.1:${ports[n]}` });
    }
    await Promise.all(members.map(({ server }) => server.start()));
  });
  after(async () => {
    await Promise.all(members.map(({ server }) => server.stop()));
    await files.dispose();
  });

  function connect(role: string, accessKey: string): RemotingClient {
    const tls = { material: authority.material(authority.client(role)), clientAuth: true };
    const client = new RemotingClient(tls, { accessKey, secretKey: `secret-of-${accessKey}` });
    files.onStop(() => client.close());
    return client;
  }
  const findLeader = () =>
    retry(
      "a leader",
      async () =>
        members.find(
          ({ server: { service } }) => service.broker.isLeaderReady && service.state.format === 5,
        ) ?? expect.fail("none"),
    );
  const send = (client: RemotingClient, to: string, b: string, body: string, more = {}) =>
    client.send(
      to,
      requests.sendMessageV2,
      { b, c: "TBW102", d: "1", e: "0", ...more },
      Buffer.from(body),
      60_000,
    );
  async function stored(topic: string) {
    const fields = {
      consumerGroup: "g",
      topic,
      queueId: "0",
      queueOffset: "0",
      maxMsgNums: "32",
      sysFlag: "4",
      subscription: "*",
    };
    const { body } = await connect("admin", "operator").send(
      (await findLeader()).address,
      requests.pullMessage,
      fields,
    );
    return decodeMessages(body).map((message) => Buffer.from(message.body).toString());
  }

  it("gives sends and transaction decisions the rights of their client", async () => {
    const leader = await findLeader();
    const { address } = members.find((member) => member !== leader);
    const producer = connect("append", "producer");
    expect((await send(connect("read", "producer"), address, "orders", "wrong role")).code).to.equal(16);
    expect((await send(producer, address, "other", "wrong topic")).code).to.equal(16);
    const i = "TRAN_MSG\u0001true\u0002PGROUP\u0001shop\u0002UNIQ_KEY\u0001id";
    const half = await send(producer, address, "orders", "committed", { f: "4", i });
    expect(half.fields, half.remark).to.include({ quorumlogForwarded: "true" });
    const commitLogOffset = `${Number.parseInt(half.fields.msgId.slice(16), 16)}`;
    const commit = { producerGroup: "shop", msgId: "id", commitLogOffset, commitOrRollback: "8" };
    // Only the leader knows the transaction's topic.
    const denied = await connect("append", "visitor").send(address, requests.endTransaction, commit);
    expect([denied.code, denied.fields.quorumlogForwarded]).to.deep.equal([16, "true"]);
    expect((await producer.send(address, requests.endTransaction, commit)).code).to.equal(0);
    expect(await stored("orders")).to.deep.equal(["committed"]);
    expect((await send(producer, address, "orders", "x".repeat(4_000_000))).code).to.equal(0);
  });

  it("deletes a topic through a follower, for an admin only", async () => {
    const leader = await findLeader();
    const { address } = members.find((member) => member !== leader);
    await send(connect("admin", "operator"), address, "unwanted", "x");
    const remove = async (role: string, account: string) => {
      const { code } = await connect(role, account).send(address, requests.deleteTopicInBroker, {
        topic: "unwanted",
      });
      return [code, leader.server.service.state.topics.has("unwanted")];
    };
    expect(await remove("append", "operator")).to.deep.equal([16, true]);
    expect(await remove("admin", "producer")).to.deep.equal([16, true]);
    expect(await remove("admin", "operator")).to.deep.equal([0, false]);
  });

  it("ends the waiting pull of an account that is removed, and no other", async () => {
    const { address } = await findLeader();
    const [removed, kept] = [connect("admin", "former"), connect("admin", "operator")];
    await send(removed, address, "waited", "first");
    const fields = { consumerGroup: "g", topic: "waited", queueId: "0", queueOffset: "1", maxMsgNums: "1" };
    const waiting = { ...fields, sysFlag: "6", subscription: "*", suspendTimeoutMillis: "30000" };
    const pulls = [removed, kept].map((client) =>
      client.send(address, requests.pullMessage, waiting, undefined, 60_000).catch((fault) => fault),
    );
    await send(removed, address, "other", "follows the pull");
    fs.writeFileSync(files.path("plain_acl.yml"), accounts.replace(/.*former.*/, ""));
    expect(await pulls[0]).to.be.an("error");
    await send(kept, address, "waited", "second");
    expect((await pulls[1]).code).to.equal(0);
  });

  it("stores the sends to a stopping leader once and in order, and lets it exit after the last", async () => {
    const leader = await findLeader();
    const client = connect("admin", "operator");
    const responses = [await send(client, leader.address, "steady", "first")];
    const stopped = leader.server.stop();
    do
      responses.push(
        ...(await Promise.all([1, 2, 3].map(() => send(client, leader.address, "steady", "next")))),
      );
    while (responses.at(-1).code === 0 && responses.at(-1).fields.quorumlogForwarded === undefined);
    expect(responses.map(({ fields, remark }) => remark ?? Number(fields.queueOffset))).to.deep.equal([
      ...responses.keys(),
    ]);
    await stopped;
    members.splice(members.indexOf(leader), 1);
  });
});
