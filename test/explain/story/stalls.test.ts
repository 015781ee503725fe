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
    expect(stallsOf({ group, operations }, 1_000)).to.deep.equal([{ group, from: 10, to: 500 }]);
  });

  it("excludes time in which no client had a request pending", () => {
    const operations = [append(0, 10), append(400, 500)];
    expect(stallsOf({ group, operations }, 1_000)).to.deep.equal([{ group, from: 400, to: 500 }]);
  });

  it("includes waiting for calls that never succeeded", () => {
    const operations = [append(0, 10), append(50, Number.POSITIVE_INFINITY, "unknown"), append(400, 500)];
    expect(stallsOf({ group, operations }, 1_000)).to.deep.equal([{ group, from: 50, to: 500 }]);
  });

  it("includes a long wait for the first acknowledgement, but not the first election", () => {
    const stallsUntil = (at: number) => stallsOf({ group, operations: [append(5, at)] }, 5_000_000);
    expect(stallsUntil(400_000)).to.deep.equal([]);
    expect(stallsUntil(4_000_000)).to.deep.equal([{ group, from: 5, to: 4_000_000 }]);
  });

  it("lasts until the end of the run if no acknowledgement follows, or until the last client gives up", () => {
    const open = append(50, Number.POSITIVE_INFINITY, "unknown");
    const stallsWith = (...operations) => stallsOf({ group, operations }, 1_000);
    for (const stalls of [stallsWith(open), stallsWith(append(0, 10), open)])
      expect(stalls).to.deep.equal([{ group, from: 50, to: 1_000 }]);
    expect(stallsWith({ ...open, refusal: { at: 300, codes: [] } })).to.deep.equal([
      { group, from: 50, to: 300 },
    ]);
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
