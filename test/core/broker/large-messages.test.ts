import { expect } from "chai";
import { ByteWriter } from "#core/base/bytes";
import { kibibyte, mebibyte, second } from "#core/base/units";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import {
  commitLogOffsetOf,
  decodeMessages,
  encodeMessage,
  joinProperties,
  propertiesOf,
} from "#core/broker/protocol/message";
import { type MessageNote, messageEntry, topicEntry, topicWithDefaults } from "#core/broker/state/entries";
import { InProcessBroker, textOf } from "./support/own-broker.ts";

const host = { ip: "127.0.0.1", port: 1 };
const sendFields = { b: "t", c: "TBW102", e: "0" };
const take = { consumerGroup: "g", topic: "t", maxMsgNums: "32", invisibleTime: "60000", pollTime: "0" };

/** A message as earlier versions stored it, without today's checks. */
function stored(body: Uint8Array, properties: Record<string, string>, note: MessageNote = {}): Uint8Array {
  const fixed = { topic: "t", queue: 0, flag: 0, sysFlag: 0, bornAt: 1, storedAt: 1, reconsumed: 0 };
  const message = {
    ...fixed,
    bornHost: host,
    storeHost: host,
    body,
    properties: joinProperties(Object.entries(properties)),
  };
  return messageEntry(encodeMessage(message), { queues: 1, ...note });
}

/** Decodes the messages of a response as Java does, with a signed properties length. */
function javaTexts(answer: Uint8Array): string[] {
  const bytes = Buffer.from(answer);
  const texts: string[] = [];
  for (let at = 0; at < bytes.length;) {
    const bodyEnd = at + 88 + bytes.readInt32BE(at + 84);
    texts.push(bytes.toString("utf8", at + 88, bodyEnd));
    const topicEnd = bodyEnd + 1 + bytes.readInt8(bodyEnd);
    const end = topicEnd + 2 + bytes.readInt16BE(topicEnd);
    expect(end, "the properties end with the message").to.equal(at + bytes.readInt32BE(at));
    at = end;
  }
  return texts;
}

function batchOf(count: number, body: Uint8Array, properties: Uint8Array = new Uint8Array(0)): Uint8Array {
  const w = new ByteWriter();
  for (let n = 0; n < count; n++)
    w.raw(new Uint8Array(16)).bytes(body).u16(properties.length).raw(properties);
  return w.finish();
}

describe("a broker and long properties", () => {
  it("counts them in bytes, in a batch too", () => {
    const broker = new InProcessBroker();
    expect(broker.send("t", "wide", { note: "订".repeat(12_000) }).code).to.equal(
      responseCodes.illegalMessage,
    );
    expect(broker.send("t", "over", { note: "x".repeat(32_763) }).code).to.equal(
      responseCodes.illegalMessage,
    );
    // Each of these bytes is stored as three.
    const invalid = batchOf(1, Uint8Array.of(1), new Uint8Array(12_000).fill(0xff));
    expect(broker.ask(requests.sendBatch, sendFields, invalid).code).to.equal(responseCodes.illegalMessage);
    expect(broker.send("t", "at the limit", { note: "x".repeat(32_762) }).code).to.equal(
      responseCodes.success,
    );
    expect(broker.pull("t").map(({ properties }) => properties.length)).to.deep.equal([32_767]);
  });

  for (const characters of [12_000, 30_000])
    it(`delivers a stored message with ${3 * characters} bytes of properties, and its neighbours`, () => {
      const broker = new InProcessBroker();
      const note = "订".repeat(characters);
      broker.send("t", "before");
      const place = broker.store(stored(Buffer.from("long"), { note, KEYS: "k", small: "kept" }));
      broker.send("t", "after");
      const { body } = broker.ask(requests.pullMessage, { topic: "t", queueId: "0", queueOffset: "0" });
      expect(javaTexts(body)).to.deep.equal(["before", "long", "after"]);
      const delivered = Object.fromEntries(propertiesOf(decodeMessages(body)[1]?.properties ?? ""));
      expect(delivered).to.deep.equal({ KEYS: "k", small: "kept", PROPERTIES_OMITTED: "1" });
      expect(javaTexts(broker.ask(requests.queryMessage, { topic: "t", key: "k" }).body)).to.deep.equal([
        "long",
      ]);
      expect(javaTexts(broker.ask(requests.viewMessageById, { offset: `${place}` }).body)).to.deep.equal([
        "long",
      ]);
      const popped = decodeMessages(broker.ask(requests.popMessage, take).body);
      expect(propertiesOf(popped[1]?.properties ?? "").get("note"), "gRPC has no such limit").to.equal(note);
    });

  it("delivers a dead letter whose added properties exceed the limit", () => {
    const broker = new InProcessBroker();
    const offset = `${commitLogOffsetOf(broker.send("t", "full", { note: "x".repeat(32_762) }).fields["msgId"] ?? "")}`;
    expect(broker.ask(requests.sendMessageBack, { group: "g", offset, delayLevel: "-1" }).code).to.equal(
      responseCodes.success,
    );
    const { body } = broker.ask(requests.pullMessage, { topic: "%DLQ%g", queueId: "0", queueOffset: "0" });
    expect(javaTexts(body)).to.deep.equal(["full"]);
  });
});

