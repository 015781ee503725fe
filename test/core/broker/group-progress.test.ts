import { expect } from "chai";
import { second } from "#core/base/units";
import { defaultConsumerSettings } from "#core/broker/consume/consumer-settings";
import { requests } from "#core/broker/protocol/codes";
import { decodeMessages, propertyOf } from "#core/broker/protocol/message";
import { fromJson, takeEntry } from "#core/broker/state/entries";
import { InProcessBroker, textOf } from "./support/own-broker.ts";

const consumerGroup = "g";
const retryTopic = "%RETRY%g";

function setUp(settings = {}) {
  const broker = new InProcessBroker();
  broker.consumerSettings = { ...defaultConsumerSettings, ...settings };
  broker.restart();
  const ask = (code, topic, fields = {}) =>
    broker.ask(
      code,
      Object.fromEntries(
        Object.entries({ consumerGroup, topic, ...fields }).map(([name, value]) => [name, String(value)]),
      ),
    );
  const send = (topic, ...texts) => {
    for (const text of texts) expect(broker.send(topic, text, { UNIQ_KEY: `id-${text}` }).code).to.equal(0);
  };
  const pop = (topic, fields = {}) => {
    const response = ask(requests.popMessage, topic, { maxMsgNums: 32, invisibleTime: 600_000, ...fields });
    const receipts = response.fields.receipts?.split(" ") ?? [];
    return decodeMessages(response.body).map((message, at) => ({
      ...message,
      text: textOf(message),
      extraInfo: receipts[at],
      attempt: Number(receipts[at].split(":")[2]),
    }));
  };
  const settle = (code, { topic, extraInfo }, fields = {}) => ask(code, topic, { extraInfo, ...fields }).code;
  const ack = (message) => expect(settle(requests.ackMessage, message)).to.equal(0);
  const fail = (message, invisibleTime) =>
    expect(settle(requests.changeInvisibleTime, message, { invisibleTime, retry: true })).to.equal(0);
  const offsetIn = (topic) => Number(ask(requests.queryConsumerOffset, topic, { queueId: 0 }).fields.offset);
  const commit = (topic, commitOffset) =>
    expect(ask(requests.updateConsumerOffset, topic, { queueId: 0, commitOffset }).code).to.equal(0);
  /** As a remoting consumer that starts. */
  const pull = (topic, fields = {}) => {
    const request = { queueId: 0, queueOffset: offsetIn(topic), maxMsgNums: 32, sysFlag: 0, ...fields };
    const response = ask(requests.pullMessage, topic, request);
    return { messages: decodeMessages(response.body), next: Number(response.fields.nextBeginOffset) };
  };
  /** Consumes a topic as a remoting consumer, and fails every message. */
  const sendAllBack = (topic) => {
    const { messages, next } = pull(topic);
    for (const { commitLogOffset } of messages)
      expect(
        broker.ask(requests.sendMessageBack, { group: "g", offset: String(commitLogOffset), delayLevel: "1" })
          .code,
      ).to.equal(0);
    commit(topic, next);
  };
  const counts = (topic) => fromJson(broker.ask(requests.getGroupCounts, { topic }).body).counts[0];
  return { broker, send, pop, settle, ack, fail, offsetIn, commit, pull, sendAllBack, counts };
}

const numbers = (count, from = 0) => Array.from({ length: count }, (_, at) => String(from + at));
const texts = (messages) => messages.map(textOf);

