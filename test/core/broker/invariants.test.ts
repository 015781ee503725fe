import { expect } from "chai";
import { AssertionError } from "#core/base/assert";
import { checkDeliveries, checkEnqueued, checkExpired } from "#core/broker/state/invariants";

describe("the invariants of core/broker", () => {
  it("reject a message that comes before the newest of its queue", () => {
    const queue = { newest: { commitLogOffset: 20 } };
    checkEnqueued(queue, 21);
    expect(() => checkEnqueued(queue, 20)).to.throw(AssertionError, "in log order");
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
