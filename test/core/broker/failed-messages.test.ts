import { expect } from "chai";
import * as fc from "fast-check";
import { entryBodyBytesMax } from "#core/base/entry";
import { second } from "#core/base/units";
import { requests } from "#core/broker/protocol/codes";
import { errorBytesMax, fitted } from "#core/broker/protocol/failure";
import { decodeMessages } from "#core/broker/protocol/message";
import { bytesOf } from "#core/broker/protocol/shapes";
import { fromJson, toJson } from "#core/broker/state/entries";
import { errorCharsMax, Failures } from "#core/broker/state/failures";
import { GroupMessages } from "#core/broker/state/group-messages";
import { StateTables } from "#core/broker/state/state-tables";
import { jobOf } from "#core/queue/job-format";
import { keptBacklogFormatVersion } from "#core/storage/format/format";
import { InProcessBroker, textOf } from "./support/own-broker.ts";

const dlq = "%DLQ%g";
const errorOf = (message: string) => ({
  name: "TypeError",
  message,
  stack: `TypeError: ${message}\n    at handler (app.js:1:1)`,
  causes: [{ name: "Error", message: "certificate has expired" }],
});

function setUp(formatMax?: number) {
  const broker = new InProcessBroker(undefined, undefined, formatMax);
  const ask = (code, topic, fields = {}) => {
    const all = Object.entries({ consumerGroup: "g", topic, ...fields });
    return broker.ask(code, Object.fromEntries(all.map(([name, value]) => [name, String(value)])));
  };
  const pop = (topic, more = {}) => {
    const request = { maxMsgNums: 32, invisibleTime: 600_000, reportsErrors: true, ...more };
    const { fields, body } = ask(requests.popMessage, topic, request);
    return decodeMessages(body).map((message, at) => ({
      topic,
      text: textOf(message),
      extraInfo: fields.receipts.split(" ")[at],
      failure: JSON.parse(fields.failures ?? "[]")[at],
    }));
  };
  const settle = (code, { topic, extraInfo }, message, more = {}) =>
    expect(ask(code, topic, { extraInfo, error: JSON.stringify(errorOf(message)), ...more }).code).to.equal(
      0,
    );
  const fail = (popped, message) =>
    settle(requests.changeInvisibleTime, popped, message, { invisibleTime: 0, retry: true });
  const kill = (popped, message = "last") => settle(requests.sendMessageBack, popped, message);
  const sendDead = (topic, ...texts) => {
    for (const text of texts) {
      broker.send(topic, text);
      kill(pop(topic)[0]);
    }
  };
  const resolve = (offset, resolution) =>
    ask(requests.resolveDeadLetter, dlq, { queueId: 0, offset, resolution });
  const states = (offsets) => ask(requests.getDeadLetterStates, dlq, { queueId: 0, offsets }).fields.states;
  const counts = (topic) => fromJson(ask(requests.getGroupCounts, topic).body);
  const letters = () => broker.pull(dlq).map((message) => jobOf(message));
  return { broker, ask, pop, fail, kill, sendDead, resolve, states, counts, letters };
}

describe("a message that the disk cannot read for a moment", () => {
  it("fails a listing, a search, a move to the dead letters and a replay, which succeed afterwards", () => {
    const { broker, ask, pop, fail, resolve } = setUp();
    const afterReadError = (request: () => ReturnType<typeof ask>) => {
      for (let index = 0; index < 100; index++) broker.unreadable.add(index);
      expect(request()).to.include({ code: 1, remark: "the messages cannot be read now" });
      broker.unreadable.clear();
      const response = request();
      expect(response.code).to.equal(0);
      return response;
    };
    broker.send("t", "a", { KEYS: "k" });
    fail(pop("t")[0], "first");
    for (const code of [requests.listRetries, requests.queryMessage])
      expect(
        decodeMessages(afterReadError(() => ask(code, "t", { key: "k" })).body).map(textOf),
      ).to.deep.equal(["a"]);
    const [{ extraInfo }] = pop("t");
    afterReadError(() => ask(requests.sendMessageBack, "t", { extraInfo }));
    afterReadError(() => resolve(0, "replayed"));
    expect(broker.pull("%RETRY%g").map(textOf)).to.deep.equal(["a"]);
  });
});

