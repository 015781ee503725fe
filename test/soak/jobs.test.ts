import { expect } from "chai";
import { RunChecker } from "#soak/jobs/run-checker";

describe("the checker of the soak test jobs", () => {
  const problemsOf = (...events) => {
    const checker = new RunChecker();
    for (const [kind, id, label, start] of events) checker.observe({ kind, id, label, start });
    return [...checker.problems].join();
  };
  const first = ["started", "1", "7", 1];

  it("accepts a repeat after a stall, and reports duplicates and lost completions", () => {
    expect(problemsOf(first, ["started", "1", "7", 2], ["completed", "1", "7", 2])).to.equal("");
    expect(problemsOf(first, ["started", "2", "7", 1])).to.equal("job 7 was added twice");
    expect(problemsOf(first, ["completed", "1", "7", 1], ["started", "1", "7", 2])).to.contain(
      "after its completion",
    );
    expect(problemsOf(["started", "r:5", "s 1", 1], ["started", "r:6", "s 1", 1])).to.equal(
      "job s 1 was added twice",
    );
    expect(problemsOf(["started", "r:5", "s 1", 1], ["started", "r:5", "s 2", 1])).to.equal(
      "the run r:5 was added twice",
    );
  });
});
