import { expect } from "chai";
import { RetentionPolicy } from "#core/node/snapshot/retention";

describe("retention by age", () => {
  const point = (at: number, index: number) => ({ at, end: { index, term: 1, pos: index } });
  const countExpired = (times: number[], now: number): number =>
    new RetentionPolicy({ ageMax: 100 }).expired(times.map(point), point(now, times.length), -1).length;

  it("deletes nothing early because one snapshot has a time in the past", () => {
    expect([1_050, 1_100, 1_120].map((now) => countExpired([1_000, 5, 1_020], now))).to.deep.equal([0, 1, 3]);
  });

  it("counts only the age that it has observed after the snapshot at the log's start is lost", () => {
    const policy = new RetentionPolicy({ ageMax: 100 });
    const snapshots = [point(5, 10), point(6, 11), point(1_020, 12)];
    const counts = [0, 99, 100].map((elapsed) => {
      policy.observe(snapshots, elapsed, 1_030 + elapsed);
      return policy.expired(snapshots, point(1_030 + elapsed, 13), 9).length;
    });
    expect(counts).to.deep.equal([0, 0, 3]);
  });

  it("does not count a forward jump of the wall clock as age", () => {
    const policy = new RetentionPolicy({ ageMax: 100 });
    const snapshots = [point(960, 0), point(1_000, 1)];
    const counts = [0, 1, 59, 60, 100].map((elapsed) => {
      const wall = 1_000 + elapsed + (elapsed > 0 ? 5_000 : 0);
      policy.observe(snapshots, elapsed, 1_000 + elapsed);
      return policy.expired(snapshots, point(wall, 2), -1).length;
    });
    expect(counts).to.deep.equal([0, 0, 0, 1, 2]);
  });

  it("is not stopped by a snapshot with a time in the future", () => {
    expect(countExpired([1_000, 9_000, 1_020, 1_030], 1_120)).to.equal(3);
  });
});