describe("the error of a failed message", () => {
  it("is delivered with its retry after a restart, and ends with its delivery", () => {
    const { broker, ask, pop, fail } = setUp();
    broker.send("t", "a");
    fail(pop("t")[0], "first");
    broker.restart();
    const { fields } = ask(requests.listRetries, "t");
    expect(JSON.parse(fields.retries)[0]).to.nested.include({
      attempts: 1,
      "failure.error.message": "first",
    });
    const [again] = pop("t");
    expect(again.failure.error).to.deep.equal(errorOf("first"));
    ask(requests.ackMessage, "t", { extraInfo: again.extraInfo });
    expect(broker.state.deliveries.failures.chars).to.equal(0);
  });

  it("is in the dead letter, with the attempts and the times, and not in its replay", () => {
    const { broker, pop, fail, kill, letters, resolve } = setUp();
    broker.send("t", "a");
    fail(pop("t")[0], "first");
    broker.clock.pass(5 * second);
    fail(pop("t")[0], "second");
    kill(pop("t")[0]);
    const [{ failure, message }] = letters();
    expect([message.reconsumed, failure.error]).to.deep.equal([3, errorOf("last")]);
    expect(failure.lastFailedAt - failure.firstFailedAt).to.be.within(5_000, 6_000);
    resolve(0, "replayed");
    expect(jobOf(broker.pull("%RETRY%g")[0]).failure).to.equal(undefined);
  });

  it("explains a message whose last deliveries had no result, unless its consumer is Apache's", () => {
    const { broker, pop, fail, letters } = setUp();
    broker.send("t", "a");
    fail(pop("t")[0], "first");
    for (let pops = 0; pops < 2; pops++) pop("t", { invisibleTime: 0, maxReconsumeTimes: 1 });
    broker.send("t", "b");
    for (let pops = 0; pops < 3; pops++)
      pop("t", { invisibleTime: 0, maxReconsumeTimes: 1, reportsErrors: false });
    const [ours, apaches] = letters();
    expect([ours.message.reconsumed, apaches.message.reconsumed]).to.deep.equal([2, 2]);
    expect(ours.failure.error).to.nested.include({ name: "NoResult", "causes[0].message": "first" });
    expect(apaches.message.properties).not.to.include("QUORUMLOG");
  });

  it("displaces no header, and fits beside the largest body", () => {
    const { broker, pop, kill, letters } = setUp();
    const header = "h".repeat(31_700);
    broker.send("t", "a", { header });
    kill(pop("t")[0], "x".repeat(3_000));
    expect(letters()[0].headers).to.deep.equal({ header });
    expect(letters()[0].failure.error.causes[0].message).to.equal("certificate has expired");
    expect(broker.send("t", "b".repeat(entryBodyBytesMax - 1_400)).code).to.equal(0);
    kill(pop("t")[0], "x".repeat(3_000));
    expect(jobOf(broker.pull(dlq, 1)[0]).failure.error.message).to.match(/^x{20,}\.\.\.$/);
  });

  it("is bounded whatever its texts, and keeps the frames of a long message", () => {
    const text = fc.oneof(
      fc.string({ unit: "binary" }),
      fc.constantFrom("\u0001", "é").map((one) => one.repeat(20_000)),
    );
    const summary = { name: text, message: text, stack: text, code: text };
    void fc.assert(
      fc.property(fc.record({ ...summary, causes: fc.array(fc.record(summary)) }), (error) => {
        expect(bytesOf(JSON.stringify(fitted(error, errorBytesMax)))).to.be.within(1, errorBytesMax);
      }),
      { seed: 1, numRuns: 50 },
    );
    expect(fitted(errorOf("x".repeat(100_000)), errorBytesMax).stack).to.include("at handler");
  });

  it("is shortened once the retries of a broker group have too many", () => {
    const failures = new Failures(new StateTables());
    const at = (offset) => ({ group: "g", topic: "t", queue: 0, offset });
    let offset = 0;
    for (; failures.chars < errorCharsMax; offset++)
      failures.record(at(offset), { error: errorOf("x".repeat(4_000)), at: 1 });
    failures.record(at(offset), { error: errorOf("x".repeat(4_000)), at: 1 });
    expect(JSON.stringify(failures.of(at(offset)).error).length).to.be.within(100, 256);
  });
});

