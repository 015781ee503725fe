import { expect } from "chai";
import * as fc from "fast-check";
import { afterRestore } from "#core/base/skipped-positions";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { looseJson } from "#core/broker/protocol/loose-json";
import {
  messagesBetween,
  offsetBefore,
  toClientOffset,
  toQueueOffset,
} from "#core/broker/protocol/offset-gaps";
import { isReceipt } from "#core/broker/protocol/request-rules";
import { restoreEntries } from "#core/broker/state/entries";
import { backlogOf, retained, rowsOf } from "#prod/servers/broker/admin-responses";
import { InProcessBroker } from "./support/own-broker.ts";
import { bodiesIn, pop } from "./support/shorthands.ts";

const nowMs = 1_800_000_000_000;

describe("a broker that was restored with 20 messages, after clients had reached offset 50", () => {
  let broker: InProcessBroker;
  const queue = { consumerGroup: "g", topic: "t", queueId: "0" };
  const send = (name: string, count: number): number[] =>
    Array.from({ length: count }, (_, n) => Number(broker.send("t", `${name} ${n}`).fields["queueOffset"]));
  const restore = (atMs = nowMs): void => {
    for (const body of restoreEntries(atMs)) broker.store(body);
  };
  const commit = (offset: number) =>
    broker.ask(requests.updateConsumerOffset, { ...queue, commitOffset: String(offset) });
  const offsetOf = (code: number): number => Number(broker.ask(code, queue).fields["offset"]);
  function consume(from: number): string[] {
    const bodies: string[] = [];
    for (let [queueOffset, pulls] = [String(from), 0]; pulls < 6; pulls++) {
      const response = broker.ask(requests.pullMessage, { ...queue, queueOffset, sysFlag: "0" });
      queueOffset = response.fields["nextBeginOffset"];
      bodies.push(...bodiesIn(response));
    }
    return bodies;
  }
  beforeEach(() => {
    broker = new InProcessBroker();
    send("old", 20);
    restore();
  });

  for (const count of [1, 30, 60])
    it(`delivers all of ${count} new messages from that offset, also after its commit and a restart`, () => {
      commit(50);
      expect(Math.min(...send("new", count))).to.be.above(50);
      commit(50);
      broker.restart();
      const expected = Array.from({ length: count }, (_, n) => `new ${n}`);
      expect(consume(50)).to.deep.equal(expected);
      expect(consume(offsetOf(requests.queryConsumerOffset))).to.deep.equal(expected);
    });

  it("keeps the offsets of the old messages, and reports those that sends returned", () => {
    expect(offsetOf(requests.getMaxOffset)).to.equal(20);
    const sent = send("new", 3);
    const offsets = broker.pull("t", 18).map(({ queueOffset }) => queueOffset);
    expect(offsets).to.deep.equal([18, 19, ...sent]);
    expect(offsetOf(requests.getMaxOffset)).to.equal(sent[2] + 1);
  });

  it("wakes a pull that waits at that offset", () => {
    const waiting = broker.peer.post(requests.pullMessage, { ...queue, queueOffset: "50", sysFlag: "2" });
    send("new", 1);
    expect(bodiesIn(broker.peer.answers.get(waiting))).to.deep.equal(["new 0"]);
  });

  it("delivers everything in a topic that the backup lacked", () => {
    for (const text of ["a", "b", "c"]) broker.send("lost", text);
    expect(broker.pull("lost", 2)).to.have.length(3);
  });

  it("delivers everything after a second restore to consumers of both former groups", () => {
    const [lost] = send("first", 2);
    restore(nowMs + 60_000);
    send("second", 9);
    expect([50, lost + 5].map((from) => consume(from).length)).to.deep.equal([11, 9]);
  });

  it("accepts no receipt of a lost message", () => {
    commit(20);
    send("new", 1);
    const { receipts } = pop(broker).fields;
    const codes = ["0:20:1", "0:30:1", receipts].map(
      (extraInfo) => broker.ask(requests.ackMessage, { ...queue, extraInfo }).code,
    );
    expect(codes).to.deep.equal([responseCodes.staleReceipt, responseCodes.staleReceipt, 0]);
  });

  it("lets our tools count the messages across the gap", () => {
    commit(15);
    send("new", 3);
    const rows = (code: number) =>
      rowsOf([looseJson(new TextDecoder().decode(broker.ask(code, queue).body))]);
    expect(retained(rows(requests.getTopicStats)[0])).to.equal(23);
    expect(backlogOf(rows(requests.getConsumeStats)[0])).to.equal(8);
  });

  it("resets a group to an offset after the gap", () => {
    commit(0);
    const sent = send("new", 3);
    const reset = { ...queue, group: "g", timestamp: "0", isForce: "true", offset: String(sent[1]) };
    expect(broker.ask(requests.resetOffset, reset).code).to.equal(0);
    expect(consume(0)).to.deep.equal(["new 1", "new 2"]);
  });
});

describe("the gaps in a queue's offsets", () => {
  const gapsOf = fc
    .array(fc.tuple(fc.nat(5), fc.integer({ min: 1, max: 20 })), { maxLength: 4 })
    .map((steps) => {
      let [from, shift] = [0, 0];
      return steps.map(([messages, skipped]) => {
        [from, shift] = [from + messages, shift + skipped];
        return { from, shift };
      });
    });

  it("lead from any offset to the first message that is not before it", async () => {
    await fc.assert(
      fc.property(gapsOf, fc.nat(120), (gaps, position) => {
        const offsets = Array.from({ length: 130 }, (_, offset) => toClientOffset(gaps, offset));
        const at = offsets.findIndex((offset) => offset >= position);
        expect(toQueueOffset(gaps, position)).to.equal(at);
        expect(messagesBetween({ gaps }, 0, position)).to.equal(at);
        expect(offsetBefore({ gaps }, position, at)).to.equal(offsets[0]);
      }),
    );
  });

  it("grow with every restore whatever the clock shows, and fit in a receipt", async () => {
    await fc.assert(
      fc.property(fc.array(fc.maxSafeNat(), { maxLength: 50 }), (times) => {
        let shift = 0;
        for (const atMs of times) {
          expect(afterRestore(shift, atMs)).to.be.above(Math.max(shift, 2 ** 32 - 1));
          shift = afterRestore(shift, atMs);
        }
        expect(isReceipt(`0:${899e12 + shift + 1e12}:1`)).to.equal(true);
      }),
    );
  });
});
