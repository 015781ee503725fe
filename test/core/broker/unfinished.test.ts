import { expect } from "chai";
import * as fc from "fast-check";
import { mebibyte, second } from "#core/base/units";
import { defaultOperationSettings } from "#core/broker/operation-settings";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { decodeMessages } from "#core/broker/protocol/message";
import { expiringParts, noCopies, rangeFrom, withCopy } from "#core/broker/state/copied-ranges";
import { trimEntry } from "#core/broker/state/entries";
import { OldMaster, topicsOf } from "./support/old-master.ts";
import { InProcessBroker, textOf } from "./support/own-broker.ts";
import { bodiesIn, idIn, pop } from "./support/shorthands.ts";

describe("unfinished messages", () => {
  let broker: InProcessBroker;
  beforeEach(() => {
    broker = new InProcessBroker();
  });
  const commit = (consumerGroup: string, topic: string, offset: number) =>
    broker.ask(requests.updateConsumerOffset, {
      consumerGroup,
      topic,
      queueId: "0",
      commitOffset: String(offset),
    });
  const retained = (topic = "t") => {
    const { first, end } = broker.state.queue(topic, 0);
    const texts = [];
    while (first + texts.length < end) {
      const messages = broker.pull(topic, first + texts.length, { maxMsgNums: "1000" });
      expect(messages).not.to.be.empty;
      texts.push(...messages.map(textOf));
    }
    return texts;
  };
  const sendAll = (...texts: string[]) =>
    texts.map((text) => idIn(broker.send("t", text, { KEYS: `all ${text}` })));
  const sendFinished = (count: number, bytes: number) => {
    for (let n = 0; n < count; n++) broker.send("bulk", "x".repeat(bytes));
    commit("bulk-readers", "bulk", broker.state.queue("bulk", 0).end);
  };
  const age = () => broker.expireAll("age");

  it("stay until the slowest group has finished them, with their ids and offsets", () => {
    const ids = sendAll("a", "b", "c", "d");
    commit("fast", "t", 4);
    commit("slow", "t", 1);
    for (let round = 0; round < 3; round++) expect(age()).to.equal(true);
    const found = broker
      .pull("t", 1)
      .map((one) => [textOf(one), one.queueOffset, String(one.commitLogOffset)]);
    expect(found).to.deep.equal(["b", "c", "d"].map((text, at) => [text, at + 1, ids[at + 1]]));
    commit("slow", "t", 3);
    expect([age(), retained()]).to.deep.equal([true, ["d"]]);
    commit("slow", "t", 4);
    expect([age(), retained()]).to.deep.equal([true, []]);
    expect(broker.broker.retention?.expired).to.deep.equal([]);
  });

  it("stay in a topic that has no group yet, but not in a system topic", () => {
    sendAll("a");
    commit("TOOLS_CONSUMER", "t", 1);
    broker.send("RMQ_SYS_TRACE_TOPIC", "trace");
    expect([age(), retained(), retained("RMQ_SYS_TRACE_TOPIC")]).to.deep.equal([true, ["a"], []]);
  });

  it("stay for a group whose pops have so far found the topic empty", () => {
    broker.ask(requests.createTopic, { topic: "t", readQueueNums: "1", writeQueueNums: "1", perm: "6" });
    expect(pop(broker).code).to.equal(responseCodes.pullNotFound);
    const { length } = broker;
    pop(broker);
    expect(broker.length, "only the first pop writes").to.equal(length);
    sendAll("a");
    commit("other", "t", 1);
    broker.restart();
    expect([age(), bodiesIn(pop(broker))]).to.deep.equal([true, ["a"]]);
  });

  it("are carried forward at the largest size, also as a dead letter", () => {
    const [topic, group] = ["t".repeat(127), "g".repeat(120)];
    let [bytes, sent] = [4 * mebibyte - 768, undefined];
    for (; sent?.code !== responseCodes.success; bytes -= 32) sent = broker.send(topic, "x".repeat(bytes));
    expect(bytes, "a larger one was refused").to.be.below(4 * mebibyte - 800);
    expect(
      broker.ask(requests.sendMessageBack, { group, offset: idIn(sent), delayLevel: "-1" }).code,
    ).to.equal(0);
    expect([age(), age(), broker.warnings]).to.deep.equal([true, true, []]);
    expect([retained(topic).length, retained(`%DLQ%${group}`).length]).to.deep.equal([1, 1]);
  });

  it("include a popped message whose consumer never returns, without holding back its queue", () => {
    const [id] = sendAll("popped", "finished");
    pop(broker);
    const { receipts } = pop(broker).fields;
    broker.ask(requests.ackMessage, { consumerGroup: "g", topic: "t", extraInfo: receipts });
    for (let round = 0; round < 4; round++) {
      broker.clock.pass(100 * second);
      expect(age()).to.equal(true);
    }
    expect(retained()).to.deep.equal([]);
    const messages = decodeMessages(pop(broker).body);
    expect(messages.map((one) => [textOf(one), String(one.commitLogOffset)])).to.deep.equal([["popped", id]]);
  });

  it("include a popped message that a size limit would end, while its queue has a newer copy", () => {
    sendAll("a");
    commit("slow", "t", 0);
    pop(broker);
    broker.clock.pass(100 * second);
    age();
    const ownCopy = () =>
      broker.state.deliveries.find({ group: "g", topic: "t", queue: 0, offset: 0 }).copy.at;
    for (let round = 0; round < 2; round++) {
      expect(broker.expireAll("age", ownCopy())).to.equal(true);
      broker.clock.pass(600 * second);
      expect(broker.expireAll("size", ownCopy() + 1)).to.equal(true);
    }
    expect([retained(), bodiesIn(pop(broker))]).to.deep.equal([["a"], ["a"]]);
    commit("slow", "t", 1);
    expect(age()).to.equal(true);
  });

  it("include a dead letter that only another group has read, or that its own has popped", () => {
    const [offset] = sendAll("poison");
    broker.ask(requests.sendMessageBack, { group: "g", offset, delayLevel: "-1" });
    commit("auditors", "%DLQ%g", 1);
    expect([age(), retained("%DLQ%g")]).to.deep.equal([true, ["poison"]]);
    const popped = broker.ask(requests.popMessage, {
      consumerGroup: "g",
      topic: "%DLQ%g",
      invisibleTime: "1000",
    });
    expect([age(), retained("%DLQ%g")]).to.deep.equal([true, ["poison"]]);
    broker.ask(requests.ackMessage, {
      consumerGroup: "g",
      topic: "%DLQ%g",
      extraInfo: popped.fields["receipts"],
    });
    expect([age(), retained("%DLQ%g")]).to.deep.equal([true, []]);
  });

  it("are found by id, key and time, and can be retried, after they have been carried forward", () => {
    const ids = sendAll("a");
    const between = Math.floor(broker.clock.wall() / 1_000) + 500;
    broker.clock.pass(second);
    ids.push(...sendAll("b"));
    expect([age(), age()]).to.deep.equal([true, true]);
    sendAll("c");
    broker.restart();
    const search = (key: string) => bodiesIn(broker.ask(requests.queryMessage, { topic: "t", key }));
    expect([search("all"), search("a")]).to.deep.equal([["c", "b", "a"], ["a"]]);
    const [viewed] = decodeMessages(broker.ask(requests.viewMessageById, { offset: ids[1] }).body);
    expect([textOf(viewed), viewed.queueOffset]).to.deep.equal(["b", 1]);
    const byTime = broker.ask(requests.searchOffsetByTime, {
      topic: "t",
      queueId: "0",
      timestamp: String(between),
    });
    expect(byTime.fields["offset"]).to.equal("1");
    expect(
      broker.ask(requests.sendMessageBack, { group: "g", offset: ids[0], delayLevel: "-1" }).code,
    ).to.equal(0);
    expect(retained("%DLQ%g")).to.deep.equal(["a"]);
  });

  it("are not copied while they outweigh the finished ones, and are reported", () => {
    for (let n = 0; n < 20; n++) broker.send("t", "x".repeat(1_000_000));
    commit("stopped", "t", 0);
    const { length } = broker;
    expect([age(), broker.length]).to.deep.equal([false, length]);
    const [{ bytes, ...backlog }] = broker.broker.retention.overdue;
    expect(backlog).to.deep.equal({ group: "stopped", topic: "t", messages: 20 });
    expect(bytes).to.be.closeTo(20_000_000, 100_000);
    sendFinished(21, 1_000_000);
    broker.disk.freeBytes = 30_000_000;
    expect(age(), "the disk has too little space for the copies").to.equal(false);
    broker.disk.freeBytes = 50_000_000;
    expect([age(), retained().length, retained("bulk")]).to.deep.equal([true, 20, []]);
    broker.neededFrom(0, "age");
    broker.clock.pass(second);
    expect(broker.broker.retention.overdue[0].messages, "the copies are still old").to.equal(20);
  });

  it("are not dropped by a trim that was chosen before a group went back", () => {
    sendAll("a", "b");
    commit("g", "t", 2);
    const trim = trimEntry({
      before: broker.length,
      keepsUnfinished: true,
      queues: [{ topic: "t", queue: 0, first: 2 }],
    });
    commit("g", "t", 1);
    broker.store(trim);
    expect(retained()).to.deep.equal(["a", "b"]);
  });

  it("keep their entries in the log until every member can read their copies", () => {
    broker = new InProcessBroker(undefined, undefined, 7);
    sendAll("a");
    broker.clock.pass(second);
    expect([broker.state.format, age(), broker.broker.isRetentionHeld]).to.deep.equal([4, false, true]);
    expect(broker.warnings.join()).to.contain("runs an older version");
    expect(broker.broker.retention.held.cause).to.contain("runs an older version");
    broker.formatMax = 8;
    broker.clock.pass(second);
    expect([age(), retained(), broker.broker.isRetentionHeld]).to.deep.equal([true, ["a"], false]);
  });

  it("outlive the files of a legacy master", () => {
    const master = new OldMaster();
    for (const text of ["a", "b"]) master.store("t", text);
    broker = new InProcessBroker(master.log, master.leave({ topics: topicsOf("t") }));
    commit("g", "t", 1);
    master.kept = master.end;
    broker.clock.pass(5 * second);
    master.messages.clear();
    expect([broker.state.expired, retained()]).to.deep.equal([master.end, ["b"]]);
  });

  it("outlive those files if the group's own entries expire first", () => {
    const master = new OldMaster();
    for (const text of ["a", "b"]) master.store("t", text);
    broker = new InProcessBroker(master.log, master.leave({ topics: topicsOf("t") }));
    sendAll("c");
    commit("g", "t", 1);
    expect(age()).to.equal(true);
    master.kept = master.end;
    broker.clock.pass(5 * second);
    master.messages.clear();
    expect(broker.state.expired).to.be.above(master.end);
    expect(retained()).to.deep.equal(["b", "c"]);
  });

  for (const losesIndex of [false, true])
    it(`expire with those files only in queues that have lost later ones, ${losesIndex ? "without" : "with"} their index`, () => {
      const master = new OldMaster();
      for (const topic of ["t", "intact"]) master.store(topic, "imported");
      broker = new InProcessBroker(master.log, master.leave());
      sendAll("deleted", "deleted");
      expect(broker.expireAll("size")).to.equal(true);
      // The limit is no longer exceeded.
      broker.neededFrom(0, "age");
      if (losesIndex) broker.restart();
      for (const topic of ["t", "intact"]) broker.send(topic, "recent");
      master.kept = master.end;
      broker.clock.pass(5 * second);
      master.messages.clear();
      expect([retained("t"), retained("intact")]).to.deep.equal([["recent"], ["imported", "recent"]]);
    });

  it("stay in those files if they are too many to copy, although the index lacks later ones", () => {
    const master = new OldMaster();
    for (let n = 0; n < 20; n++) master.store("t", "x".repeat(mebibyte));
    broker = new InProcessBroker(master.log, master.leave());
    sendAll("deleted");
    expect(broker.expireAll("size")).to.equal(true);
    broker.restart();
    sendAll("recent");
    master.kept = master.end;
    broker.clock.pass(15 * second);
    expect([broker.state.expired, broker.state.queue("t", 0).first]).to.deep.equal([0, 0]);
    commit("g", "t", 20);
    broker.clock.pass(15 * second);
    expect(retained()).to.deep.equal(["recent"]);
  });

  for (const cause of ["size", "age"] as const)
    it(`are reported before a limit by ${cause} deletes them, and counted afterwards`, () => {
      broker.operation = { ...defaultOperationSettings, expiresUnfinished: cause === "age" };
      broker.restart();
      sendAll("a", "b", "c");
      commit("g", "t", 1);
      broker.send("unread", "x");
      sendFinished(1, 1);
      broker.neededFrom(0, cause, broker.length);
      broker.clock.pass(second);
      const summary = (rows) =>
        rows.map(({ group, topic, messages }) => `${group}@${topic} ${messages}`).sort();
      expect(summary(broker.broker.retention.endangered)).to.deep.equal(["@unread 1", "g@t 2"]);
      expect([broker.expireAll(cause), retained()]).to.deep.equal([true, []]);
      broker.restart();
      expect(summary(broker.broker.retention.expired)).to.deep.equal(["@unread 1", "g@t 2"]);
      const moved = broker.ask(requests.pullMessage, {
        topic: "t",
        queueId: "0",
        queueOffset: "1",
        sysFlag: "0",
      });
      expect(moved.code).to.equal(responseCodes.pullOffsetMoved);
    });

  it("are not reported while a size limit approaches only entries before their copies", () => {
    sendAll("a");
    const start = broker.length;
    sendFinished(1, 1);
    const beforeCopy = broker.length;
    expect(broker.expireAll("age", start)).to.equal(true);
    const endangeredBefore = (soon: number) => {
      broker.neededFrom(0, "size", soon);
      broker.clock.pass(second);
      return broker.broker.retention.endangered.map(({ topic }) => topic);
    };
    expect([endangeredBefore(beforeCopy), endangeredBefore(broker.length)]).to.deep.equal([[], ["t"]]);
  });

  it("stay readable in order, whichever parts of the log expire", async () => {
    const step = fc.oneof(
      fc.record({ send: fc.integer({ min: 1, max: 5 }) }),
      fc.record({ finish: fc.integer({ min: 1, max: 3 }) }),
      fc.record({ expirePercent: fc.integer({ min: 1, max: 100 }) }),
      fc.record({ restart: fc.constant(true) }),
    );
    await fc.assert(
      fc.property(fc.array(step, { minLength: 8, maxLength: 25 }), (steps) => {
        broker = new InProcessBroker();
        const sent: string[] = [];
        let finished = 0;
        for (const { send = 0, finish, expirePercent, restart } of steps) {
          for (let n = 0; n < send; n++) broker.send("t", sent[sent.push(`m${sent.length}`) - 1]);
          finished = Math.min(sent.length, finished + (finish ?? 0));
          if (finish) commit("g", "t", finished);
          if (restart) broker.restart();
          if (expirePercent) {
            const start = broker.first + Math.ceil(((broker.length - broker.first) * expirePercent) / 100);
            expect(broker.expireAll("age", start)).to.equal(true);
          }
          const { first } = broker.state.queue("t", 0);
          expect(first).to.be.at.most(finished);
          expect(retained()).to.deep.equal(sent.slice(first));
        }
      }),
      { numRuns: 15 },
    );
  });
});

describe("the copied ranges of a queue", () => {
  it("never place a copy later than it is, and find every message that expires", async () => {
    const copies = fc.array(fc.record({ offset: fc.nat(11), pass: fc.nat(2) }), { maxLength: 30 });
    await fc.assert(
      fc.property(copies, fc.nat(30), (steps, before) => {
        const ranges = steps.reduce((all, copy, at) => withCopy(all, { ...copy, at }), noCopies);
        const expiring = expiringParts(ranges, { from: 0, to: 12 }, before);
        for (let offset = 0; offset < 12; offset++) {
          const location = steps.findLastIndex((copy) => copy.offset === offset);
          const range = rangeFrom(ranges, offset);
          const at = range !== undefined && range.first <= offset ? range.at : -1;
          expect([at >= 0, at <= location]).to.deep.equal([location >= 0, true]);
          expect(expiring.some(({ from, to }) => from <= offset && offset < to)).to.equal(at < before);
        }
      }),
    );
  });
});
