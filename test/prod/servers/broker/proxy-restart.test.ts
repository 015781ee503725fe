import { setTimeout as sleep } from "node:timers/promises";
import { Metadata } from "@grpc/grpc-js";
import { expect } from "chai";
import { second } from "#core/base/units";
import { requests } from "#core/broker/protocol/codes";
import { fromJson } from "#core/broker/state/entries";
import { GrpcProxy } from "#prod/servers/broker/proxy/grpc-proxy";
import { bodiesIn, pop } from "../../../core/broker/support/shorthands.ts";
import { InProcessCluster, messageOf, messagingService, receiveOf } from "./support/in-process-cluster.ts";

describe("a message that a push consumer processes while its proxy restarts", function () {
  this.timeout(120_000);
  const headers = { "x-mq-client-id": "consumer" };
  const resources = { group: { name: "g" }, topic: { name: "t" } };
  let cluster: InProcessCluster;
  let successor: GrpcProxy;

  async function connect(): Promise<void> {
    cluster.connect();
    const { path, requestSerialize, responseDeserialize } = messagingService.Telemetry;
    const metadata = Metadata.fromHttp2Headers(headers);
    const call = cluster.client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize, metadata);
    call.on("error", () => undefined).write({ settings: { clientType: 1, publishing: { topics: [] } } });
    await new Promise((resolve) => call.once("data", resolve));
  }
  async function repeatCall(): Promise<void> {
    const request = { ...receiveOf("t"), autoRenew: true, attemptId: "call" };
    const response = cluster.call("ReceiveMessage", request, headers);
    // A pop that finds nothing ends at the broker's next poll.
    while ((await Promise.race([response, sleep(20)])) === undefined) cluster.broker.clock.pass(second / 10);
  }
  const visibleAfter = (seconds: number): string[] => {
    cluster.broker.clock.pass(seconds * second);
    return bodiesIn(pop(cluster.broker));
  };
  const parked = () =>
    fromJson(
      cluster.broker.ask(requests.listParkedLeases, { consumerGroup: "g", topic: "t", parkedFor: "consumer" })
        .body,
    );

  beforeEach(async () => {
    cluster = await new InProcessCluster(undefined, {}, 100).start();
    await connect();
    await cluster.call("SendMessage", { messages: [messageOf("slow")] });
    await cluster.call("ReceiveMessage", { ...receiveOf("t"), autoRenew: true, attemptId: "call" }, headers);
    await cluster.proxy.handOver();
    await cluster.proxy.stop();
    successor = new GrpcProxy([cluster.addresses.names]);
    cluster.addresses.endpoint = `127.0.0.1:${await successor.start("127.0.0.1", 0)}`;
  });
  afterEach(async () => {
    await successor.stop();
    await cluster.stop();
  });

  it("is renewed by the next proxy, which releases it when the consumer terminates", async () => {
    expect(visibleAfter(90)).to.deep.equal([]);
    await connect();
    await cluster.call("QueryAssignment", resources, headers);
    while (parked().length > 0) await sleep(5);
    expect(visibleAfter(45)).to.deep.equal([]);
    const { position } = cluster.broker.state;
    await cluster.call("NotifyClientTermination", resources, headers);
    while (cluster.broker.state.position === position) await sleep(5);
    expect(visibleAfter(2)).to.deep.equal(["slow"]);
  });

  it("is redelivered after two minutes if the consumer does not return", () => {
    expect([visibleAfter(110), visibleAfter(11)]).to.deep.equal([[], ["slow"]]);
  });

  it("is redelivered when the consumer repeats a call whose response it lost, also under a new leader", async () => {
    cluster.broker.restart();
    await connect();
    await repeatCall();
    await cluster.call("QueryAssignment", resources, headers);
    while (parked().length > 0) await sleep(5);
    expect(visibleAfter(2)).to.deep.equal(["slow"]);
  });

  it("is redelivered if the consumer repeats that call before it opens its telemetry stream", async () => {
    cluster.connect();
    await repeatCall();
    await connect();
    await cluster.call("QueryAssignment", resources, headers);
    while (parked().length > 0) await sleep(5);
    expect(visibleAfter(2)).to.deep.equal(["slow"]);
  });

  it("is redelivered without a query for the assignment, which may reach a proxy that has not seen that call", async () => {
    await connect();
    await repeatCall();
    for (let tries = 0; tries < 1_000 && parked().length > 0; tries++) await sleep(5);
    expect(visibleAfter(2)).to.deep.equal(["slow"]);
  });

  it("stays invisible for two minutes after a change of leader, and can be acknowledged", async () => {
    cluster.broker.clock.pass(100 * second);
    cluster.broker.restart();
    expect(visibleAfter(100)).to.deep.equal([]);
    cluster.connect();
    const entries = [{ messageId: "id", receiptHandle: "g 0:0:1" }];
    cluster.broker.clock.pass(second);
    expect((await cluster.call("AckMessage", { ...resources, entries }))[0].status.code).to.equal(20_000);
  });
});
