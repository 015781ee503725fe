import { credentials } from "@grpc/grpc-js";
import { expect } from "chai";
import { ByteWriter, getU32 } from "#core/base/bytes";
import { requests } from "#core/broker/protocol/codes";
import { errors, operations, zookeeperProtocol } from "#core/metadata/codes";
import { connectRequest } from "#core/metadata/records";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { Turns } from "#prod/platform/process/turn";
import { WireTcp } from "#prod/platform/wire/wire-tcp";
import { peersOnly } from "#prod/runtime/lifecycle/peers-only";
import { InProcessLog, serverOn } from "../../../core/metadata/support/own-log.ts";
import { InProcessCluster, validCalls } from "../../servers/broker/support/in-process-cluster.ts";
import { Authority, type Holder } from "../../support/authority.ts";

const authority = new Authority();
const node = authority.node("n0", { hosts: ["127.0.0.1", "localhost"] });
const holders = {
  read: authority.client("read"),
  append: authority.client("append"),
  admin: authority.client("admin"),
  node,
};
const tlsOf = (holder?: Holder, clientAuth = true) => ({ material: authority.material(holder), clientAuth });

const sends =
  "sendMessage sendMessageV2 sendBatch sendKeyedBatch sendReply sendReplyV2 endTransaction pollTransactionChecks".split(
    " ",
  );
const consumption = [
  ..."heartBeat lockQueues unlockQueues updateConsumerOffset startGroup sendMessageBack".split(" "),
  ..."popMessage withdrawPop ackMessage ackMessages changeInvisibleTime listParkedLeases".split(" "),
  ..."replayDeadLetter resolveDeadLetter".split(" "),
];
const administration = [
  ..."createTopic deleteTopicInBroker deleteTopicInNameService".split(" "),
  ..."createTopics cleanExpiredQueues cleanUnusedTopics deleteExpiredLog".split(" "),
  ..."createConsumerGroup createConsumerGroups deleteConsumerGroup resetOffset cloneOffsets".split(" "),
  ..."getConsumerRunningInfo consumeDirectly".split(" "),
  ..."getBrokerConfig updateBrokerConfig getNameServerConfig updateNameServerConfig".split(" "),
  ..."putValue deleteValue wipeWritePermission addWritePermission forgetBrokerGroup".split(" "),
];
const registration = ["registerBroker", "unregisterBroker"];

