import { expect } from "chai";
import { millisecond } from "#core/base/units";
import { CommitTimes } from "#core/node/membership/commit-times";

describe("how far the log was committed lately", () => {
  it("is told as of a moment ago, so that a follower under load can have caught up", () => {
    const commits = new CommitTimes();
    for (let n = 0; n <= 10; n++) commits.record(n * 100 * millisecond, n * 2_000);
    expect(commits.recentCommitIndex(1_000 * millisecond)).to.equal(16_000);
  });

  it("is not known when nobody looked, or only long ago", () => {
    const commits = new CommitTimes();
    expect(commits.recentCommitIndex(0)).to.equal(undefined);
    commits.record(0, 7);
    expect(commits.recentCommitIndex(100 * millisecond)).to.equal(undefined);
    expect(commits.recentCommitIndex(5_000 * millisecond)).to.equal(undefined);
  });
});