describe("messages that wait for a retry", () => {
  /** Opens deliveries as pops do, without the cost of their responses. */
  function failMany({ broker }, count, invisibleMs) {
    const part = Buffer.alloc(23);
    part.writeUInt32BE(23);
    part.writeUInt32BE(1, 16);
    const fields = { b: "t", c: "TBW102", d: "1", e: "0", i: "", m: "true" };
    expect(broker.ask(requests.sendBatch, fields, Buffer.concat(Array(count).fill(part))).code).to.equal(0);
    const scans = [
      {
        queue: 0,
        offset: 0,
        commitLogOffset: broker.state.queue("t", 0).oldest.commitLogOffset,
        runs: [count, 0],
      },
    ];
    const { unacknowledgedMax } = broker.consumerSettings;
    const limit = broker.state.format >= 4 && { openMax: unacknowledgedMax };
    const now = Math.floor(broker.clock.wall() / 1_000);
    broker.store(takeEntry({ group: "g", topic: "t", countMax: count, now, invisibleMs, scans, ...limit }));
    expect(broker.state.deliveries.of("g", "t").open.size).to.equal(count);
  }

  for (const maxMsgNums of [1, 32])
    it(`leave every second pop of ${maxMsgNums} to new messages when many are due`, () => {
      const group = setUp();
      failMany(group, 500, 0);
      group.send("t", "a", "b");
      const popped = numbers(4).flatMap(() => group.pop("t", { maxMsgNums, invisibleTime: 1_000 }));
      expect(texts(popped.filter(({ attempt }) => attempt === 1))).to.deep.equal(["a", "b"]);
      expect(popped).to.have.length(4 * maxMsgNums);
    });

  it("do not keep the new messages from coming from each queue in turn", () => {
    const { broker, pop } = setUp();
    for (const e of ["0", "0", "0", "1", "1", "1"]) broker.send("t", "a", {}, { d: "2", e });
    const popped = numbers(7).flatMap(() => pop("t", { maxMsgNums: 1, invisibleTime: 0 }));
    expect(popped.filter(({ attempt }) => attempt === 1).map(({ queue }) => queue)).to.deep.equal([
      0, 1, 0, 1,
    ]);
  });

  it("stop a group at the leader's limit, which is reported, and which a replica need not share", () => {
    const { broker, send, pop, ack, counts } = setUp({ unacknowledgedMax: 2 });
    send("t", "a", "b", "c");
    const popped = pop("t");
    expect([texts(popped), pop("t")]).to.deep.equal([["a", "b"], []]);
    expect(counts("t")).to.include({ waiting: 1, isStopped: true });
    expect(broker.broker.stoppedGroups).to.deep.equal([{ group: "g", topic: "t", limit: 2 }]);
    expect(broker.replayed().deliveries.of("g", "t").open.size).to.equal(2);
    ack(popped[0]);
    expect([texts(pop("t")), broker.broker.stoppedGroups]).to.deep.equal([["c"], []]);
  });

  it("are counted apart from waiting, leased and dead messages", () => {
    const { broker, send, pop, settle, fail, counts } = setUp();
    send("t", ...numbers(10));
    const [failed, renewed, dead] = pop("t", { maxMsgNums: 5, invisibleTime: 10_000 });
    fail(failed, 60_000);
    settle(requests.changeInvisibleTime, renewed, { invisibleTime: 60_000 });
    expect(settle(requests.sendMessageBack, dead)).to.equal(0);
    expect(counts("t")).to.include({ group: "g", waiting: 5, inFlight: 3, retrying: 1, dead: 1 });
    broker.clock.pass(11 * second);
    broker.restart();
    expect(counts("t")).to.include({ waiting: 5, inFlight: 1, retrying: 3, dead: 1 });
  });

  it("stay dead letters if their group does not consume their topic", () => {
    const { send, pop, settle } = setUp();
    const triage = { consumerGroup: "triage" };
    send("t", "a");
    settle(requests.sendMessageBack, pop("t")[0]);
    settle(requests.sendMessageBack, pop("%DLQ%g", triage)[0], triage);
    const [dead] = pop("%DLQ%triage", triage);
    expect(settle(requests.replayDeadLetter, dead, triage)).to.equal(17);
    expect(settle(requests.ackMessage, dead, triage), "it is still open").to.equal(0);
  });

  it("stay dead letters when those are listed, even after they have expired from their queue", () => {
    const { broker, send, pop, settle, fail, pull } = setUp();
    send("t", "a");
    settle(requests.sendMessageBack, pop("t")[0]);
    fail(pop("%DLQ%g")[0], 60_000);
    expect(broker.expireAll()).to.equal(true);
    broker.clock.pass(60 * second);
    pull("%DLQ%g");
    expect([pop("t"), pop("%DLQ%g").map(({ text }) => text)]).to.deep.equal([[], ["a"]]);
  });

  it("become dead letters after the pop's maxReconsumeTimes, and start again when they are replayed", () => {
    const { send, pop, settle, ack, counts } = setUp();
    send("t", "a");
    const attempts = numbers(3).flatMap(() => pop("t", { invisibleTime: 0, maxReconsumeTimes: 1 }));
    expect(attempts.map(({ attempt }) => attempt)).to.deep.equal([1, 2]);
    const [dead] = pop("%DLQ%g");
    expect([0, 1].map(() => settle(requests.replayDeadLetter, dead))).to.deep.equal([0, 24]);
    const [again] = pop("t");
    expect(again).to.include({ topic: "t", text: "a", attempt: 1 });
    expect(propertyOf(again.properties, "UNIQ_KEY")).to.equal("id-a");
    expect(settle(requests.replayDeadLetter, again)).to.equal(13);
    ack(again);
    expect(counts("t")).to.include({ waiting: 0, inFlight: 0, retrying: 0, dead: 0 });
  });
});

