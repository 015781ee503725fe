import { expect } from "chai";
import { second } from "#core/base/units";
import { requests } from "#core/broker/protocol/codes";
import { decodeMessages } from "#core/broker/protocol/message";
import { proxyProducerGroup } from "#core/broker/transactions/half-messages";
import { OldMaster, topicsOf } from "./support/old-master.ts";
import { InProcessBroker, textOf } from "./support/own-broker.ts";
import { bytesOfJson } from "./support/remoting-peer.ts";

/** The start time of the broker in these tests, in milliseconds. */
const now = 1_700_000_000_000;

describe("a broker group that takes over from an old master", () => {
  it("serves its messages, continues their offsets, and lets consumers resume where they were", () => {
    const master = new OldMaster();
    const places = ["one", "two", "three"].map((text) =>
      master.store("t", text, { properties: { TAGS: text } }),
    );
    const offsets = { offsetTable: { "t@readers": { 0: 2 }, "t@late": { 0: 99 }, "gone@readers": { 0: 1 } } };
    const inherited = master.leave({ topics: topicsOf(2_000, "t"), consumerOffset: offsets });
    const broker = new InProcessBroker(master.log, inherited);
    expect(broker.send("t", "four").fields["queueOffset"]).to.equal("3");
    expect(broker.pull("t").map(textOf)).to.deep.equal(["one", "two", "three", "four"]);
    const position = (consumerGroup: string): string | undefined =>
      broker.ask(requests.queryConsumerOffset, { consumerGroup, topic: "t", queueId: "0" }).fields["offset"];
    expect(["readers", "late", "new"].map(position)).to.deep.equal(["2", "3", "0"]);
    const seen = broker.ask(requests.viewMessageById, { offset: String(places[1]) });
    expect(decodeMessages(seen.body).map(textOf), "ids of before still count").to.deep.equal(["two"]);
    const popped = broker.ask(requests.popMessage, {
      consumerGroup: "readers",
      topic: "t",
      maxMsgNums: "9",
      invisibleTime: "9",
    });
    expect(decodeMessages(popped.body).map(textOf)).to.deep.equal(["three", "four"]);
    broker.restart();
    expect(broker.pull("t", 1).map(textOf)).to.deep.equal(["two", "three", "four"]);
  });

  describe("if an old message cannot be read while it is indexed", () => {
    function setUp() {
      const master = new OldMaster();
      const [place] = ["one", "two"].map((text) => master.store("t", text, { properties: { KEYS: text } }));
      const imported = master.leave();
      const message = master.messages.get(place);
      master.messages.delete(place);
      const broker = new InProcessBroker(master.log, imported);
      const search = (key: string, topic = "t") =>
        decodeMessages(broker.ask(requests.queryMessage, { topic, key }).body).map(textOf);
      return { broker, search, repair: () => master.messages.set(place, message) };
    }

    it("serves the other messages, also after a restart, and warns", () => {
      const { broker } = setUp();
      broker.restart();
      broker.clock.pass(3 * second);
      expect(broker.pull("t", 1).map(textOf)).to.deep.equal(["two"]);
      expect(broker.warnings.join(" ")).to.match(/message at byte \d+ of the imported commit log/);
    });

    for (const [when, isOld] of [
      ["", false],
      [", even if it is about to expire", true],
    ])
      it(`refuses the searches that it may match until it is readable${when}`, () => {
        const { broker, search, repair } = setUp();
        broker.clock.pass(100 * second);
        broker.send("other", "three", { KEYS: "three" });
        if (isOld) broker.old.retainedFrom = () => broker.old.end;
        for (const key of ["one", "two", "none"])
          expect(broker.ask(requests.queryMessage, { topic: "t", key }).remark).to.match(
            /cannot be read now/,
          );
        expect(search("three", "other")).to.deep.equal(["three"]);
        repair();
        expect(["one", "two", "none"].map((key) => search(key))).to.deep.equal([["one"], ["two"], []]);
      });
  });

  it("delivers delayed messages when they are due, and does not redeliver those already released", () => {
    const master = new OldMaster();
    const waits = (id: string): { [name: string]: string } => ({
      UNIQ_KEY: id,
      REAL_TOPIC: "t",
      REAL_QID: "0",
    });
    const level = (n: number, id: string): void =>
      void master.store("SCHEDULE_TOPIC_XXXX", id, { queue: n - 1, properties: waits(id), storedAt: now });
    level(1, "had come");
    level(2, "by level");
    const timed = { ...waits("timed"), TIMER_OUT_MS: String(now + 3_000) };
    master.store("rmq_sys_wheel_timer", "timed", { properties: timed, storedAt: now });
    master.store("t", "had come", { properties: waits("had come"), storedAt: now + 1_000 });
    const broker = new InProcessBroker(master.log, master.leave());
    expect(broker.pull("t").map(textOf)).to.deep.equal(["had come"]);
    broker.clock.pass(3.2 * second);
    expect(broker.pull("t").map(textOf)).to.deep.equal(["had come", "timed"]);
    broker.clock.pass(3 * second);
    expect(broker.pull("t").map(textOf)).to.deep.equal(["had come", "timed", "by level"]);
  });

  it("redelivers popped but unacknowledged messages when their invisible time ends", () => {
    const master = new OldMaster();
    for (let n = 0; n < 5; n++) master.store("t", `m${n}`);
    const note = (tag: string, fields: object): void =>
      void master.store("rmq_sys_REVIVE_LOG_c", JSON.stringify({ c: "g", t: "t", q: 0, ...fields }), {
        properties: { TAGS: tag },
      });
    note("ck", { so: 0, n: 4, bm: 1, pt: now, it: 60_000, d: [0, 1, 2, 3] });
    note("ack", { so: 0, ao: 1, pt: now });
    // The consumer extended the invisible time, which cancels the earlier one.
    note("ck", { so: 2, n: 1, bm: 0, pt: now + 1, it: 5_000 });
    note("bAck", { so: 0, aol: [2], pt: now });
    const offsets = { offsetTable: { "t@g": { 0: 4 } } };
    const broker = new InProcessBroker(master.log, master.leave({ consumerOffset: offsets }));
    const pop = (): readonly string[] => {
      const wanted = { consumerGroup: "g", topic: "t", maxMsgNums: "9", invisibleTime: "600000" };
      return decodeMessages(broker.ask(requests.popMessage, wanted).body).map(textOf);
    };
    expect(pop()).to.deep.equal(["m4"]);
    broker.clock.pass(6 * second);
    expect(pop()).to.deep.equal(["m2"]);
    broker.clock.pass(60 * second);
    expect(pop()).to.deep.equal(["m3"]);
  });

  it("recognizes the pop checkpoints that the master had already processed", () => {
    const master = new OldMaster();
    for (let n = 0; n < 3; n++) master.store("t", `m${n}`);
    const log = "rmq_sys_REVIVE_LOG_c";
    /** A checkpoint first waits until it is due, and then enters the revive log. */
    const taken = (so: number, isDue: boolean): void => {
      const body = JSON.stringify({ c: "g", t: "t", q: 0, so, n: 1, bm: 0, pt: now, it: 1_000 });
      const properties = { TAGS: "ck", REAL_TOPIC: log, REAL_QID: "0", TIMER_OUT_MS: String(now) };
      for (const topic of isDue ? ["rmq_sys_wheel_timer", log] : ["rmq_sys_wheel_timer"])
        master.store(topic, body, { properties });
    };
    taken(0, true);
    taken(1, true);
    taken(2, false);
    const positions = { "t@g": { 0: 3 }, [`${log}@CID_RMQ_SYS_REVIVE_GROUP`]: { 0: 1 } };
    const { held, delayed } = master.leave({ consumerOffset: { offsetTable: positions } });
    expect(held.map(({ offset }) => offset)).to.deep.equal([1, 2]);
    expect(delayed).to.deep.equal([]);
  });

  it("has the topics that the master had, whatever its files list", () => {
    const master = new OldMaster();
    master.store("deleted", "1", { storedAt: 1_000 });
    master.store("made after the copy", "2", { storedAt: 3_000, queue: 2 });
    master.store("RMQ_SYS_TRANS_HALF_TOPIC", "half");
    const names = (tables: Parameters<OldMaster["leave"]>[0]): readonly string[] =>
      master.leave(tables).topics.map(({ name, readQueues }) => `${name} ${readQueues}`);
    const groups = { subscriptionGroupTable: { readers: {}, TOOLS_CONSUMER: {} } };
    const topics = topicsOf(2_000, "empty", "TBW102", "SELF_TEST_TOPIC");
    expect(names({ topics, subscriptionGroup: groups })).to.deep.equal([
      "%RETRY%readers 1",
      "empty 4",
      "made after the copy 3",
    ]);
    expect(names({}), "no file").to.deep.equal(["deleted 1", "made after the copy 3"]);
    expect(master.leave().unidentified).to.equal(1);
  });

  it("imports topics and groups whose names only resemble RocketMQ's own", () => {
    const master = new OldMaster();
    for (const topic of ["ORDER_REPLY_TOPIC", "main_REPLY_TOPIC"]) master.store(topic, "reply");
    const topicConfigTable = { main: { perm: 7 }, main_REPLY_TOPIC: {}, ORDER: {}, ORDER_REPLY_TOPIC: {} };
    const subscriptionGroupTable = { SCHEDULE_JOBS: {}, SCHEDULE_CONSUMER: {} };
    const imported = master.leave({
      topics: { topicConfigTable },
      subscriptionGroup: { subscriptionGroupTable },
    });
    expect(imported.topics.map(({ name }) => name)).to.deep.equal([
      "%RETRY%SCHEDULE_JOBS",
      "ORDER",
      "ORDER_REPLY_TOPIC",
    ]);
    expect(new InProcessBroker(master.log, imported).pull("ORDER_REPLY_TOPIC").map(textOf)).to.deep.equal([
      "reply",
    ]);
  });

  const storeHalf = (master: OldMaster, id: string, more = {}): number =>
    master.store("RMQ_SYS_TRANS_HALF_TOPIC", id, {
      properties: {
        UNIQ_KEY: id,
        PGROUP: "payers",
        TRAN_MSG: "true",
        REAL_TOPIC: "t",
        REAL_QID: "0",
        ...more,
      },
    });

  it("takes over each undecided transaction once, and none that was decided or discarded", () => {
    const master = new OldMaster();
    for (const id of ["discarded", "decided", "checked", "decided", "committed"]) storeHalf(master, id);
    const latest = storeHalf(master, "checked");
    storeHalf(master, "of a deleted topic", { REAL_TOPIC: "gone" });
    master.store("RMQ_SYS_TRANS_OP_HALF_TOPIC", "1,");
    master.store("t", "committed", { properties: { UNIQ_KEY: "committed" }, sysFlag: 8 });
    const consumerOffset = { offsetTable: { "RMQ_SYS_TRANS_HALF_TOPIC@CID_RMQ_SYS_TRANS": { 0: 1 } } };
    const { transactions } = master.leave({ topics: topicsOf(2_000, "t"), consumerOffset });
    expect(transactions.map(({ id, commitLogOffset }) => [id, commitLogOffset])).to.deep.equal([
      ["checked", latest],
    ]);
  });

  for (const isExpired of [false, true])
    it(`asks the producers about undecided transactions, ${isExpired ? "after" : "before"} the old files expire`, () => {
      const master = new OldMaster();
      storeHalf(master, "a");
      storeHalf(master, "b");
      const grpc = storeHalf(master, "c", { PGROUP: "t", __BORNHOST: "10.0.0.2" });
      const broker = new InProcessBroker(master.log, master.leave());
      broker.state.forgotten = () => master.messages.clear();
      if (isExpired) master.kept = master.end;
      broker.clock.pass(5 * second);
      expect(master.messages.size).to.equal(isExpired ? 0 : 3);
      broker.restart();
      expect(broker.pull("t")).to.deep.equal([]);
      const poll = broker.peer.post(requests.pollTransactionChecks, { topic: "t", pollTime: "10000" });
      broker.ask(
        requests.heartBeat,
        {},
        bytesOfJson({ clientID: "c", producerDataSet: [{ groupName: "payers" }] }),
      );
      for (let step = 0; step < 12; step++) broker.clock.pass(second / 4);
      const checks = broker.peer.requests.splice(0);
      const asked = [...checks, broker.peer.answers.get(poll)].flatMap(({ body }) => decodeMessages(body));
      expect(asked.map((half) => `${half.topic} ${textOf(half)}`)).to.deep.equal(["t a", "t b", "t c"]);
      const ends = [
        { ...checks[0].fields, producerGroup: "payers", commitOrRollback: "8" },
        { ...checks[1].fields, producerGroup: "payers", commitOrRollback: "12" },
        {
          commitLogOffset: String(grpc),
          msgId: "c",
          producerGroup: proxyProducerGroup,
          commitOrRollback: "8",
        },
      ];
      expect(ends.map((fields) => broker.ask(requests.endTransaction, fields).code)).to.deep.equal([0, 0, 0]);
      broker.restart();
      expect(broker.pull("t").map(textOf)).to.deep.equal(["a", "c"]);
      expect(broker.state.transactions.pending.size).to.equal(0);
    });

  it("imports queues as they are: recreated, with a gap, or without their first messages", () => {
    const master = new OldMaster();
    master.store("t", "of a topic that was deleted");
    master.store("t", "first", { offset: 0 });
    master.store("t", "behind a gap", { offset: 2 });
    master.store("u", "kept", { offset: 7 });
    const broker = new InProcessBroker(master.log, master.leave());
    expect(broker.pull("t").map(textOf)).to.deep.equal(["first", "behind a gap", "behind a gap"]);
    expect(broker.pull("u", 7).map(textOf)).to.deep.equal(["kept"]);
    expect(broker.send("u", "next").fields["queueOffset"]).to.equal("8");
  });

  it("drops imported messages when they expire, without dropping its own early", () => {
    const master = new OldMaster();
    master.store("t", "old");
    const later = master.store("t", "less old");
    const broker = new InProcessBroker(master.log, master.leave());
    broker.send("t", "new");
    broker.ask(requests.updateConsumerOffset, {
      consumerGroup: "g",
      topic: "t",
      queueId: "0",
      commitOffset: "3",
    });
    const first = (): number => broker.state.queue("t", 0).first;
    broker.clock.pass(3 * second);
    expect(first()).to.equal(0);
    master.kept = later;
    broker.clock.pass(3 * second);
    expect(first()).to.equal(1);
    master.kept = master.end;
    broker.clock.pass(3 * second);
    expect(broker.pull("t", 2).map(textOf)).to.deep.equal(["new"]);
  });
});
