import { expect } from "chai";
import { emptyLogEnd, encodeEntries } from "#core/base/entry";
import { changeContent } from "#core/commitlog/group-entry";
import { group, lastOf, nodeOf, noOp, Trace } from "../trace-builder.ts";

describe("uses-latest-membership", () => {
  const members = [0, 1, 2].map((i) => ({
    node: nodeOf(i),
    address: `h${i}:1`,
    directory: i === 2 ? "" : "first",
  }));
  const first = noOp(emptyLogEnd, 1);
  const named = encodeEntries(lastOf(first), 1, [changeContent({ kind: "members", members })]);

  /** n1 has appended the membership entry, and reports that it uses the membership at `index`. */
  function obeying(index: number): Trace {
    const trace = new Trace().append(1, 1, [...first, ...named]);
    return trace.emit({ kind: "members", node: nodeOf(1), group, index, voters: [] });
  }

  it("fails on a node that uses a truncated membership entry, or not the latest one", () => {
    expect(obeying(1).role(1, 1, "follower").verdict).to.equal("none");
    expect(obeying(-1).role(1, 1, "follower").verdict).to.equal("uses-latest-membership");
    expect(obeying(1).truncate(1, 1).role(1, 1, "follower").verdict).to.equal("uses-latest-membership");
  });

  it("exempts a corrupt node until it is repaired, also if its disk fails first", () => {
    const verdictAfter = (...states: string[]) => {
      const trace = obeying(-1).fault(1, "damage", "g0 1..1 header").fault(1, "io-failed");
      trace.emit({ kind: "disk", node: nodeOf(1), group, code: "io", operation: "write snapshot" });
      for (const state of states) trace.nodeState(1, state);
      return trace.role(1, 1, "follower").verdict;
    };
    expect(verdictAfter("damaged", "failed")).to.equal("none");
    expect(verdictAfter("damaged", "member")).to.equal("uses-latest-membership");
    expect(verdictAfter("failed")).to.equal("uses-latest-membership");
  });
});
