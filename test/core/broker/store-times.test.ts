import { expect } from "chai";
import * as fc from "fast-check";
import { requests } from "#core/broker/protocol/codes";
import { decodeMessages } from "#core/broker/protocol/message";
import { messageEntry } from "#core/broker/state/entries";
import { InProcessBroker } from "./support/own-broker.ts";

const dayMs = 86_400_000;
const host = { ip: "127.0.0.1", port: 1 };
const message = {
  topic: "t",
  queue: 0,
  flag: 0,
  sysFlag: 0,
  bornAt: 0,
  bornHost: host,
  storeHost: host,
  reconsumed: 0,
  body: new Uint8Array(1),
};

describe("a wrong store time", () => {
  it("does not change where a reset or a search by time finds the other messages", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.constantFrom(0, 0, 0, dayMs, -dayMs), { minLength: 5, maxLength: 20 }),
        (errors) => {
          const broker = new InProcessBroker();
          const trueTime = (offset: number): number => 1_699_999_000_000 + 100 * offset;
          for (const [offset, error] of errors.entries())
            broker.store(
              messageEntry(
                { ...message, storedAt: trueTime(offset) + error, properties: "KEYS\u0001k" },
                { queues: 1 },
              ),
            );
          broker.ask(requests.updateConsumerOffset, {
            consumerGroup: "g",
            topic: "t",
            queueId: "0",
            commitOffset: "0",
          });
          broker.restart();
          const right = [...errors.keys()].filter((offset) => errors[offset] === 0);
          for (const [at, offset] of right.entries()) {
            const timestamp = String(trueTime(offset));
            const found = Number(
              broker.ask(requests.searchOffsetByTime, { topic: "t", queueId: "0", timestamp }).fields[
                "offset"
              ],
            );
            expect(found).to.be.within((right[at - 1] ?? -1) + 1, offset);
            broker.ask(requests.resetOffset, { group: "g", topic: "t", timestamp, isForce: "true" });
            expect(broker.state.consumed("g", "t", 0)).to.equal(found);
            const { body } = broker.ask(requests.queryMessage, {
              topic: "t",
              key: "k",
              beginTimestamp: timestamp,
              endTimestamp: timestamp,
            });
            expect(decodeMessages(body).map(({ queueOffset }) => queueOffset)).to.deep.equal([offset]);
          }
        },
      ),
      { numRuns: 25 },
    );
  });

  it("does not fail a search by time in a queue with a message that was carried forward", () => {
    const broker = new InProcessBroker();
    broker.send("t", "unfinished");
    broker.expireAll("age");
    expect(broker.state.queue("t", 0).copies).not.to.be.empty;
    const start = Math.floor(broker.clock.wall() / 1_000);
    for (const delayMs of [100, dayMs, 300, 400, 500, 600])
      broker.store(messageEntry({ ...message, storedAt: start + delayMs, properties: "" }, {}));
    const search = { topic: "t", queueId: "0", timestamp: String(start + 100) };
    expect(broker.ask(requests.searchOffsetByTime, search).fields["offset"]).to.equal("1");
  });
});
