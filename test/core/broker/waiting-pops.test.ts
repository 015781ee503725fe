import { expect } from "chai";
import { millisecond, second } from "#core/base/units";
import { requests } from "#core/broker/protocol/codes";
import { joinProperties } from "#core/broker/protocol/message";
import { toJson } from "#core/broker/state/entries";
import { sharedProgressFormatVersion } from "#core/storage/format/format";
import { numbers, PoppingGroup, texts } from "./support/popping-group.ts";

/** Counts the plans from now on: each asks once for the messages that are visible again, and once more at its end. */
function countPlans({ broker }: PoppingGroup): () => number {
  const { deliveries } = broker.state;
  const countExpired = deliveries.countExpired.bind(deliveries);
  let calls = 0;
  deliveries.countExpired = (...args) => {
    calls += 1;
    return countExpired(...args);
  };
  return () => calls / 2;
}

const answered = (pops) => pops.map((pop) => pop()).filter((messages) => messages !== undefined);

describe("waiting pops", () => {
  let group: PoppingGroup;
  let first: ReturnType<PoppingGroup["pop"]>[number];
  const pass = (time: number) => group.broker.clock.pass(time);
  const postMany = (count: number) => numbers(count).map(() => group.post({ maxMsgNums: 1 }));
  const enable = (consumeEnable: boolean) =>
    expect(
      group.ask(requests.createConsumerGroup, {}, toJson({ groupName: "g", consumeEnable })).code,
    ).to.equal(0);
  const begin = (created: PoppingGroup): void => {
    group = created;
    group.send("a1", "a2");
    [first] = group.pop();
  };
  beforeEach(() => begin(new PoppingGroup()));

  for (const format of [sharedProgressFormatVersion, Number.POSITIVE_INFINITY])
    it(`do no work while a key waits, whatever other topics receive, up to format ${format}`, () => {
      begin(PoppingGroup.inFormat(format));
      const pops = postMany(50);
      const plans = countPlans(group);
      for (const _ of numbers(10)) {
        group.broker.send("other", "x");
        pass(2 * second);
      }
      expect([plans(), answered(pops)]).to.deep.equal([0, []]);
      group.ack(first);
      expect(answered(pops).map(texts)).to.deep.equal([["a2"]]);
    });

  it("cost one take and a few plans for one message, however many wait", () => {
    const pops = postMany(200);
    const [plans, length] = [countPlans(group), group.broker.length];
    group.send("b1");
    pass(second);
    expect([answered(pops).map(texts), group.broker.length - length]).to.deep.equal([[["b1"]], 2]);
    expect(plans()).to.be.within(1, 4);
  });

  it("share a batch without waiting for each other's takes", () => {
    const pops = postMany(50);
    group.broker.appendDelay = 10 * millisecond;
    group.sendMany("x", 30, false);
    pass(15 * millisecond);
    expect(answered(pops)).to.have.length(30);
  });

  it("pass blocked messages without waiting for a take that has claimed the only ready one", () => {
    const { broker } = group;
    group.send("a3");
    group.pop();
    group.ack(first);
    group.ack(group.pop({ maxMsgNums: 1 })[0]);
    broker.appendDelay = 10 * millisecond;
    for (const text of ["a4", "a5", "a6", "a7", "b1"]) {
      const fields = { b: "t", e: "0", i: joinProperties([["__SHARDINGKEY", text[0]]]) };
      broker.peer.post(requests.sendMessageV2, fields, Buffer.from(text));
    }
    pass(5 * millisecond);
    const pops = postMany(2);
    pass(17 * millisecond);
    expect(answered(pops).map(texts)).to.deep.equal([["a3"], ["b1"]]);
  });

  it("are woken when a backoff ends, also if the wall clock jumps there", () => {
    const pops = postMany(2);
    group.fail(first, 5_000);
    pass(4_990 * millisecond);
    expect(answered(pops)).to.have.length(0);
    pass(20 * millisecond);
    expect(answered(pops)).to.have.length(1);
    const { clock } = group.broker;
    const wall = clock.wall.bind(clock);
    clock.wall = () => wall() + 600 * second;
    pass(200 * millisecond);
    expect(answered(pops).map(([{ attempt }]) => attempt)).to.have.members([2, 3]);
  });

  it("are woken by a dead letter, a replay and a reset", () => {
    const pops = postMany(3);
    group.kill(first);
    group.ack(answered(pops)[0][0]);
    group.settle(requests.replayDeadLetter, group.pop({ topic: "%DLQ%g" })[0]);
    expect(answered(pops).flatMap(texts)).to.have.members(["a2", "a1"]);
    group.ack(
      answered(pops)
        .flat()
        .find(({ text }) => text === "a1"),
    );
    group.ask(requests.updateConsumerOffset, { queueId: 0, commitOffset: 1 });
    expect(answered(pops).flatMap(texts)).to.have.members(["a2", "a1", "a2"]);
  });

  it("take nothing while their group is paused, and continue at once when it is resumed", () => {
    const pops = postMany(3);
    group.fail(first, 1_000);
    enable(false);
    pops.push(group.post({ maxMsgNums: 1, awaitResume: true }));
    group.send("b1", "c1", "d1");
    pass(5 * second);
    expect(answered(pops)).to.deep.equal([]);
    expect(group.ask(requests.popMessage, { invisibleTime: 1_000 }).fields).to.include({ paused: "true" });
    enable(true);
    expect(answered(pops).flatMap(texts)).to.have.members(["a1", "b1", "c1", "d1"]);
  });

  it("take nothing from a topic that is no longer readable", () => {
    const pops = postMany(1);
    const permit = (perm: number) =>
      group.ask(requests.createTopic, { readQueueNums: 4, writeQueueNums: 4, perm });
    permit(2);
    group.send("b1");
    expect(answered(pops)).to.deep.equal([]);
    permit(6);
    expect(answered(pops).flatMap(texts)).to.deep.equal(["b1"]);
  });

  it("end on time, or when they are withdrawn, under a steady flow of blocked messages", () => {
    group.broker.appendDelay = 20 * millisecond;
    const flow = (rounds: number): void => {
      for (const _ of numbers(rounds)) {
        group.broker.peer.post(
          requests.sendMessageV2,
          { b: "t", c: "TBW102", d: "4", e: "0", i: "__SHARDINGKEY\u0001a\u0002" },
          Buffer.from("a"),
        );
        pass(5 * millisecond);
      }
    };
    const timed = group.post({ pollTime: 300 });
    flow(80);
    expect(timed()).to.deep.equal([]);
    const withdrawn = group.post({ popId: "1" });
    flow(10);
    group.broker.peer.post(requests.withdrawPop, { consumerGroup: "g", topic: "t", popId: "1" });
    flow(10);
    expect(withdrawn()).to.deep.equal([]);
    expect(group.broker.state.deliveries.of("g", "t").open.blockedCount).to.be.above(80);
  });
});
