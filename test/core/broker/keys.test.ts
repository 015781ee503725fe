import { expect } from "chai";
import * as fc from "fast-check";
import { millisecond, second } from "#core/base/units";
import { requests } from "#core/broker/protocol/codes";
import { sharedProgressFormatVersion } from "#core/storage/format/format";
import { numbers, PoppingGroup, texts } from "./support/popping-group.ts";

describe("messages with keys", () => {
  it("wait only for their own key, in every queue, and through a restart", () => {
    const group = new PoppingGroup();
    group.send("a1", "a2", "a3", "b1", "b2", "c1");
    const [a1, b1, c1, ...rest] = group.pop();
    expect(texts([a1, b1, c1, ...rest])).to.deep.equal(["a1", "b1", "c1"]);
    group.fail(a1, 60_000);
    expect(group.counts()).to.include({ waiting: 3, inFlight: 2, retrying: 1 });
    group.broker.restart();
    group.ack(b1);
    group.send("d1");
    expect(group.pop().map(({ text, attempt }) => `${text}/${attempt}`)).to.deep.equal(["b2/1", "d1/1"]);
    group.kill(a1);
    expect(texts(group.pop())).to.deep.equal(["a2"]);
  });

  it("are delivered in order and one at a time, and none is held back by another key", () => {
    const step = fc.oneof(
      fc.record({ kind: fc.constant("send"), key: fc.constantFrom("a", "b", "c") }),
      fc.record({ kind: fc.constantFrom("pop", "ack", "kill", "fail"), at: fc.nat(3) }),
      { arbitrary: fc.constant({ kind: "restart" }), weight: 1 },
    );
    void fc.assert(
      fc.property(fc.array(step, { minLength: 20, maxLength: 40 }), (steps) => {
        const group = new PoppingGroup();
        const owed = new Map<string, string[]>();
        let held = [];
        group.send("z0");
        group.ack(group.pop()[0]);
        for (const [serial, { kind, key, at }] of steps.entries()) {
          const one = held[at % held.length];
          if (kind === "restart") group.broker.restart();
          else if (kind === "send") {
            owed.set(key, [...(owed.get(key) ?? []), `${key}${serial}`]);
            group.send(`${key}${serial}`);
          } else if (kind === "pop") {
            const due = [...owed.values()].flatMap(([first]) => first ?? []);
            const free = due.filter((text) => !texts(held).includes(text));
            const popped = group.pop({ maxMsgNums: at + 1 });
            expect(free).to.include.members(texts(popped));
            expect(popped).to.have.length(Math.min(at + 1, free.length));
            held.push(...popped);
          } else if (one !== undefined) {
            held = held.filter((other) => other !== one);
            group[kind](one, 0);
            if (kind !== "fail") owed.get(one.text[0]).shift();
          }
        }
      }),
      { numRuns: 15 },
    );
  });

  it("pass a long backlog of one key in steps, even for a pop that does not wait", () => {
    const group = new PoppingGroup();
    group.sendMany("a", 3_000);
    group.send("b1");
    expect(texts([...group.pop(), ...group.pop()])).to.deep.equal(["a", "b1"]);
    expect(group.counts()).to.include({ waiting: 2_999, inFlight: 2 });
  });

  it("take turns with the other keys, the retries and the new messages", () => {
    const group = new PoppingGroup();
    group.send(...numbers(20).map((n) => `a${n}`), "b1", "b2", "c1");
    const [a, b, c] = group.pop();
    group.fail(c, 0);
    for (const message of [a, b]) group.ack(message);
    group.send("d1");
    const served = numbers(6).map(() => {
      group.broker.clock.pass(millisecond);
      const [message] = group.pop({ maxMsgNums: 1 });
      group.ack(message);
      return message.text;
    });
    expect(served).to.include.members(["b2", "c1", "d1"]);
  });

  it("stop only their own queue at the limit, and the key is named", () => {
    const group = new PoppingGroup({ unacknowledgedMax: 5 });
    group.send("b1", "b2");
    group.sendMany("acme", 10);
    expect(texts(group.pop())).to.deep.equal(["b1", "acme"]);
    group.broker.send("t", "c1", { __SHARDINGKEY: "c" }, { e: "1" });
    expect(texts(group.pop())).to.deep.equal(["c1"]);
    expect(group.broker.broker.stoppedGroups).to.deep.equal([
      { group: "g", topic: "t", limit: 5, longestKey: { name: "acme", blocked: 2 } },
    ]);
    expect(group.broker.replayed().deliveries.of("g", "t").open.size).to.equal(6);
  });

  it("obey their key when they are replayed, and come before its later messages", () => {
    const group = new PoppingGroup();
    group.send("a1", "a2", "a3", "a4");
    for (const _ of [1, 2]) group.kill(group.pop()[0]);
    const [a3] = group.pop();
    for (const _ of [1, 2]) group.settle(requests.replayDeadLetter, group.pop({ topic: "%DLQ%g" })[0]);
    expect(group.pop()).to.deep.equal([]);
    group.broker.restart();
    group.ack(a3);
    expect(group.drain()).to.deep.equal([["a1"], ["a2"], ["a4"]]);
  });

  it("continue when the retry topic that holds their key is deleted", () => {
    const group = new PoppingGroup();
    group.send("a1");
    group.kill(group.pop()[0]);
    group.settle(requests.replayDeadLetter, group.pop({ topic: "%DLQ%g" })[0]);
    expect(texts(group.pop())).to.deep.equal(["a1"]);
    group.send("a2");
    expect(group.pop()).to.deep.equal([]);
    group.ask(requests.deleteTopicInBroker, { topic: "%RETRY%g" });
    expect(group.drain()).to.deep.equal([["a2"]]);
  });

  it("start again in order after a reset, and are received by a pull consumer that takes over", () => {
    const group = new PoppingGroup();
    group.send("a1", "a2", "b1", "a3");
    group.ack(group.pop()[1]);
    expect(
      group.broker.pull("t", 0, { consumerGroup: "g" }).map(({ queueOffset }) => queueOffset),
    ).to.deep.equal([0, 1, 3]);
    const tool = new PoppingGroup({}, group.broker);
    group.broker.reconnect();
    tool.ask(requests.updateConsumerOffset, { queueId: 0, commitOffset: 1 });
    expect(group.drain()).to.deep.equal([["a2", "b1"], ["a3"]]);
  });

  it("do not expire by age while they are blocked", () => {
    const group = new PoppingGroup();
    group.send("a1", "a2", "a3");
    const [a1] = group.pop();
    for (const _ of [1, 2]) expect(group.broker.expireAll("age")).to.equal(true);
    expect(group.broker.state.queue("t", 0).first).to.equal(3);
    group.ack(a1);
    expect(group.drain()).to.deep.equal([["a2"], ["a3"]]);
  });

  it("expire under a size limit while they are blocked, are counted, and free their key", () => {
    const group = new PoppingGroup();
    group.send("a1", "a2", "a3");
    const [a1] = group.pop();
    expect(group.broker.expireAll("size")).to.equal(true);
    expect([...group.broker.state.expiredCounts.all()].map(({ count }) => count)).to.deep.equal([2]);
    group.send("a4");
    expect(group.pop()).to.deep.equal([]);
    group.ack(a1);
    expect(group.drain()).to.deep.equal([["a4"]]);
  });

  it("keep a change of the number of queues from reordering them", () => {
    const group = new PoppingGroup();
    group.send("a1", "a2");
    group.ack(group.pop()[0]);
    const resize = () =>
      group.ask(requests.createTopic, { readQueueNums: 5, writeQueueNums: 5, perm: 6 }).code;
    expect(resize()).to.not.equal(0);
    group.drain();
    expect(resize()).to.equal(0);
  });

  it("stop their queue while a member runs the previous release, and pass once it is upgraded", () => {
    const group = PoppingGroup.inFormat(sharedProgressFormatVersion);
    group.send("a1", "a2", "b1");
    expect(texts(group.pop())).to.deep.equal(["a1"]);
    expect(group.broker.state.deliveries.of("g", "t").open.size).to.equal(1);
    const waiting = group.post();
    group.broker.formatMax = Number.POSITIVE_INFINITY;
    group.broker.clock.pass(second);
    expect(texts(waiting())).to.deep.equal(["b1"]);
  });
});
