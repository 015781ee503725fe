import { expect } from "chai";
import { millisecond } from "#core/base/units";
import { CommitTimes } from "#core/node/membership/commit-times";

describe("the recent commit index", () => {
  it("is the value from a moment ago, so that a follower under load can count as caught up", () => {
    const commits = new CommitTimes();
    for (let n = 0; n <= 10; n++) commits.record(n * 100 * millisecond, n * 2_000);
    expect(commits.recentCommitIndex(1_000 * millisecond)).to.equal(16_000);
  });

  it("is unknown without a sample, or with only stale ones", () => {
    const commits = new CommitTimes();
    expect(commits.recentCommitIndex(0)).to.equal(undefined);
    commits.record(0, 7);
    expect(commits.recentCommitIndex(100 * millisecond)).to.equal(undefined);
    expect(commits.recentCommitIndex(5_000 * millisecond)).to.equal(undefined);
  });
});
