import { expect } from "chai";
import { deadLetterCountsOf } from "#core/broker/consume/group-counts";
import { requests } from "#core/broker/protocol/codes";
import { InProcessBroker } from "./support/own-broker.ts";

describe("the dead letters of all groups", () => {
  it("are counted for groups that read no topic, and for a bounded number of groups @slow", () => {
    const broker = new InProcessBroker();
    const add = (topic: string) => {
      const queues = { readQueueNums: "1", writeQueueNums: "1", perm: "6" };
      expect(broker.ask(requests.createTopic, { topic, ...queues }).code).to.equal(0);
      expect(broker.send(topic, "a").code).to.equal(0);
    };
    for (const topic of ["t", "%RETRY%g", "%DLQ%g"]) add(topic);
    expect(deadLetterCountsOf(broker.state)).to.deep.equal({ dead: new Map([["g", 1]]), isTruncated: false });
    for (let group = 0; group < 1_000; group++) add(`%DLQ%g${group}`);
    const { dead, isTruncated } = deadLetterCountsOf(broker.state);
    expect([dead.size, isTruncated]).to.deep.equal([1_000, true]);
  }).timeout(60_000);
});