describe("an acknowledgement of several messages", () => {
  it("takes one entry, and names the stale receipts", () => {
    const { broker, send, pop, ack, counts } = setUp();
    send("t", "a", "b", "c");
    const popped = pop("t");
    ack(popped[1]);
    const { position } = broker.state;
    const receipts = popped.map(({ extraInfo }) => extraInfo).join(" ");
    const { fields } = broker.ask(requests.ackMessages, { consumerGroup, topic: "t", receipts });
    expect([fields.stale, broker.state.position]).to.deep.equal([popped[1].extraInfo, position + 1]);
    expect(counts("t")).to.include({ inFlight: 0 });
  });
});

describe("a group that changes from pops to pulls", () => {
  it("keeps counting the attempts of a message that fails again", () => {
    const { broker, send, pop, sendAllBack } = setUp();
    send("t", "a");
    for (const _ of numbers(3)) pop("t", { invisibleTime: 0 });
    sendAllBack("t");
    broker.clock.pass(2 * second);
    expect(pop("t").map(({ attempt }) => attempt)).to.deep.equal([5]);
  });

  it("continues after the acknowledged messages, and back again", () => {
    const { send, pop, ack, commit, pull, offsetIn } = setUp();
    send("t", ...numbers(20));
    commit("t", 10);
    pop("t").forEach(ack);
    send("t", "20", "21");
    expect(offsetIn("t")).to.equal(20);
    expect(texts(pull("t").messages)).to.deep.equal(["20", "21"]);
    // A consumer that has not noticed the progress takes none of it back.
    commit("t", 10);
    expect(offsetIn("t")).to.equal(20);
    commit("t", 21);
    expect(texts(pop("t"))).to.deep.equal(["21"]);
  });

  it("gets the unacknowledged messages with their attempts, and none between them", () => {
    const { send, pop, ack, fail, commit, pull } = setUp();
    send("t", ...numbers(20));
    for (const message of pop("t"))
      if (["3", "9", "15"].includes(message.text)) fail(message, message.text === "3" ? 0 : 600_000);
      else ack(message);
    expect(texts(pop("t"))).to.deep.equal(["3"]);
    send("t", "20");
    const first = pull("t", { maxMsgNums: 2 });
    expect(first.messages.map((one) => [textOf(one), one.reconsumed])).to.deep.equal([
      ["3", 2],
      ["9", 1],
    ]);
    commit("t", 4);
    expect(texts(pull("t", { queueOffset: first.next }).messages)).to.deep.equal(["15", "20"]);
    expect(texts(pull("t").messages)).to.deep.equal(["9", "15", "20"]);
    expect(pull("t", { queueOffset: 0 }).messages, "a seek skips nothing").to.have.length(21);
    commit("t", 21);
    expect(pop("t")).to.deep.equal([]);
  });

  it("gets a retry that has expired from its queue through the retry topic", () => {
    const { broker, send, pop, fail, commit, pull } = setUp();
    send("t", "old");
    fail(pop("t")[0], 60_000);
    expect(broker.expireAll()).to.equal(true);
    send("t", "new");
    expect(texts(pull("t").messages)).to.deep.equal(["new"]);
    // Commits may arrive out of order.
    for (const offset of [2, 1, 2]) commit("t", offset);
    broker.clock.pass(60 * second);
    pull("t");
    expect(pull(retryTopic).messages.map((one) => [textOf(one), one.reconsumed])).to.deep.equal([["old", 1]]);
    expect(broker.state.deliveries.of("g", "t").open.size).to.equal(0);
  });
});