describe("a broker and delayed messages", () => {
  it("releases more bytes than one append holds, in order", () => {
    const broker = new InProcessBroker();
    const texts = Array.from({ length: 50 }, (_, n) => `${n}`);
    for (const text of texts) broker.send("t", text.padEnd(100_000), { TIMER_DELAY_MS: "1000" });
    broker.send("other", "small", { TIMER_DELAY_MS: "1000" });
    broker.faults.push(undefined, "pending-full", "outcome-unknown");
    broker.clock.pass(3 * second);
    const pulled = [0, 25].flatMap((from) =>
      broker.pull("t", from, { maxMsgNums: "25", maxMsgBytes: "4000000" }),
    );
    expect(pulled.map((one) => textOf(one).trim())).to.deep.equal(texts);
    expect(broker.state.queue("t", 0).end).to.equal(50);
    expect(broker.pull("other").map(textOf)).to.deep.equal(["small"]);
  });

  it("releases the others while some are unreadable or too large, and keeps those", () => {
    const broker = new InProcessBroker();
    broker.store(stored(new Uint8Array(5 * mebibyte), {}, { due: 1 }));
    for (let n = 0; n < 70; n++)
      broker.unreadable.add(broker.store(stored(Buffer.from("late"), {}, { due: 1 })));
    broker.send("t", "healthy", { TIMER_DELAY_MS: "100" });
    broker.clock.pass(2 * second);
    expect(broker.pull("t").map(textOf)).to.deep.equal(["healthy"]);
    broker.unreadable.clear();
    broker.clock.pass(2 * second);
    expect([broker.state.queue("t", 0).end, broker.state.delayedCount]).to.deep.equal([71, 1]);
    expect(broker.warnings).to.have.length(1);
  });

  it("does not let a producer redirect one through RocketMQ's schedule topic", () => {
    const broker = new InProcessBroker();
    broker.store(topicEntry({ ...topicWithDefaults("closed", 1), permission: 4 }));
    broker.send("SCHEDULE_TOPIC_XXXX", "smuggled", { DELAY: "1", REAL_TOPIC: "closed", REAL_QID: "0" });
    broker.clock.pass(2 * second);
    expect(broker.pull("closed")).to.deep.equal([]);
  });
});

