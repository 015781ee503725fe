import { expect } from "chai";
import * as fc from "fast-check";
import { describeEntries, indexRange, intersect, rangeAt, subtract, union } from "#core/storage/entry-range";

const indexes = Array.from({ length: 32 }, (_, index) => index);
const ranges = fc.array(fc.tuple(fc.nat(30), fc.nat(30)).map(([first, last]) => indexRange(first, last)));
const contains = (list, index) =>
  list.some(({ before, after }) => before.index < index && index <= after.index);

describe("ranges of entries", () => {
  it("behave like sets of indexes, and stay ascending without touching each other", async () => {
    await fc.assert(
      fc.property(ranges, ranges, (left, right) => {
        const results = [
          [union(left), (index) => contains(left, index)],
          [subtract(union(left), right), (index) => contains(left, index) && !contains(right, index)],
          [intersect(union(left), right), (index) => contains(left, index) && contains(right, index)],
        ];
        for (const [list, isExpected] of results) {
          expect(indexes.filter((index) => rangeAt(list, index))).to.deep.equal(indexes.filter(isExpected));
          const ends = list.flatMap(({ before, after }) => [before.index, after.index]);
          expect(ends.every((end, at) => at === 0 || end > ends[at - 1])).to.equal(true);
        }
      }),
    );
  });

  it("are described briefly", () => {
    const spans = [4, 12, 20, 30, 40].map((first) => ({ first, last: first === 12 ? 12 : first + 5 }));
    expect(describeEntries([spans[1]])).to.equal("entry 12");
    expect(describeEntries(spans.slice(0, 2))).to.equal("entries 4 to 9 and 12");
    expect(describeEntries(spans)).to.equal("entries 4 to 9, 12, 20 to 25 and others up to 45");
  });
});