describe("single dead letters", () => {
  it("are replayed or discarded once, in any order, and are then skipped", () => {
    const { broker, pop, sendDead, resolve, states, counts } = setUp();
    sendDead("t", "a", "b", "c", "d");
    expect([resolve(2, "replayed").code, resolve(1, "discarded").code]).to.deep.equal([0, 0]);
    broker.restart();
    expect(resolve(1, "replayed")).to.deep.include({ code: 24, fields: { state: "discarded" } });
    expect(states("0 1 2 3")).to.equal("dead discarded replayed dead");
    expect(counts("t").counts[0]).to.include({ dead: 2, retrying: 1 });
    expect([pop("t"), pop(dlq)].map((all) => all.map(({ text }) => text).join())).to.deep.equal(["c", "a,d"]);
    expect(resolve(3, "discarded").code, "one that a consumer holds").to.equal(0);
    expect(counts("t").counts[0].dead).to.equal(1);
  });

  it("expire once they are resolved, and return if the group is reset", () => {
    const { broker, ask, sendDead, resolve, states } = setUp();
    sendDead("t", "a", "b");
    for (const offset of [1, 0]) resolve(offset, "discarded");
    ask(requests.updateConsumerOffset, dlq, { queueId: 0, commitOffset: 1 });
    expect(states("0 1")).to.equal("discarded dead");
    resolve(1, "discarded");
    expect(broker.expireAll("age")).to.equal(true);
    expect(broker.state.queue(dlq, 0)).to.include({ first: 2, end: 2 });
  });

  it("count for their own topics", () => {
    const { sendDead, counts } = setUp();
    sendDead("a", "1", "2");
    sendDead("b", "3");
    const rows = ["a", "b"].map((topic) => counts(topic).counts[0]);
    expect(rows.map(({ dead, deadOfTopic }) => [dead, deadOfTopic]).join(" ")).to.equal("3,2 3,1");
  });

  it("are counted across pages as they are one by one", () => {
    const messages = new GroupMessages(new StateTables());
    const queue = { topic: dlq, id: 0, first: 0, end: 3_500 };
    for (let end = 1; end <= queue.end; end++)
      messages.appended({ ...queue, end }, end % 3 === 0 ? "a" : "b");
    for (const offset of [5, 1_024, 2_047, 3_499]) messages.resolve(queue, offset, "replayed");
    for (const from of [0, 6, 1_024, 3_400]) {
      const [whole, single] = [new Map(), new Map()];
      messages.countFrom(queue, from, whole);
      messages.countEach(
        queue,
        Array.from({ length: queue.end - from }, (_, at) => ({ offset: from + at })),
        single,
      );
      expect(whole).to.deep.equal(single);
      if (from === 0) expect(whole.get("a") + whole.get("b")).to.equal(3_496);
    }
  });

  it("are listed and popped by an operator, but by no consumer, while the group is paused", () => {
    const { broker, pop, sendDead } = setUp();
    sendDead("t", "a");
    broker.send("t", "b");
    broker.ask(requests.createConsumerGroup, {}, toJson({ groupName: "g", consumeEnable: false }));
    expect([pop(dlq), pop("t", { isRepair: true })]).to.deep.equal([[], []]);
    expect(pop(dlq, { isRepair: true })).to.have.length(1);
  });
});

describe("a group that starts at a time", () => {
  it("skips the earlier messages, unless it has progress", () => {
    const { broker, ask, pop } = setUp();
    broker.send("t", "old");
    broker.clock.pass(second);
    const timestamp = ask(requests.startGroup, "t").fields.now;
    broker.send("t", "new");
    broker.clock.pass(second);
    ask(requests.startGroup, "t", { timestamp });
    ask(requests.startGroup, "t", { timestamp: Number(timestamp) + 60_000 });
    expect(pop("t").map(({ text }) => text)).to.deep.equal(["new"]);
  });

  it("reports the age of its start for as long as it has progress", () => {
    const { broker, ask, pop } = setUp();
    broker.send("t", "old");
    const start = (more = {}) => ask(requests.startGroup, "t", more).fields;
    start({ timestamp: Number(start().now) - 60_000 });
    broker.restart();
    expect(Number(start().ageMs)).to.be.within(60_000, 70_000);
    broker.ask(requests.deleteConsumerGroup, { groupName: "g", cleanOffset: "true" });
    expect(start()).to.have.all.keys("now");
    pop("t");
    expect(start()).to.deep.equal({});
  });
});

describe("scheduled messages", () => {
  it("count for their topic until they are due, or it is deleted", () => {
    const { broker, counts } = setUp();
    for (const delay of ["5000", "60000", "60000"]) broker.send("t", "later", { TIMER_DELAY_MS: delay });
    broker.restart();
    expect(counts("t").scheduled).to.deep.equal([["t", 3]]);
    broker.clock.pass(10 * second);
    expect(counts("t").scheduled).to.deep.equal([["t", 2]]);
    broker.ask(requests.deleteTopicInBroker, { topic: "t" });
    expect(counts("t").scheduled).to.deep.equal([]);
  });
});

describe("a broker group with a member of the previous release", () => {
  it("records errors only in dead letters, refuses what that member cannot apply, and stores no new table", () => {
    const { broker, ask, pop, fail, kill, resolve, counts, letters } = setUp(keptBacklogFormatVersion - 1);
    broker.send("t", "a");
    broker.send("t", "later", { TIMER_DELAY_MS: "60000" });
    fail(pop("t")[0], "first");
    const snapshot = () =>
      Buffer.concat([...{ [Symbol.iterator]: () => broker.state.snapshot() }]).toString();
    expect(snapshot()).not.to.match(/"failures"|"scheduled-messages"/);
    kill(pop("t")[0]);
    expect(snapshot()).not.to.include("group-messages");
    expect(letters()[0].failure.error.message).to.equal("last");
    expect([
      resolve(0, "discarded").code,
      ask(requests.startGroup, "t", { consumerGroup: "new" }).code,
    ]).to.deep.equal([3, 3]);
    expect(counts("t"))
      .to.nested.include({ "counts[0].deadOfTopic": 1 })
      .and.not.to.have.property("scheduled");
    broker.formatMax = keptBacklogFormatVersion;
    broker.clock.pass(second);
    expect([resolve(0, "discarded").code, counts("t").counts[0].dead]).to.deep.equal([0, 0]);
  });
});
