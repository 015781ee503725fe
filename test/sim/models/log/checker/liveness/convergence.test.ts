import { expect } from "chai";
import type { NodeAtEnd } from "#sim/engine/checker";
import { dataEntries, group, lastOf, nodeOf } from "../trace-builder.ts";
import { first, lawful } from "../valid-trace.ts";

describe("convergence", () => {
  const atEnd = (node: number, commitIndex: number, live = true): NodeAtEnd => ({
    node: nodeOf(node),
    group,
    live,
    standing: "member",
    commitIndex,
  });

  it("passes equal logs and ignores nodes that are not live", () => {
    const nodes = [atEnd(0, 2), atEnd(1, 2), atEnd(2, -1, false)];
    expect(lawful().end({ nodes, histories: [] }).verdict).to.equal("none");
  });

  it("fails on live members with different commit indexes", () => {
    const trace = lawful().end({ nodes: [atEnd(0, 2), atEnd(1, 1)], histories: [] });
    expect(trace.violation).to.include({ checker: "convergence", kind: "liveness" });
  });

  it("fails on a live member that has not applied what it committed", () => {
    const nodes = [atEnd(0, 2), atEnd(1, 2)];
    const trace = lawful();
    trace.checkers.model.group(group).member(nodeOf(1)).appliedIndex = 1;
    const { violation } = trace.end({ nodes, histories: [] });
    expect(violation).to.include({ checker: "convergence", kind: "liveness" });
    expect(violation?.message).to.contain("n1 does not apply");
  });

  it("fails on different logs below the same commit index", () => {
    const trace = lawful()
      .truncate(2, 1)
      .append(2, 2, dataEntries(lastOf(first), 2, [5, 6]));
    trace.checkers.model.group(group).member(nodeOf(2)).appliedIndex = 2;
    trace.end({ nodes: [atEnd(0, 2), atEnd(2, 2)], histories: [] });
    expect(trace.violation).to.include({ checker: "convergence", kind: "safety" });
  });
});