describe("the roles of certificates", () => {
  let cluster: InProcessCluster;
  const start = async (clientAuth: boolean): Promise<void> => {
    cluster = await new InProcessCluster(tlsOf(node, clientAuth)).start();
  };
  afterEach(() => cluster.stop());

  /** The requests of the remoting protocol that the broker or the name server denies. */
  async function denied(holder?: Holder): Promise<string[]> {
    const client = new RemotingClient(tlsOf(holder));
    const names: string[] = [];
    try {
      for (const [name, code] of Object.entries(requests))
        for (const address of [cluster.addresses.broker, cluster.addresses.names]) {
          const answer = await client.send(address, code);
          if (answer.code === 16 && /role|certificate/.test(answer.remark ?? "")) names.push(name);
        }
      return names;
    } finally {
      await client.close();
    }
  }

  it("decide what a client may request from a broker and a name server @slow", async () => {
    await start(true);
    expect(await denied(holders.read)).to.have.members([
      ...sends,
      ...consumption,
      ...administration,
      ...registration,
    ]);
    expect(await denied(holders.append)).to.have.members([...administration, ...registration]);
    expect(await denied(holders.node)).to.have.members(administration);
    expect(await denied(holders.admin)).to.deep.equal([]);
    for (const stranger of [undefined, authority.client("sales")])
      expect(await denied(stranger).catch(({ code }) => code), "the connection is closed").to.equal(
        "unavailable",
      );
  });

  it("let a reader pull messages and dead letters, but not as a consumer", async () => {
    await start(true);
    const { broker } = cluster;
    for (const topic of ["t", "%DLQ%g"]) broker.send(topic, "text");
    const client = new RemotingClient(tlsOf(holders.read));
    const listing = { consumerGroup: "g", topic: "%DLQ%g", isRepair: "true" };
    const commit = { sysFlag: "1", commitOffset: "1" };
    try {
      for (const code of [requests.pullMessage, requests.litePullMessage]) {
        const pull = async (more) => {
          const fields = { topic: "t", queueId: "0", queueOffset: "0", sysFlag: "0", ...more };
          return (await client.send(cluster.addresses.broker, code, fields)).code;
        };
        for (const more of [{}, { consumerGroup: "TOOLS_CONSUMER" }, listing])
          expect(await pull(more), JSON.stringify(more)).to.equal(0);
        for (const more of [
          { consumerGroup: "g" },
          { ...listing, topic: "t" },
          { ...listing, ...commit },
          commit,
        ])
          expect(await pull(more), JSON.stringify(more)).to.equal(16);
      }
    } finally {
      await client.close();
    }
    expect([...broker.state.groups.settings.keys(), ...broker.state.readers.groups()]).to.deep.equal([]);
  });

  it("also apply when certificates are optional, and a client without one may append and read @slow", async () => {
    await start(false);
    expect(await denied()).to.have.members([...administration, ...registration]);
    expect(await denied(new Authority().client("admin"))).to.have.members([
      ...administration,
      ...registration,
    ]);
    expect(await denied(holders.admin)).to.deep.equal([]);
  });

  it("decide what a client may call on the gRPC proxy", async () => {
    await start(true);
    const forbidden = async ({ key, certificate }: Holder): Promise<string[]> => {
      const [ca, own, shown] = [authority.certificate, key, certificate].map((pem) => Buffer.from(pem));
      cluster.connect(credentials.createSsl(ca, own, shown), {
        "grpc.ssl_target_name_override": "localhost",
      });
      const methods: string[] = [];
      for (const [method, request] of validCalls)
        if ((await cluster.call(method, request))[0].status.code === 40_300) methods.push(method);
      return methods;
    };
    expect(await forbidden(holders.read)).to.deep.equal([
      ..."SendMessage ReceiveMessage ChangeInvisibleDuration AckMessage ForwardMessageToDeadLetterQueue".split(
        " ",
      ),
      ..."PullMessage UpdateOffset Telemetry NotifyClientTermination EndTransaction".split(" "),
    ]);
    expect(await forbidden(authority.client("sales"))).to.have.length(validCalls.length);
    expect(cluster.broker.pull("t")).to.deep.equal([]);
    expect(await forbidden(holders.append)).to.deep.equal([]);
    expect(cluster.broker.pull("t")).to.have.length(1);
  });

  it("decide what a client may request from a metadata server", async () => {
    await start(true);
    const { clock } = cluster.broker;
    const { server } = serverOn(new InProcessLog(clock), clock, { tick: 3_600_000_000 });
    const address = await cluster.listen(zookeeperProtocol, (connection) => server.accept(connection));
    const hello = new ByteWriter();
    connectRequest.put(hello, {
      protocolVersion: 0,
      lastZxidSeen: 0n,
      timeOut: 1e9,
      sessionId: 0n,
      passwd: new Uint8Array(16),
    });
    const request = (type: number) => new ByteWriter().u32(1).u32(type).text("/a");
    const frames = [
      hello.finish(),
      // No data, one ACL that allows everything, no flags.
      request(operations.create).u32(0).u32(1).u32(31).text("world").text("anyone").u32(0).finish(),
      request(operations.exists).u8(0).finish(),
      request(9_999).finish(),
    ];
    const results = (holder: Holder): Promise<number[]> =>
      new Promise((resolve) => {
        const answers: number[] = [];
        const wire = new WireTcp({ turns: new Turns(), tls: tlsOf(holder) }).connect(
          address,
          zookeeperProtocol,
          {
            opened: () => undefined,
            drained: () => undefined,
            frame: (frame) => void (answers.push(getU32(frame, 12) | 0) === frames.length && wire.end()),
            closed: () => resolve(answers.slice(1)),
          },
        );
        for (const frame of frames) wire.send(frame);
      });
    expect(await results(holders.read)).to.deep.equal([errors.noAuth, errors.noNode, errors.noAuth]);
    expect(await results(holders.append)).to.deep.equal([errors.ok, errors.ok, errors.noAuth]);
    expect(await results(holders.admin)).to.deep.equal([errors.nodeExists, errors.ok, errors.unimplemented]);
    server.stop();
  });
});

describe("the peer port of a broker or metadata server", () => {
  it("asks for a node's certificate when it refuses a client", () => {
    const { accessControl: gatekeeper } = peersOnly(tlsOf(node), () => []).listen;
    expect(gatekeeper.refusal({ identity: { name: "admin", roles: ["admin"] } }, "read")).to.match(
      /only a node's certificate.*"admin" \(admin\).*--tls-cert/,
    );
    expect(gatekeeper.refusal({ identity: { name: "n0", roles: ["node"] } }, "admin")).to.equal(undefined);
  });
});
