import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { deflateSync, gunzipSync, gzipSync } from "node:zlib";
import { expect } from "chai";
import * as fc from "fast-check";
import { mebibyte } from "#core/base/units";
import { requests } from "#core/broker/protocol/codes";
import { toJson } from "#core/broker/state/entries";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { pollMsOf } from "#prod/servers/broker/proxy/grpc-messages";
import { mutated, mutatedSequences, mutationsOf } from "../../../core/broker/support/mutations.ts";
import { textOf } from "../../../core/broker/support/own-broker.ts";
import {
  InProcessCluster,
  messageOf,
  messagingService,
  queue,
  receiveOf,
  validCalls,
} from "./support/in-process-cluster.ts";

const ok = 20_000;

describe("RocketMQ's gRPC proxy", function () {
  this.timeout(120_000);
  let cluster: InProcessCluster;
  beforeEach(async () => {
    cluster = await new InProcessCluster().start();
    cluster.connect();
  });
  afterEach(() => cluster.stop());

  const send = async (...messages: object[]) => (await cluster.call("SendMessage", { messages }))[0];
  const received = async (topic: string): Promise<string[]> =>
    (await cluster.call("ReceiveMessage", receiveOf(topic))).flatMap(({ message }) =>
      message ? [`${message.body}`] : [],
    );

  it("names the topic of a dead letter", async () => {
    await cluster.register(["t", "other", "%DLQ%g"]);
    await send(messageOf("fails"));
    const first = async (topic: string) =>
      (await cluster.call("ReceiveMessage", receiveOf(topic))).find(({ message }) => message).message
        .systemProperties;
    const { receiptHandle, deadLetterQueue } = await first("t");
    expect(deadLetterQueue).to.equal(null);
    await cluster.call("ForwardMessageToDeadLetterQueue", {
      group: { name: "g" },
      topic: { name: "t" },
      receiptHandle,
    });
    expect((await first("%DLQ%g")).deadLetterQueue).to.deep.equal({ topic: "t", messageId: "id" });
  });

  it("finishes sends and ends long polls without an error when it drains", async () => {
    const { proxy } = cluster;
    await received("other");
    while (proxy.calls.inFlight > 0) await sleep(5);
    cluster.isPaused = true;
    const poll = cluster.call("ReceiveMessage", {
      ...receiveOf("other"),
      longPollingTimeout: { seconds: 30 },
    });
    const sent = send(messageOf("in flight"));
    while (proxy.calls.inFlight < 2) await sleep(5);
    proxy.stopAccepting();
    expect((await poll)[0].status.code).to.equal(40_401);
    cluster.isPaused = false;
    expect((await sent).status.code).to.equal(ok);
    while (proxy.calls.inFlight > 0) await sleep(5);
  });

  describe("a consumer that leaves while it waits", () => {
    const waiting = (seconds: number) => ({ ...receiveOf("t"), longPollingTimeout: { seconds } });
    async function leave(): Promise<void> {
      const { path, requestSerialize, responseDeserialize } = messagingService.ReceiveMessage;
      const call = cluster.client.makeServerStreamRequest(
        path,
        requestSerialize,
        responseDeserialize,
        waiting(30),
      );
      call.on("error", () => undefined);
      while (cluster.proxy.calls.inFlight === 0) await sleep(5);
      call.cancel();
      while (cluster.proxy.calls.inFlight > 0) await sleep(5);
    }
    const attempts = async (seconds: number): Promise<number[]> =>
      (await cluster.call("ReceiveMessage", waiting(seconds))).flatMap(
        ({ message }) => message?.systemProperties.deliveryAttempt ?? [],
      );

    it("takes no later message", async () => {
      cluster.isPaused = true;
      await leave();
      cluster.isPaused = false;
      // This call outlasts the pop of the cancelled one.
      expect(await attempts(3)).to.deep.equal([]);
      await send(messageOf("later"));
      await sleep(200);
      expect(await attempts(0)).to.deep.equal([1]);
    });

    it("releases a message that its last pop takes", async () => {
      await send(messageOf("taken"));
      cluster.isPaused = true;
      await leave();
      cluster.isPaused = false;
      await sleep(200);
      expect(await attempts(30)).to.deep.equal([2]);
    });
  });

  it("polls until shortly before the deadline, unless the client asks for less", () => {
    const timeouts = [null, ...[0, 5, 20].map((seconds) => ({ seconds, nanos: 0 }))];
    expect(timeouts.map((timeout) => pollMsOf(timeout, 8_000))).to.deep.equal([7_000, 0, 5_000, 7_000]);
    expect([-1, 501, 90_000, Infinity].map((ms) => pollMsOf(null, ms))).to.deep.equal([0, 250, 30_000, 0]);
  });

  it("announces and enforces its maxMessageSize", async () => {
    cluster.proxy.sends.bodyBytesMax = 3;
    const [{ settings }] = await cluster.call("Telemetry", { settings: { publishing: { topics: [] } } });
    expect(settings.publishing.maxBodySize).to.equal(3);
    expect((await send(messageOf("abc"))).status.code).to.equal(ok);
    expect((await send(messageOf("abcd"))).status.code).to.equal(41_301);
  });

  it("gives a consumer the settings of its group", async () => {
    const settingsOf = async (name: string) => {
      const subscription = { group: { name }, subscriptions: [{ topic: { name: "t" } }] };
      return (await cluster.call("Telemetry", { settings: { clientType: 2, subscription } }))[0].settings;
    };
    const own = { consumeMessageOrderly: true, retryMaxTimes: 2, groupRetryPolicy: { type: "EXPONENTIAL" } };
    cluster.broker.ask(requests.createConsumerGroup, {}, toJson({ groupName: "own", ...own }));
    expect(await settingsOf("own")).to.nested.include({
      "subscription.fifo": true,
      "subscription.receiveBatchSize": 1,
      "backoffPolicy.maxAttempts": 3,
      "backoffPolicy.exponentialBackoff.initial.seconds": 5,
    });
    expect(await settingsOf("usual")).to.nested.include({
      "subscription.fifo": false,
      "backoffPolicy.maxAttempts": 17,
      "backoffPolicy.customizedBackoff.next[15].seconds": 1_800,
    });
  });

  it("serves a consumer that chooses its offsets", async () => {
    await send(messageOf("a"), messageOf("b"), messageOf("c"));
    const call = async (method: string, more: object = {}) =>
      (await cluster.call(method, { ...queue, ...more }))[0];
    const pull = async (offset: number) =>
      (await cluster.call("PullMessage", { ...queue, offset, batchSize: 8 })).map(
        ({ status, message, nextOffset }) => status?.code ?? message?.body.toString() ?? nextOffset,
      );
    expect((await call("GetOffset")).status.code).to.equal(40_404);
    expect(await pull(1)).to.deep.equal([ok, "b", "c", 3]);
    expect(await pull(3)).to.deep.equal([ok, 3]);
    expect(await pull(9)).to.deep.equal([40_019, 3]);
    await call("UpdateOffset", { offset: 2 });
    expect((await call("GetOffset")).offset).to.equal(2);
    expect((await call("QueryOffset", { queryOffsetPolicy: 1 })).offset).to.equal(3);
  });

  describe("with mutated requests", () => {
    /**
     * A call for a broker group that does not exist waits until the proxy gives up, so calls run
     * concurrently.
     */
    async function survives(calls: readonly (readonly [string, object])[]): Promise<void> {
      const answered = calls.map(async ([method, request]) => {
        let bytes: Buffer;
        try {
          bytes = messagingService[method].requestSerialize(request);
        } catch {
          // Protobuf has no way to send this type here.
          return;
        }
        const [first] = await cluster.call(method, bytes);
        const asksNothing =
          method === "Telemetry" && !messagingService[method].requestDeserialize(bytes).settings;
        if (!asksNothing) expect(first?.status?.code, method).to.be.at.least(ok);
      });
      await Promise.all(answered);
      expect(cluster.contained).to.deep.equal([]);
      expect((await send(messageOf("hello", {}, "other"))).status.code).to.equal(ok);
      expect(await received("other")).to.deep.equal(["hello"]);
    }

    it("is given a valid request of every method to begin with", async () => {
      expect(validCalls.map(([method]) => method)).to.have.members(Object.keys(messagingService));
      await send(messageOf("first"));
      for (const [method, request] of validCalls)
        expect((await cluster.call(method, request))[0].status.code, method).to.equal(
          method === "EndTransaction" ? 40_008 : ok,
        );
    });

    it("answers every change of a single field, and works afterwards @slow", () =>
      survives(
        validCalls.flatMap(([method, request]) =>
          mutationsOf(request).map((change) => [method, mutated(request, change)] as const),
        ),
      ));

    it("answers random requests with several changes, and works afterwards @slow", async () =>
      survives((await fc.sample(mutatedSequences(validCalls), { numRuns: 60 })).flat()));
  });

  it("delivers only committed transactions that match an SQL filter", async () => {
    const end = async (messageId: string, transactionId: string, resolution: number) =>
      (
        await cluster.call("EndTransaction", { topic: { name: "t" }, messageId, transactionId, resolution })
      )[0].status.code;
    const begin = async (messageId: string, tag: string) =>
      (await send(messageOf(messageId, { messageId, messageType: 4, tag }))).entries[0].transactionId;
    const [a, b, c] = [await begin("a", "x"), await begin("b", "x"), await begin("c", "y")];
    const results = [await end("b", a, 2), await end("a", a, 1), await end("b", b, 2), await end("b", b, 1)];
    expect([...results, await end("c", c, 1)]).to.deep.equal([40_008, ok, ok, 40_008, ok]);
    const receive = (expression: string) =>
      cluster.call("ReceiveMessage", { ...receiveOf("t"), filterExpression: { type: 2, expression } });
    expect((await receive("colour ="))[0].status.code).to.equal(40_010);
    const parts = await receive("colour = 'red' AND TAGS <> 'y'");
    expect(parts.flatMap(({ message }) => (message ? [`${message.body}`] : []))).to.deep.equal(["a"]);
  });

  it("keeps the order of a message group when a message has to be sent again", async () => {
    cluster.broker.faults.push("pending-full");
    const texts = ["one", "two", "three"];
    const { status } = await send(...texts.map((text) => messageOf(text, { messageGroup: "m" })));
    expect(status.code).to.equal(ok);
    expect(cluster.broker.pull("t").map(textOf)).to.deep.equal(texts);
  });

  it("keeps a consumer waiting through a change of leader late in its poll @slow", async function () {
    this.timeout(30_000);
    cluster.isPaused = true;
    const poll = cluster.call("ReceiveMessage", { ...receiveOf("t"), longPollingTimeout: { seconds: 20 } });
    await sleep(3_500);
    const { broker } = cluster;
    const { self } = broker.broker.options;
    broker.elect("other");
    broker.elect(self);
    cluster.isPaused = false;
    await send(messageOf("after"));
    expect((await poll).flatMap(({ message }) => (message ? [`${message.body}`] : []))).to.deep.equal([
      "after",
    ]);
  });

  it("reports a broker that stays overloaded as too many requests, and stores nothing", async () => {
    cluster.broker.faults.push(...Array(4).fill("pending-full"));
    expect((await send(messageOf("refused"))).status.code).to.equal(42_900);
    expect(cluster.broker.pull("t")).to.deep.equal([]);
  });

  it("stores nothing of a request with an invalid message, and reports mixed results per message", async () => {
    const invalid = await send(messageOf("valid"), messageOf("long", { tag: "订".repeat(12_000) }));
    expect([invalid.status.code, cluster.broker.pull("t").length]).to.deep.equal([43_101, 0]);
    const mixed = await send(messageOf("stored"), messageOf("lost", {}, "unknown"));
    expect([mixed, ...mixed.entries].map(({ status }) => status.code)).to.deep.equal([30_000, ok, 40_402]);
  });

  it("does not refuse a send that an earlier attempt may have stored", async () => {
    cluster.broker.faults.push("outcome-unknown", "entry-too-large");
    expect((await send(messageOf("uncertain"))).status.code).to.equal(50_400);
    expect(cluster.broker.pull("t").map(textOf)).to.deep.equal(["uncertain"]);
  });

  it("reports a push consumer's change of the invisible time as a failure, but not a simple consumer's", async () => {
    const client = { "x-mq-client-id": "push" };
    await cluster.call("Telemetry", { settings: { clientType: 2, subscription: {} } }, client);
    const counts = [];
    for (const autoRenew of [false, true]) {
      await send(messageOf("job"));
      const parts = await cluster.call("ReceiveMessage", { ...receiveOf("t"), autoRenew }, client);
      const { receiptHandle } = parts.find(({ message }) => message).message.systemProperties;
      const change = { group: { name: "g" }, topic: { name: "t" }, invisibleDuration: { seconds: 40_000 } };
      await cluster.call("ChangeInvisibleDuration", { ...change, receiptHandle }, client);
      const [{ inFlight, retrying }] = cluster.broker.broker.groupCounts("t").counts;
      counts.push([inFlight, retrying]);
    }
    expect(counts).to.deep.equal([
      [1, 0],
      [1, 1],
    ]);
  });

  it("redelivers the messages of a push consumer's receive call once it repeats that call", async () => {
    const client = { "x-mq-client-id": "push" };
    await cluster.call("Telemetry", { settings: { clientType: 2, subscription: {} } }, client);
    const receive = async (attemptId: string): Promise<string[]> => {
      const request = { ...receiveOf("t"), autoRenew: true, attemptId, longPollingTimeout: { seconds: 5 } };
      const parts = await cluster.call("ReceiveMessage", request, client);
      return parts.flatMap(({ message }) => (message ? [`${message.body}`] : []));
    };
    await send(messageOf("lost"));
    expect(await receive("first")).to.deep.equal(["lost"]);
    expect(await receive("second")).to.deep.equal([]);
    expect(await receive("first")).to.deep.equal(["lost"]);
  });

  it("delivers the messages of a pop whose outcome was unknown, at their first attempt", async () => {
    await received("t");
    await send(messageOf("taken"));
    cluster.broker.faults.push("outcome-unknown");
    const attempts = [];
    for (let calls = 0; calls < 20 && attempts.length === 0; calls++)
      for (const { message } of await cluster.call("ReceiveMessage", receiveOf("t")))
        if (message) attempts.push(message.systemProperties.deliveryAttempt);
    expect([cluster.broker.faults, attempts]).to.deep.equal([[], [1]]);
  });

  it("delivers the neighbours of a message that decompresses to more than gRPC carries", async () => {
    cluster.broker.send("t", "before");
    cluster.broker.ask(
      requests.sendMessageV2,
      { b: "t", e: "0", f: "1" },
      deflateSync(Buffer.alloc(9 * mebibyte)),
    );
    cluster.broker.send("t", "after");
    expect(await received("t")).to.deep.equal(["before", "after"]);
  });

  it("accepts a request of 8 MiB as sent, and of 16 MiB after decompression @slow", async () => {
    const body = Buffer.alloc(3.5 * mebibyte);
    const [plain, compressed] = [messageOf(body), messageOf(gzipSync(body), { bodyEncoding: 2 })];
    const refused = await send(plain, plain, plain).catch((error) => error);
    expect(refused.message).to.contain("RESOURCE_EXHAUSTED");
    expect((await send(...Array(5).fill(compressed))).status.code).to.equal(41_301);
    expect(cluster.broker.state.queue("t", 0).end).to.equal(0);
    expect((await send(plain, plain, compressed, compressed)).status.code).to.equal(ok);
  });

  const sendCompressed = (body: Uint8Array, properties = "") =>
    cluster.broker.ask(requests.sendMessageV2, { b: "t", e: "0", f: "1", i: properties }, deflateSync(body));

  it("keeps a large body compressed for the Node.js client, which receives at most 4 MiB", async () => {
    const large = Buffer.alloc(6 * mebibyte, "abc");
    sendCompressed(large);
    sendCompressed(Buffer.from("small"));
    const messagesFor = async (language: string) =>
      (await cluster.call("ReceiveMessage", receiveOf("t", language), { "x-mq-language": language })).flatMap(
        ({ message }) => message ?? [],
      );
    const [plain] = await messagesFor("JAVA");
    expect(large.equals(plain.body)).to.equal(true);
    cluster.connect(undefined, { "grpc.max_receive_message_length": 4 * mebibyte });
    const [{ body, systemProperties }, small] = await messagesFor("HTTP");
    expect([systemProperties.bodyEncoding, `${small.body}`]).to.deep.equal([2, "small"]);
    expect(large.equals(gunzipSync(body))).to.equal(true);
    expect(systemProperties.bodyDigest.checksum).to.equal(
      createHash("md5").update(body).digest("hex").toUpperCase(),
    );
  });

  it("dead-letters an undeliverable message immediately, so that its message group advances", async () => {
    sendCompressed(Buffer.alloc(9 * mebibyte), "__SHARDINGKEY\u0001k");
    cluster.broker.send("t", "same group", { __SHARDINGKEY: "k" });
    cluster.broker.send("t", "no group");
    expect(await received("t")).to.deep.equal(["no group"]);
    for (let n = 0; n < 500 && cluster.broker.state.queue("%DLQ%g", 0).end === 0; n++) await sleep(10);
    expect(await received("t")).to.deep.equal(["same group"]);
    expect(cluster.broker.pull("%DLQ%g")).to.have.length(1);
  });

  it("does not copy an undeliverable message again if a group reads its own dead letters", async () => {
    sendCompressed(Buffer.alloc(9 * mebibyte));
    await cluster.register(["t", "%DLQ%g"]);
    await received("t");
    for (let n = 0; n < 500 && cluster.broker.state.queue("%DLQ%g", 0).end === 0; n++) await sleep(10);
    const statusOfReceive = async () => (await cluster.call("ReceiveMessage", receiveOf("%DLQ%g")))[0].status;
    expect((await statusOfReceive()).code).to.equal(ok);
    expect((await statusOfReceive()).code).to.equal(40_401);
    expect(cluster.broker.state.queue("%DLQ%g", 0).end).to.equal(1);
  });

  it("has a broker client that keeps large requests in order and does not retain the caller's buffer", async () => {
    const client = new RemotingClient();
    const body = new Uint8Array(3 * mebibyte);
    const asked = [1, 2, 3, 4].map((n) =>
      client.send(cluster.addresses.broker, requests.sendMessageV2, { b: "t", e: "0" }, body.fill(n), 60_000),
    );
    await Promise.all(asked).finally(() => client.close());
    expect([0, 1, 2, 3].map((offset) => cluster.broker.pull("t", offset)[0]?.body[0])).to.deep.equal([
      1, 2, 3, 4,
    ]);
  });
});
