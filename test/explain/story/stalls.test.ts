import { expect } from "chai";
import { groupId } from "#core/base/brand";
import { longerThan, stallsOf } from "#explain/story/stalls";
import type { AppendOperation, Outcome } from "#sim/engine/history";

const group = groupId("g0");
function append(invokedAt: number, returnedAt: number, outcome: Outcome = "ok"): AppendOperation {
  return { kind: "append", client: 0, invokedAt, returnedAt, outcome, keys: [], indexes: [] };
}

describe("the duration of an append stall", () => {
  it("counts from the last acknowledgement while a client waited", () => {
    const operations = [append(0, 10), append(5, 500)];
    expect(stallsOf({ group, operations })).to.deep.equal([{ group, from: 10, to: 500 }]);
  });

  it("excludes time in which no client had a request pending", () => {
    const operations = [append(0, 10), append(400, 500)];
    expect(stallsOf({ group, operations })).to.deep.equal([{ group, from: 400, to: 500 }]);
  });

  it("includes waiting for calls that never succeeded", () => {
    const operations = [append(0, 10), append(50, Number.POSITIVE_INFINITY, "unknown"), append(400, 500)];
    expect(stallsOf({ group, operations })).to.deep.equal([{ group, from: 50, to: 500 }]);
  });

  it("merges two long stalls separated by a single acknowledgement", () => {
    const all = [
      { group, from: 0, to: 200_000 },
      { group, from: 200_000, to: 400_000 },
      { group, from: 400_000, to: 400_010 },
      { group, from: 900_000, to: 1_100_000 },
    ];
    expect(longerThan(all, 100_000)).to.deep.equal([{ group, from: 0, to: 400_000 }, all[3]]);
  });
});
