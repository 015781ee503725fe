import { expect } from "chai";
import { longerThan, stallsOf } from "#cli/sim/story/stalls";
import { groupId } from "#core/base/brand";
import type { AppendOperation, Outcome } from "#sim/history/history";

const group = groupId("g0");
function append(invokedAt: number, returnedAt: number, outcome: Outcome = "ok"): AppendOperation {
  return { kind: "append", client: 0, invokedAt, returnedAt, outcome, keys: [], indexes: [] };
}

describe("how long appends stood still", () => {
  it("counts from the last acknowledgement while a client waited", () => {
    const operations = [append(0, 10), append(5, 500)];
    expect(stallsOf({ group, operations })).to.deep.equal([{ group, from: 10, to: 500 }]);
  });

  it("does not count a time in which no client asked for anything", () => {
    const operations = [append(0, 10), append(400, 500)];
    expect(stallsOf({ group, operations })).to.deep.equal([{ group, from: 400, to: 500 }]);
  });

  it("counts a wait for calls that came to nothing", () => {
    const operations = [append(0, 10), append(50, Number.POSITIVE_INFINITY, "unknown"), append(400, 500)];
    expect(stallsOf({ group, operations })).to.deep.equal([{ group, from: 50, to: 500 }]);
  });

  it("makes one of two long ones with a single acknowledgement between them", () => {
    const all = [
      { group, from: 0, to: 200_000 },
      { group, from: 200_000, to: 400_000 },
      { group, from: 400_000, to: 400_010 },
      { group, from: 900_000, to: 1_100_000 },
    ];
    expect(longerThan(all, 100_000)).to.deep.equal([{ group, from: 0, to: 400_000 }, all[3]]);
  });
});
