import { expect } from "chai";
import { RetentionPolicy } from "#core/node/snapshot/retention";

describe("retention by age", () => {
  const point = (at: number, index: number) => ({ at, end: { index, term: 1, pos: index } });
  const countExpired = (times: number[], now: number, isBaseLost = false): number =>
    new RetentionPolicy({ ageMax: 100 }).expired(times.map(point), point(now, times.length), isBaseLost)
      .length;

  it("deletes nothing early because one snapshot has a time in the past", () => {
    expect([1_050, 1_100, 1_120].map((now) => countExpired([1_000, 5, 1_020], now))).to.deep.equal([0, 1, 3]);
  });

  it("does not trust a snapshot's time after the one before it is lost", () => {
    expect([1_100, 1_120].map((now) => countExpired([5, 1_020], now, true))).to.deep.equal([0, 2]);
  });

  it("is not stopped by a snapshot with a time in the future", () => {
    expect(countExpired([1_000, 9_000, 1_020, 1_030], 1_120)).to.equal(3);
  });
});