describe("a broker and large messages", () => {
  const large = (count: number, bytes: number): InProcessBroker => {
    const broker = new InProcessBroker();
    const entry = stored(new Uint8Array(bytes), { KEYS: "k" });
    for (let n = 0; n < count; n++) broker.store(entry);
    return broker;
  };

  it("accepts only messages that it can also retry and dead-letter", () => {
    const broker = new InProcessBroker();
    const [topic, group] = ["t".repeat(127), "g".repeat(120)];
    const send = (bytes: number) =>
      broker.ask(requests.sendMessageV2, { ...sendFields, b: topic }, new Uint8Array(bytes));
    const largest = 4 * mebibyte - 576 - 91 - 127 - 15;
    expect(send(largest + 1).code).to.equal(responseCodes.illegalMessage);
    const offset = `${commitLogOffsetOf(send(largest).fields["msgId"] ?? "")}`;
    expect(broker.ask(requests.sendMessageBack, { group, offset, delayLevel: "1" }).code).to.equal(
      responseCodes.success,
    );
    const extraInfo = broker.ask(requests.popMessage, { ...take, topic, consumerGroup: group }).fields[
      "receipts"
    ];
    expect(broker.ask(requests.sendMessageBack, { consumerGroup: group, topic, extraInfo }).code).to.equal(
      responseCodes.success,
    );
    broker.clock.pass(2 * second);
    expect(["%RETRY%", "%DLQ%"].map((kind) => broker.state.queue(kind + group, 0).end)).to.deep.equal([1, 1]);
  });

  it("keeps delivering a stored message that is too large for a dead letter", () => {
    const broker = large(1, 4 * mebibyte - 120);
    for (let attempt = 1; attempt <= 19; attempt++)
      expect(broker.ask(requests.popMessage, { ...take, invisibleTime: "0" }).fields["receipts"]).to.equal(
        `0:0:${attempt}`,
      );
  });

  it("keeps delivering a dead letter to its own group, and does not copy it again", () => {
    const broker = large(1, 10);
    const pop = (topic: string) =>
      broker.ask(requests.popMessage, { ...take, topic, invisibleTime: "0" }).fields["receipts"];
    for (let attempt = 1; attempt <= 18; attempt++) pop("t");
    for (let attempt = 1; attempt <= 19; attempt++) expect(pop("%DLQ%g")).to.equal(`0:0:${attempt}`);
    expect(broker.state.queue("%DLQ%g", 0).end).to.equal(1);
  });

  it("pops more than a frame holds in several responses, without using up delivery attempts", () => {
    const broker = large(32, mebibyte);
    const receipts: string[] = [];
    for (let pops = 0; pops < 5; pops++)
      receipts.push(...(broker.ask(requests.popMessage, take).fields["receipts"]?.split(" ") ?? []));
    expect(receipts.map((one) => Number(one.split(":")[1]))).to.deep.equal([...Array(32).keys()]);
    expect(receipts.filter((one) => !one.endsWith(":1"))).to.deep.equal([]);
  });

  it("gives each message to one of several concurrent pops, as its first attempt", () => {
    const broker = large(40, 3_000_000);
    const receipts: string[] = [];
    for (let round = 0; round < 8; round++) {
      const ids = [1, 2, 3].map(() => broker.peer.post(requests.popMessage, take));
      broker.clock.pass(second);
      for (const id of ids)
        receipts.push(...(broker.peer.answers.get(id)?.fields["receipts"]?.split(" ") ?? []));
      broker.peer.answers.clear();
    }
    expect(receipts).to.have.members(Array.from({ length: 40 }, (_, offset) => `0:${offset}:1`));
    expect(broker.replayed().deliveries.save()).to.deep.equal(broker.state.deliveries.save());
  });

  it("offers messages that did not fit into a response immediately after a restart", () => {
    const broker = large(3, 3_000_000);
    expect(broker.ask(requests.popMessage, take).fields["receipts"]).to.equal("0:0:1 0:1:1");
    broker.restart();
    expect(broker.ask(requests.popMessage, take).fields["receipts"]).to.equal("0:2:2");
  });

  it("bounds a query by bytes, and reads little more than a pull returns", () => {
    const broker = large(20, mebibyte);
    expect(decodeMessages(broker.ask(requests.queryMessage, { topic: "t", key: "k" }).body)).to.have.length(
      7,
    );
    broker.reads = 0;
    expect(broker.pull("t")).to.have.length(1);
    expect(broker.reads).to.be.at.most(4);
  });

  it("reads for a slow consumer only as fast as it reads the responses", () => {
    const broker = large(1, 512 * kibibyte);
    const { peer } = broker;
    peer.reads = false;
    broker.reads = 0;
    for (let n = 0; n < 100; n++)
      peer.post(requests.pullMessage, { topic: "t", queueId: "0", queueOffset: "0" });
    broker.clock.settle();
    expect(broker.reads).to.be.below(20);
    peer.reads = true;
    peer.stream.writable();
    broker.clock.settle();
    expect([peer.isClosed, peer.answers.size]).to.deep.equal([false, 100]);
  });

  it("stores a large batch over several turns, before later sends to its queue, or not at all", () => {
    const broker = new InProcessBroker();
    const { peer } = broker;
    const invalid = Buffer.concat([
      batchOf(900, Uint8Array.of(1)),
      batchOf(1, Uint8Array.of(1), Buffer.from("TIMER_DELAY_MS\u0001x")),
    ]);
    const ids = [batchOf(1_500, Uint8Array.of(1)), invalid, batchOf(1, Uint8Array.of(2))].map((body) =>
      peer.post(requests.sendBatch, sendFields, body),
    );
    const other = peer.post(requests.sendBatch, { ...sendFields, e: "1" }, batchOf(1, Uint8Array.of(3)));
    broker.clock.pass(1_000_000);
    const responses = ids.map((id) => peer.answers.get(id));
    expect(responses.map(({ code, fields }) => [code, fields.queueOffset])).to.deep.equal([
      [0, "0"],
      [13, undefined],
      [0, "1500"],
    ]);
    expect(
      peer.answers.get(other).fields.msgId < responses[0].fields.msgId,
      "another queue does not wait",
    ).to.equal(true);
    broker.faults.push(...Array(8).fill(undefined), "not-leader");
    const partly = broker.ask(requests.sendBatch, sendFields, batchOf(513, Uint8Array.of(1)));
    expect([partly.code, partly.fields.outcome]).to.deep.equal([1, "unknown"]);
  });

  it("stores a batch that takes more than one append, and nothing of one that is too large", () => {
    const broker = new InProcessBroker();
    expect(broker.ask(requests.sendBatch, sendFields, batchOf(16_001, Uint8Array.of(1))).code).to.equal(
      responseCodes.illegalMessage,
    );
    expect(broker.state.queue("t", 0).end).to.equal(0);
    expect(broker.ask(requests.sendBatch, sendFields, batchOf(64, new Uint8Array(65_500))).code).to.equal(
      responseCodes.success,
    );
    expect(broker.state.queue("t", 0).end).to.equal(64);
  });

  it("stores more offset commits than one entry holds", () => {
    const broker = new InProcessBroker();
    const [topic, consumerGroup] = ["t".repeat(127), "g".repeat(120)];
    broker.send(topic, "first");
    for (let queueId = 0; queueId < 15_000; queueId++)
      broker.peer.post(requests.updateConsumerOffset, { consumerGroup, topic, queueId, commitOffset: "1" });
    broker.clock.pass(second);
    expect([...broker.state.positions()]).to.have.length(15_000);
  });

  it("creates no more topics than a registration holds, by any request", () => {
    const broker = new InProcessBroker();
    const named = (n: number): string => `${n}`.padEnd(127, "x");
    let count = 0;
    while (broker.state.admitsTopic("new")) broker.store(topicEntry(topicWithDefaults(named(count++), 1)));
    expect(count).to.be.within(30_000, 40_000);
    expect(broker.send("new", "text").code).to.equal(responseCodes.forbidden);
    expect(broker.ask(requests.createTopic, { topic: "new" }).code).to.equal(responseCodes.forbidden);
    expect(broker.ask(requests.popMessage, { ...take, topic: named(0) }).code).to.equal(
      responseCodes.forbidden,
    );
    expect(broker.send(named(0), "text").code).to.equal(responseCodes.success);
    broker.ask(requests.deleteTopicInBroker, { topic: named(0) });
    expect(broker.send("new", "text").code).to.equal(responseCodes.success);
  });
});
