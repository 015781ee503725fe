import { expect } from "chai";
import { emptyLogEnd, encodeEntries } from "#core/base/entry";
import { changeContent } from "#core/commitlog/group-entry";
import type { Member } from "#core/raft/members";
import { group, lastOf, nodes, noOp, Trace } from "../trace-builder.ts";

/** Members n0, n1 and n2, voting with these directory ids. */
function list(...directories: readonly string[]): Member[] {
  return directories.map((directory, i) => ({
    node: nodes[i] as Member["node"],
    address: `h${i}:1`,
    directory,
  }));
}

describe("valid-membership-change", () => {
  /**
   * n0 leads term 1, has appended these member lists, and commits its no-op and the first `committed` of
   * them.
   */
  function changed(lists: readonly Member[][], committed: number): Trace {
    const trace = new Trace();
    const at = { node: nodes[0] as Member["node"], group };
    const judge = trace.checkers.all.filter(
      ({ name }) => name === "model" || name === "valid-membership-change",
    );
    const emit = (event: Parameters<(typeof judge)[0]["onEvent"]>[0]): void => {
      for (const checker of judge) if (checker.kinds.includes(event.kind)) checker.onEvent(event, 0);
    };
    const empty = { term: 0, votedFor: "", lastIndex: -1, lastTerm: 0, chainCrc: 0, tornBytes: 0 } as const;
    for (const [i, directory] of ["a", "b", "c"].entries()) {
      const node = nodes[i] as Member["node"];
      emit({ kind: "recovered", node, group, standing: "member", directory, ...empty });
    }
    const rest = { leader: at.node, lastIndex: -1, reason: "quorum" };
    emit({ kind: "role", ...at, term: 1, role: "leader", ...rest });
    let entries = noOp(emptyLogEnd, 1);
    emit({ kind: "append", ...at, term: 1, entries });
    for (const [i, members] of lists.entries()) {
      if (i <= committed) emit({ kind: "commit", ...at, term: 1, index: i, leader: true });
      entries = encodeEntries(lastOf(entries), 1, [changeContent({ kind: "members", members })]);
      emit({ kind: "append", ...at, term: 1, entries });
    }
    return trace;
  }
  const output = (lists: readonly Member[][], committed: number): string =>
    changed(lists, committed).violation?.message ?? "none";

  const [first, without, replaced] = [list("a", "b", "c"), list("a", "b", ""), list("a", "b", "d")];

  it("passes changes of one vote at a time, each committed before the next", () => {
    expect(output([without, replaced], 1)).to.equal("none");
  });

  it("fails on a change that is proposed too early, or is too large", () => {
    expect(output([without, replaced], 0)).to.match(/before the previous change was committed/);
    expect(output([without], -1)).to.match(/before it had committed an entry of its own term/);
    expect(output([first, replaced], 1)).to.match(/by more than one vote/);
  });

  it("does not rely on a directory whose vote a change removes, committed or not", () => {
    const counted = ({ checkers }: Trace): boolean[] =>
      nodes.slice(0, 3).map((n) => checkers.model.countsOn(n));
    expect(counted(changed([first], 0))).to.deep.equal([true, true, true]);
    expect(counted(changed([without], 0))).to.deep.equal([true, true, false]);
  });
});
