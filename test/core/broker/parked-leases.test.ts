import { expect } from "chai";
import { nodeId } from "#core/base/brand";
import { millisecond, second } from "#core/base/units";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { fromJson } from "#core/broker/state/entries";
import { InProcessBroker } from "./support/own-broker.ts";
import { bodiesIn, idIn, pop } from "./support/shorthands.ts";

describe("a lease that a stopping proxy has parked", () => {
  const subscription = { consumerGroup: "g", topic: "t" };
  const parkedMs = 3 * 3_600_000;
  const parking = { invisibleTime: String(parkedMs), parkedFor: "consumer", attemptId: "call" };
  const renewal = { ...subscription, extraInfo: "0:0:1", invisibleTime: "600000" };
  let broker: InProcessBroker;

  const list = (more = {}) =>
    broker.ask(requests.listParkedLeases, { ...subscription, parkedFor: "consumer", ...more });
  const listed = (more = {}): string[] =>
    fromJson(list(more).body).map(({ receipt, attemptId }) => `${receipt} ${attemptId}`);
  const visibleAfter = (seconds: number): string[] => {
    broker.clock.pass(seconds * second);
    return bodiesIn(pop(broker));
  };
  const start = (formatMax = Number.POSITIVE_INFINITY): void => {
    broker = new InProcessBroker(undefined, undefined, formatMax);
    broker.clock.pass(second);
    broker.send("t", "slow");
    pop(broker);
    broker.ask(requests.changeInvisibleTime, { ...renewal, ...parking });
  };
  const reelect = (): void => {
    for (const leader of ["n1", "n0"]) broker.elect(nodeId(leader));
  };

  for (const [format, formatMax] of [
    [4, 7],
    [5, 8],
  ])
    describe(`in format ${format}`, () => {
      beforeEach(() => {
        start(formatMax);
        expect(broker.state.format).to.equal(format);
      });

      for (const [event, cause] of [
        ["an election", reelect],
        ["a restart from a snapshot", () => broker.restart()],
      ] as const)
        it(`can be adopted for two minutes after ${event}, and is then released`, () => {
          broker.clock.pass(60 * second);
          cause();
          expect([listed(), listed({ parkedFor: "another" })]).to.deep.equal([["0:0:1 call"], []]);
          expect(fromJson(list().body)[0].remainingMs).to.be.within(parkedMs - 65_000, parkedMs - 60_000);
          expect([visibleAfter(110), visibleAfter(11), listed()]).to.deep.equal([[], ["slow"], []]);
        });

      it("leaves its delivery in a snapshot as release 0.5 writes it", () => {
        const chunks = [...{ [Symbol.iterator]: () => broker.state.snapshot() }];
        const text = Buffer.concat(chunks).toString();
        expect(text).to.match(/\[\{"queue":0,"offset":0,"attempt":1,"until":\d+\}\]/);
      });
    });

  describe("in the latest format", () => {
    beforeEach(() => start());

    it("is released although the log refuses the first attempts", () => {
      broker.faults.push("pending-full", "pending-full");
      expect([visibleAfter(121), broker.faults]).to.deep.equal([["slow"], []]);
    });

    it("is released if the log refuses the request that adopts it", () => {
      broker.faults.push("pending-full");
      expect(broker.ask(requests.changeInvisibleTime, renewal).code).not.to.equal(responseCodes.success);
      expect([listed(), visibleAfter(121)]).to.deep.equal([["0:0:1 call"], ["slow"]]);
    });

    it("is not released by any leader once it is adopted", () => {
      broker.ask(requests.changeInvisibleTime, renewal);
      expect([listed(), visibleAfter(121)]).to.deep.equal([[], []]);
      reelect();
      expect([listed(), visibleAfter(121)]).to.deep.equal([[], []]);
    });

    it("is not released while the request that adopts it is in flight", () => {
      broker.clock.pass(119 * second);
      broker.appendDelay = 2_000 * millisecond;
      broker.ask(requests.changeInvisibleTime, renewal);
      expect(visibleAfter(10)).to.deep.equal([]);
    });

    it("is not listed by a leader that has been replaced without noticing", () => {
      Object.assign(broker, { leader: nodeId("n1") });
      expect([broker.broker.isLeaderReady, list().code]).to.deep.equal([true, responseCodes.notServing]);
    });

    it("stays parked when retention copies its message", () => {
      expect(broker.expireAll()).to.equal(true);
      reelect();
      expect([listed(), visibleAfter(121)]).to.deep.equal([["0:0:1 call"], ["slow"]]);
    });

    it("is listed under the topic that was popped, if the group's retry topic holds the message", () => {
      const offset = idIn(broker.send("other", "failed"));
      broker.ask(requests.sendMessageBack, { group: "g", offset, delayLevel: "1" });
      broker.clock.pass(2 * second);
      const other = { consumerGroup: "g", topic: "other", invisibleTime: "60000", pollTime: "1000" };
      const receipts = [0, 1].map(() => broker.ask(requests.popMessage, other).fields["receipts"]);
      const extraInfo = receipts.find((receipt) => receipt.startsWith("70000:"));
      broker.ask(requests.changeInvisibleTime, { ...other, extraInfo, ...parking });
      broker.restart();
      expect([listed(), listed({ topic: "other" })]).to.deep.equal([["0:0:1 call"], [`${extraInfo} call`]]);
      broker.clock.pass(121 * second);
      expect(listed({ topic: "other" })).to.deep.equal([]);
    });
  });
});
