import { expect } from "chai";
import { AssertionError } from "#core/base/assert";
import { checkAcknowledged, checkCompleted, checkNextSegment } from "#core/stream/invariants";

describe("the invariants of core/stream", () => {
  const first = { entryId: 0, slot: 2, record: { position: 3 } };
  const second = { entryId: 1, slot: 0, record: { position: 4 } };

  it("reject a skipped entry and a skipped record", () => {
    checkAcknowledged(undefined, first);
    checkAcknowledged(first, second);
    const followedBy = (change: object) => () => checkAcknowledged(first, { ...second, ...change });
    expect(followedBy({ entryId: 2 })).to.throw(AssertionError, "in order");
    expect(followedBy({ record: { position: 5 } })).to.throw(AssertionError, "positions have no gaps");
  });

  it("reject the completion of a segment with records in flight", () => {
    checkCompleted(undefined, 0);
    checkCompleted(first, 3);
    expect(() => checkCompleted(first, 4)).to.throw(AssertionError, "all its records");
  });

  it("reject a skipped or repeated segment number", () => {
    checkNextSegment(undefined, 9);
    checkNextSegment(9, 10);
    for (const sequence of [9, 11])
      expect(() => checkNextSegment(9, sequence)).to.throw(AssertionError, "no gaps");
  });
});
