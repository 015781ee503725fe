import { expect } from "chai";
import * as fc from "fast-check";
import { RoundRobin } from "#core/broker/produce/round-robin";
import { requests } from "#core/broker/protocol/codes";
import { InProcessBroker } from "./support/own-broker.ts";

describe("the round robin of topics", () => {
  it("spreads each topic evenly, in whatever sequence the topics are used", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.nat(3), { maxLength: 200 }),
        fc.integer({ min: 1, max: 8 }),
        (topics, count) => {
          const roundRobin = new RoundRobin();
          const counts = [0, 1, 2, 3].map(() => new Array(count).fill(0));
          for (const topic of topics) {
            counts[topic][roundRobin.peek(`t${topic}`, count)] += 1;
            roundRobin.advance(`t${topic}`);
          }
          for (const own of counts) expect(Math.max(...own) - Math.min(...own)).to.be.at.most(1);
        },
      ),
    );
  });

  it("uses all queues, between sends to another topic, to a given queue and of a message group", () => {
    const broker = new InProcessBroker();
    for (const topic of ["orders", "audit"])
      broker.ask(requests.createTopic, { topic, readQueueNums: "4", writeQueueNums: "4" });
    const queues = [1, 2, 3, 4].map(() => {
      broker.send("audit", "other topic", {}, { e: "-1" });
      broker.send("orders", "given queue");
      broker.send("orders", "ordered", { __SHARDINGKEY: "k" }, { e: "-1" });
      return broker.send("orders", "any queue", {}, { e: "-1" }).fields.queueId;
    });
    expect(queues).to.have.members(["0", "1", "2", "3"]);
  });
});
