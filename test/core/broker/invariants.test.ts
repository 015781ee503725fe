import { expect } from "chai";
import { AssertionError } from "#core/base/assert";
import { ConsumeQueue } from "#core/broker/consume-queue";
import { checkDeliveries, checkEnqueued, checkExpired } from "#core/broker/invariants";

describe("the invariants of core/broker", () => {
  it("reject a gap in a queue, and a different message at an offset", () => {
    const queue = new ConsumeQueue();
    for (const commitLogOffset of [10, 20]) queue.add({ commitLogOffset, storedAt: 0, tag: 0, order: 0 });
    checkEnqueued(queue, 1, 20);
    expect(() => checkEnqueued(queue, 0, 10)).to.throw(AssertionError, "no gaps");
    expect(() => checkEnqueued(queue, 1, 10)).to.throw(AssertionError, "found at its queue offset");
  });

  it("reject an expiry that does more than drop a prefix", () => {
    const before = { first: 2, end: 5 };
    checkExpired({ first: 5, end: 5 }, before);
    expect(() => checkExpired({ first: 2, end: 4 }, before)).to.throw(AssertionError, "next offset");
    for (const first of [1, 6])
      expect(() => checkExpired({ first, end: 5 }, before)).to.throw(AssertionError, "a prefix");
  });

  it("reject a message group that is locked without a message in flight", () => {
    checkDeliveries({ inFlight: 1, lockedGroups: 1 });
    expect(() => checkDeliveries({ inFlight: 0, lockedGroups: 1 })).to.throw(AssertionError, "locked only");
  });
});