describe("a group that changes from pulls to pops", () => {
  function withRetries() {
    const group = setUp();
    group.send("other", "x");
    group.send("t", "a", "b");
    for (const topic of ["other", "t"]) group.sendAllBack(topic);
    expect(group.counts("t")).to.include({ waiting: 0, retrying: 2 });
    return group;
  }

  it("gets each topic's retries from a pop of that topic, once they are due", () => {
    const { broker, pop, ack, fail, settle, counts, offsetIn } = withRetries();
    expect(pop("t")).to.deep.equal([]);
    const popped = pop("t", { pollTime: 5_000 });
    expect(popped.map(({ topic, text, attempt }) => [topic, text, attempt])).to.deep.equal([
      ["t", "a", 2],
      ["t", "b", 2],
    ]);
    expect(propertyOf(popped[0].properties, "UNIQ_KEY")).to.equal("id-a");
    expect(
      [counts("t"), counts("other")].map(({ inFlight, retrying }) => [inFlight, retrying]),
    ).to.deep.equal([
      [2, 0],
      [0, 1],
    ]);
    broker.restart();
    ack(popped[0]);
    fail(popped[1], 0);
    const [again] = pop("t");
    expect(again).to.include({ text: "b", attempt: 3 });
    expect(settle(requests.sendMessageBack, again)).to.equal(0);
    expect(
      broker.pull("%DLQ%g").map(({ properties }) => propertyOf(properties, "RETRY_TOPIC")),
    ).to.deep.equal(["t"]);
    const others = pop("other");
    expect(texts(others)).to.deep.equal(["x"]);
    others.forEach(ack);
    expect(offsetIn(retryTopic)).to.equal(3);
  });

  it("wakes a waiting pop at once when a retry is given back", () => {
    const { broker, pop, fail } = withRetries();
    const [retry] = pop("t", { pollTime: 5_000 });
    const fields = { consumerGroup, topic: "t", invisibleTime: "1000", pollTime: "30000" };
    const waiting = broker.peer.post(requests.popMessage, fields, new Uint8Array());
    broker.clock.settle();
    fail(retry, 0);
    expect(texts(decodeMessages(broker.peer.answers.get(waiting).body))).to.deep.equal(["a"]);
  });

  it("leaves to a remoting consumer the retries that no pop has acknowledged", () => {
    const { pop, ack, pull, commit } = withRetries();
    ack(pop("t", { pollTime: 5_000 })[0]);
    const { messages, next } = pull(retryTopic);
    expect(texts(messages)).to.deep.equal(["x", "b"]);
    commit(retryTopic, next);
    expect(pop("other")).to.deep.equal([]);
  });

  it("forgets the retries of a topic that it no longer pops when they expire", () => {
    const { broker, pop, ack } = withRetries();
    pop("t", { pollTime: 5_000 }).forEach(ack);
    const { open } = broker.state.deliveries.of("g", retryTopic);
    expect([broker.expireAll(), open.size]).to.deep.equal([true, 1]);
    broker.clock.pass(601 * second);
    expect([broker.expireAll(), open.size]).to.deep.equal([true, 0]);
  });
});
