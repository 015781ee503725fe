import { expect } from "chai";
import * as fc from "fast-check";
import { second } from "#core/base/units";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { decodeMessages } from "#core/broker/protocol/message";
import { toJson, topicEntry } from "#core/broker/state/entries";
import { InProcessBroker, textOf } from "./support/own-broker.ts";
import { bodiesIn, commit, half, idIn } from "./support/shorthands.ts";

const { illegalOperation: refused, notServing } = responseCodes;
const anyQueue = { e: "-1" };
const force = { attributes: "+force=true" };

describe("a change of a topic's queues", () => {
  let broker: InProcessBroker;
  const counts = (read: number, write: number) => ({
    topic: "t",
    readQueueNums: `${read}`,
    writeQueueNums: `${write}`,
  });
  const resize = (read: number, write = read, more = {}) =>
    broker.ask(requests.createTopic, { ...counts(read, write), ...more });
  const keyed = (key: string, text = key, properties = {}) =>
    broker.send("t", text, { __SHARDINGKEY: key, ...properties }, anyQueue);
  const pop = (consumerGroup = "g", maxMsgNums = "32") =>
    broker.ask(requests.popMessage, { consumerGroup, topic: "t", invisibleTime: "60000", maxMsgNums });
  const settle = ({ fields }, consumerGroup = "g"): void => {
    for (const extraInfo of fields.receipts?.split(" ") ?? [])
      broker.ask(requests.ackMessage, { consumerGroup, topic: "t", extraInfo });
  };
  const drain = (group = "g"): string[] => {
    const popped = pop(group);
    settle(popped, group);
    return popped.code === 0 ? [...bodiesIn(popped), ...drain(group)] : [];
  };
  /** Appends the entry with which a leader of 0.5 removed queues by force. */
  const removeAsEarlierRelease = (queues: number): void => {
    const topic = {
      name: "t",
      readQueues: queues,
      writeQueues: queues,
      permission: 6,
      isForced: true,
    } as const;
    broker.store(topicEntry(topic));
  };
  beforeEach(() => {
    broker = new InProcessBroker();
    resize(4);
  });

  it("is refused until the messages of the removed queues are settled and have expired", () => {
    broker.send("t", "last queue", {}, { e: "3" });
    expect(resize(4, 2).code).to.equal(0);
    expect(resize(2)).to.include({ code: refused });
    expect(resize(2).remark).to.match(/queue 3 .* no consumer group .* \+force=true/);
    const [own, other] = [pop(), pop("other")];
    settle(own);
    expect(resize(2).remark).to.include("the group other");
    const topicConfigList = [{ topicName: "t", readQueueNums: 2, writeQueueNums: 2, perm: 6 }];
    expect(broker.ask(requests.createTopics, {}, toJson({ topicConfigList })).code).to.equal(refused);
    settle(other, "other");
    expect(resize(2).remark).to.match(/every consumer group has finished .* starts later/);
    expect(drain("late")).to.deep.equal(["last queue"]);
    broker.expireAll();
    expect(resize(2).code).to.equal(0);
  });

  it("can be forced to reorder messages, but not to remove a queue that has any", () => {
    broker.send("t", "ordered", { __SHARDINGKEY: "k" }, { e: "3" });
    expect(resize(2, 2, force)).to.include({ code: refused });
    expect(resize(2, 2, force).remark).to.include("cannot be forced");
    expect(resize(4, 2).code).to.equal(refused);
    expect(resize(4, 2, force).code).to.equal(0);
    expect(broker.state.topics.get("t")).to.have.keys(
      "name",
      "readQueues",
      "writeQueues",
      "permission",
      "mixesHashes",
    );
    expect(drain()).to.deep.equal(["ordered"]);
    expect(resize(2, 2, force).code).to.equal(refused);
    broker.expireAll();
    expect(resize(2, 2, force).code).to.equal(0);
  });

  it("is refused for a removed queue before it is for order, with a remedy that works", () => {
    broker.send("t", "ordered", { __SHARDINGKEY: "k" }, { e: "0" });
    broker.send("t", "last queue", {}, { e: "3" });
    const remedy = /^cannot remove queue 3 .* keep the 4 read queues and add the attribute \+force=true/;
    expect(resize(2).remark).to.match(remedy);
    expect(resize(2, 2, force).remark).to.match(remedy);
    expect(bodiesIn(pop())).to.have.length(2);
    expect(resize(2, 2, force).remark).to.match(remedy);
    expect(resize(4, 2, force).code).to.equal(0);
  });

  it("does not remove a queue by force while a message is on its way to it", () => {
    const ids = [
      broker.peer.post(requests.sendMessageV2, { b: "t", e: "3" }),
      broker.peer.post(requests.createTopic, { ...counts(2, 2), ...force }),
    ];
    broker.clock.settle();
    expect(ids.map((id) => broker.peer.answers.get(id).code)).to.deep.equal([0, refused]);
    expect(drain()).to.have.length(1);
  });

  it("does not remove a queue by force from a topic that a send is creating", () => {
    const ids = [
      broker.peer.post(requests.sendMessageV2, { b: "new", c: "TBW102", d: "4", e: "3" }),
      broker.peer.post(requests.createTopic, { ...counts(2, 2), topic: "new", ...force }),
    ];
    broker.clock.settle();
    expect(ids.map((id) => broker.peer.answers.get(id).code)).to.deep.equal([0, refused]);
    expect(broker.pull("new", 0, { queueId: "3" })).to.have.length(1);
  });

  it("keeps the messages of queues that 0.5 removed by force", () => {
    broker.send("t", "kept", {}, { e: "3" });
    removeAsEarlierRelease(2);
    expect(drain()).to.deep.equal([]);
    resize(4);
    expect(drain()).to.deep.equal(["kept"]);
  });

  it("still redelivers the messages that were in flight in a queue that 0.5 removed by force", () => {
    broker.send("t", "in flight", {}, { e: "3" });
    pop();
    removeAsEarlierRelease(2);
    expect(broker.state.topics.get("t")?.readQueues).to.equal(2);
    broker.clock.pass(61 * second);
    expect(drain()).to.deep.equal(["in flight"]);
  });

  it("moves delayed and half messages to the remaining queues, and to that of their message group", () => {
    const keys = [..."abcdefgh"];
    for (const key of keys) keyed(key, key, { TIMER_DELAY_MS: "5000" });
    broker.send("t", "delayed", { TIMER_DELAY_MS: "5000" }, { e: "3" });
    const transaction = idIn(broker.send("t", "half", half, { e: "3" }));
    expect(resize(3).code).to.equal(0);
    broker.restart();
    expect(commit(broker, transaction)).to.equal(0);
    broker.clock.pass(6 * second);
    for (const key of keys)
      expect(broker.pull("t", 0, { queueId: keyed(key, "later").fields.queueId }).map(textOf)).to.include(
        key,
      );
    expect(drain()).to.include.members([...keys, "delayed", "half"]);
  });

  for (const queues of [1, 2, 3, 5, 8])
    it(`delivers the delayed and half messages without a key of every queue, after a change to ${queues} queues`, () => {
      const ids = [..."0123"];
      for (const e of ids) broker.send("t", `delayed ${e}`, { TIMER_DELAY_MS: "5000" }, { e });
      const transactions = ids.map((e) => idIn(broker.send("t", `half ${e}`, half, { e })));
      expect(resize(queues).code).to.equal(0);
      // A release that is refused as misplaced is repeated at once, which would never let the clock settle.
      broker.appendDelay = second / 100;
      expect(transactions.map((id) => commit(broker, id))).to.deep.equal([0, 0, 0, 0]);
      broker.clock.pass(6 * second);
      expect(drain()).to.have.members(ids.flatMap((e) => [`delayed ${e}`, `half ${e}`]));
    });

  it("stores no message in a write queue that is not read", () => {
    resize(2, 4);
    for (const key of "abcd") keyed(key);
    for (const e of ["2", "3", "-1", "-1", "-1", "-1"]) broker.send("t", e, {}, { e });
    expect(drain()).to.have.length(10);
  });

  it("waits for ordered messages, but not for others, unless the topic is marked as ordered", () => {
    keyed("k");
    const inFlight = pop();
    expect(resize(8).remark).to.match(/ordered messages that the group g has not finished/);
    expect(resize(8, 4).code, "more read queues move no message group").to.equal(0);
    settle(inFlight);
    broker.send("t", "unordered");
    expect(resize(8, 8, { order: "true" }).code).to.equal(0);
    expect(resize(16).code).to.equal(refused);
  });

  it("lets only one of a change and a concurrent send take effect", () => {
    const race = (...posts: [number, object][]): number[] => {
      const ids = posts.map(([code, fields]) => broker.peer.post(code, fields));
      broker.clock.settle();
      return ids.map((id) => broker.peer.answers.get(id).code);
    };
    const send = (fields: object): [number, object] => [requests.sendMessageV2, { b: "t", ...fields }];
    expect(race([requests.createTopic, counts(3, 3)], send({ e: "3" }))).to.deep.equal([0, notServing]);
    const ordered = send({ e: "-1", i: "__SHARDINGKEY\u0001a" });
    expect(race([requests.createTopic, counts(64, 64)], ordered)).to.deep.equal([0, notServing]);
    expect(race(ordered, [requests.createTopic, counts(128, 128)])).to.deep.equal([0, refused]);
    expect(broker.state.topics.get("t")?.writeQueues).to.equal(64);
    expect(drain()).to.have.length(1);
  });

  it("starts a remoting group at the beginning of an added queue", () => {
    const queue = { consumerGroup: "g", topic: "t" };
    broker.ask(requests.updateConsumerOffset, { ...queue, queueId: "0", commitOffset: "0" });
    resize(8);
    expect(broker.ask(requests.queryConsumerOffset, { ...queue, queueId: "7" }).fields.offset).to.equal("0");
  });

  it("does so for a group that has only popped so far, too", () => {
    broker.send("t", "popped");
    drain();
    resize(8);
    const queue = { consumerGroup: "g", topic: "t", queueId: "7" };
    expect(broker.ask(requests.queryConsumerOffset, queue).fields.offset).to.equal("0");
  });

  it("is not made by a request to create a topic if it is absent, even a concurrent one", () => {
    const ifAbsent = { topic: "new", ifAbsent: "true" };
    broker.peer.post(requests.createTopic, { ...counts(64, 64), ...ifAbsent });
    expect(
      [resize(8, 8, ifAbsent), resize(2, 2, ifAbsent)].map(({ fields }) => fields.existed),
    ).to.deep.equal(["true", "true"]);
    expect(broker.state.topics.get("new")).to.deep.equal({
      name: "new",
      readQueues: 64,
      writeQueues: 64,
      permission: 6,
      mixesHashes: true,
    });
  });

  it("waits for every message from before format 4", () => {
    resize(4);
    broker.send("t", "may be ordered");
    broker.restartInFormatOne();
    broker.formatMax = 7;
    broker.clock.pass(second);
    broker.send("t", "unordered");
    expect(resize(16).code).to.equal(refused);
    settle(pop("g", "1"));
    expect(resize(16).code).to.equal(0);
  });

  it("delivers every message, and each message group in order, whichever changes are accepted", async () => {
    const count = fc.integer({ min: 1, max: 5 });
    const step = fc.oneof(fc.constantFrom("a", "b", "c", "", "pop", "pop"), fc.tuple(count, count));
    const run = (steps: (string | [number, number])[]): void => {
      broker = new InProcessBroker();
      resize(3);
      const [sent, received]: string[][] = [[], []];
      for (const [at, one] of steps.entries())
        if (typeof one !== "string") resize(...one);
        else if (one !== "pop") {
          expect(keyed(one, `${one}:${at}`).code).to.equal(0);
          sent.push(`${one}:${at}`);
        } else {
          const popped = pop("g", "1");
          received.push(...decodeMessages(popped.body).map(textOf));
          settle(popped);
        }
      received.push(...drain());
      expect(received).to.have.members(sent);
      expect(drain("late")).to.have.members(sent);
      for (const key of "abc")
        expect(received.filter(([first]) => first === key)).to.deep.equal(
          sent.filter(([first]) => first === key),
        );
    };
    await fc.assert(fc.property(fc.array(step, { minLength: 10, maxLength: 25 }), run), { numRuns: 25 });
  });
});
