import { expect } from "chai";
import { emptyLogEnd, encodeEntries } from "#core/base/entry";
import { second } from "#core/base/units";
import { changeContent } from "#core/commitlog/group-entry";
import type { TraceEvent } from "#core/io/trace";
import type { Member } from "#core/raft/members";
import { group, lastOf, nodes, noOp, Trace } from "../trace-builder.ts";

describe("duplicate-node-id", () => {
  /**
   * n0 leads, and removes n1's vote `seconds` after a second process started with the id `doubled`.
   * @param heard when the leader hears from that process, and then from the first one again.
   */
  function changedAfter(seconds: number, doubled: number, heard: readonly number[] = []): string {
    const trace = new Trace();
    const [leader, other] = nodes as [Member["node"], Member["node"]];
    const judge = trace.checkers.all.filter(({ name }) => name === "model" || name === "duplicate-node-id");
    const emit = (event: TraceEvent, at = 0): void => {
      for (const checker of judge) if (checker.kinds.includes(event.kind)) checker.onEvent(event, at);
    };
    const empty = { term: 0, votedFor: "", lastIndex: -1, lastTerm: 0, chainCrc: 0, tornBytes: 0 } as const;
    for (const [i, directory] of ["a", "b", "c"].entries()) {
      const node = nodes[i] as Member["node"];
      emit({ kind: "recovered", node, group, standing: "member", directory, ...empty });
    }
    const at = { node: leader, group, term: 1 };
    emit({ kind: "role", ...at, role: "leader", leader, lastIndex: -1, reason: "quorum" });
    const entries = noOp(emptyLogEnd, 1);
    emit({ kind: "append", ...at, entries });
    emit({ kind: "fault", node: nodes[doubled] as Member["node"], fault: "second-process", detail: "" });
    for (const [i, when] of heard.entries()) {
      const change = i % 2 === 0 ? "incarnation-changed" : "connected";
      emit(
        { kind: "peer", ...at, peer: nodes[doubled] as Member["node"], change, reason: "" },
        when * second,
      );
    }
    const members = ["a", "", "c"].map((directory, i) => ({
      node: nodes[i] as Member["node"],
      address: `h${i}:1`,
      directory,
    }));
    const change = encodeEntries(lastOf(entries), 1, [changeContent({ kind: "members", members })]);
    emit({ kind: "append", ...at, entries: change }, seconds * second);
    return trace.violation?.message.replace(other, "n1") ?? "none";
  }

  it("fails on a vote that changes while two directories respond under one node id", () => {
    expect(changedAfter(10, 1)).to.match(/changed the vote of n1 .* while two directories responded/);
  });

  it("fails sooner when the leader reported hearing from both", () => {
    expect(changedAfter(3, 1, [1, 2])).to.match(/changed the vote of n1/);
    expect(changedAfter(3.9, 1, [1, 2])).to.equal("none");
    expect(changedAfter(3, 1, [2])).to.equal("none");
  });

  it("excuses a leader that may not have heard from both, and changes to other nodes", () => {
    expect(changedAfter(1, 1)).to.equal("none");
    expect(changedAfter(10, 2)).to.equal("none");
  });
});
