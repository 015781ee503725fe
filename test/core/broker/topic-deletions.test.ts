import { expect } from "chai";
import { second } from "#core/base/units";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { InProcessBroker, textOf } from "./support/own-broker.ts";
import { bodiesIn, commit, half, idIn, pop } from "./support/shorthands.ts";

describe("the successor of a deleted topic", () => {
  let broker: InProcessBroker;
  beforeEach(() => {
    broker = new InProcessBroker();
  });
  const queue = { consumerGroup: "g", topic: "t", queueId: "0" };
  const send = (count: number): string[] =>
    Array.from({ length: count }, (_, n) => idIn(broker.send("t", String(n))));
  const recreate = (count: number): void => {
    broker.ask(requests.deleteTopicInBroker, { topic: "t" });
    send(count);
  };
  const commitOffset = (offset: number) =>
    broker.ask(requests.updateConsumerOffset, { ...queue, commitOffset: String(offset) });
  /** Follows the broker's offsets, as a client does. @returns the number of messages. */
  function consume(from: number): number {
    let [queueOffset, count] = [String(from), 0];
    for (let pulls = 0; pulls < 4; pulls++) {
      const response = broker.ask(requests.pullMessage, { ...queue, queueOffset, sysFlag: "0" });
      queueOffset = response.fields["nextBeginOffset"];
      count += bodiesIn(response).length;
    }
    return count;
  }

  for (const count of [2, 5, 9]) {
    it(`delivers all of ${count} messages to a group that keeps committing offset 5, also after a restart`, () => {
      send(5);
      commitOffset(5);
      recreate(count);
      broker.restart();
      commitOffset(5);
      expect(broker.ask(requests.queryConsumerOffset, queue).fields["offset"]).to.equal("0");
      expect(consume(5)).to.equal(count);
      commitOffset(count);
      expect(broker.state.consumed("g", "t", 0)).to.equal(count);
    });

    it(`delivers all of ${count} messages to a consumer at offset 5 that had not committed`, () => {
      send(5);
      consume(0);
      recreate(count);
      commitOffset(5);
      expect(consume(5)).to.equal(count);
    });
  }

  it("sends a waiting pull, and an unknown consumer past its end, to its start", () => {
    send(5);
    const waiting = broker.peer.post(requests.pullMessage, { ...queue, queueOffset: "5", sysFlag: "2" });
    recreate(2);
    expect(broker.peer.answers.get(waiting)).to.nested.include({
      code: responseCodes.pullOffsetMoved,
      "fields.nextBeginOffset": "0",
    });
    broker.reconnect();
    expect(consume(5)).to.equal(2);
  });

  it("accepts only its own receipts", () => {
    send(1);
    const stale = pop(broker).fields["receipts"];
    recreate(1);
    const codes = [stale, pop(broker).fields["receipts"]].map(
      (extraInfo) => broker.ask(requests.ackMessage, { ...queue, extraInfo }).code,
    );
    expect(codes).to.deep.equal([responseCodes.staleReceipt, 0]);
  });

  for (const isCarried of [false, true])
    it(`gets no delayed message, retry or transaction of its predecessor${isCarried ? ", although they were carried forward" : ""}`, () => {
      const sendBack = (offset: string) => broker.ask(requests.sendMessageBack, { group: "g", offset }).code;
      broker.send("t", "old", { TIMER_DELAY_SEC: "10" });
      const transaction = idIn(broker.send("t", "old", half));
      sendBack(send(1)[0]);
      if (isCarried) expect(broker.expireAll()).to.equal(true);
      const [failsLater] = send(1);
      recreate(0);
      broker.send("t", "new", { TIMER_DELAY_SEC: "10" });
      broker.restart();
      expect([sendBack(failsLater), commit(broker, transaction)]).to.deep.equal([
        0,
        responseCodes.illegalOperation,
      ]);
      broker.clock.pass(20 * second);
      expect([...broker.pull("t"), ...broker.pull("%RETRY%g")].map(textOf)).to.deep.equal(["new"]);
      expect(broker.state.delayedCount).to.equal(0);
    });

  it("is not expected for longer than the retention time", () => {
    send(1);
    commitOffset(1);
    broker.send("t", "old", { TIMER_DELAY_SEC: "10" });
    recreate(0);
    const snapshot = () =>
      Buffer.concat([...{ [Symbol.iterator]: () => broker.state.snapshot() }]).toString();
    expect(snapshot()).to.include("topic-deletions").and.include("resets");
    broker.expireAll();
    expect(snapshot()).not.to.match(/topic-deletions|resets/);
    send(1);
    broker.clock.pass(10 * second);
    expect(broker.pull("t").map(textOf)).to.deep.equal(["0"]);
  });
});
