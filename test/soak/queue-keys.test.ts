import { expect } from "chai";
import { KeyChecker } from "#soak/queue-keys/key-checker";

describe("the checker of the soak test queue-keys", () => {
  const check = (...events: string[]) => {
    const checker = new KeyChecker();
    for (const [kind, position] of events.map((event) => event.split(" ")))
      checker.observe({ kind, key: "healthy-1", position: Number(position) });
    return { ...checker.counts, reordered: checker.reordered.size };
  };

  it("accepts repeats, and reports a job that starts before its predecessor is completed", () => {
    expect(check("completed 0", "completed 1", "completed 0")).to.include({
      healthy: 2,
      repeats: 1,
      reordered: 0,
    });
    expect(check("started 0", "started 1")).to.include({ healthy: 0, reordered: 1 });
    expect(check("failed 0", "started 1")).to.include({ failedRuns: 1, reordered: 1 });
  });
});
