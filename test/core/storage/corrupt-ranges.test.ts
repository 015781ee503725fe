import { expect } from "chai";
import { type CorruptRange, CorruptRanges } from "#core/storage/corruption";

const endAt = (index: number) => ({ index, term: 1, pos: 100 * (index + 1), chainCrc: index });

/** A range without batch headers. Each extent is a segment and two offsets. */
function rangeOf(first: number, last: number, extents: readonly [number, number, number][]): CorruptRange {
  return {
    before: endAt(first - 1),
    after: endAt(last),
    extents: extents.map(([segment, from, to], at) => ({
      ...{ segment, from, to },
      ...{ lastIndex: undefined, open: at < extents.length - 1 },
    })),
    batch: undefined,
  };
}

describe("overlapping corrupt ranges", () => {
  it("have one extent in each segment, so that a repair does not overwrite its own copies", () => {
    const ranges = new CorruptRanges();
    ranges.add(
      rangeOf(1, 10, [
        [0, 1_024, 8_192],
        [1, 64, 512],
      ]),
    );
    ranges.add(
      rangeOf(5, 20, [
        [0, 4_096, 8_192],
        [1, 64, 2_048],
      ]),
    );
    expect(ranges.all).to.deep.equal([
      rangeOf(1, 20, [
        [0, 1_024, 8_192],
        [1, 64, 2_048],
      ]),
    ]);
  });

  it("still record that obsolete records were dropped from their front", () => {
    const ranges = new CorruptRanges();
    ranges.forget(endAt(2));
    ranges.add(rangeOf(5, 20, [[0, 4_096, 8_192]]));
    ranges.add(rangeOf(1, 10, [[0, 1_024, 6_144]]));
    expect(ranges.all).to.deep.equal([{ ...rangeOf(3, 20, [[0, 1_024, 8_192]]), prefixDropped: true }]);
  });
});
