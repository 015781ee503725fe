import { expect } from "chai";
import { CommitLatencies } from "#prod/runtime/metrics/commit-times";

describe("commit latency", () => {
  let now = 0;
  let times: CommitLatencies;

  beforeEach(() => {
    now = 0;
    times = new CommitLatencies(() => now);
  });

  it("is measured from the leader's append to the commit, separately for each append", () => {
    times.roleChanged(true);
    times.appended(3);
    now = 10;
    times.appended(5);
    now = 30;
    times.committed(4);
    expect([times.seconds.count, times.seconds.sum]).to.deep.equal([1, 0.03]);
    now = 110;
    times.committed(9);
    expect([times.seconds.count, times.seconds.sum]).to.deep.equal([2, 0.13]);
  });

  it("is recorded only by leaders, and not for the entries of a deposed leader", () => {
    times.appended(1);
    times.committed(1);
    times.roleChanged(true);
    times.appended(2);
    times.roleChanged(false);
    times.committed(2);
    expect(times.seconds.count).to.equal(0);
  });

  it("counts each append once while others are always pending", () => {
    times.roleChanged(true);
    for (let index = 0; index < 10_000; index += 1) {
      times.appended(index);
      now += 1;
      times.committed(index - 7);
    }
    expect(times.seconds.count).to.equal(9_993);
    expect(times.seconds.sum).to.be.closeTo(9_993 * 0.008, 1e-6);
  });
});
