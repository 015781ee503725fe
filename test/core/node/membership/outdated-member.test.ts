import { expect } from "chai";
import { TrimmedGroup } from "../trimmed-group.ts";

function firstTrim(group: TrimmedGroup): string {
  const leader = group.cluster.nodes
    .map((node) => group.groupOf(node))
    .find((one) => one.status().role === "leader");
  let result = "";
  leader.trim(1, (error) => {
    result = error === undefined ? "done" : `${error.code}: ${error.message}`;
  });
  group.run(2);
  return result;
}

describe("a log in directory format 1", () => {
  /** Restarts the group. @param highest the format that its last node announces; that node stays down without one. */
  function restarted(highest?: number) {
    const group = new TrimmedGroup(1, 3, () => undefined);
    const { cluster } = group;
    const [first, second, last] = cluster.nodes;
    group.append(10);
    for (const node of cluster.nodes) cluster.crash(node, "kill");
    for (const node of [first, second]) cluster.start(node);
    const refusals: string[] = [];
    if (highest !== undefined) {
      cluster.start(last);
      const old = group.groupOf(last);
      const hello = old.hello.bind(old);
      old.hello = () => ({ ...hello(), versionHigh: highest });
      old.refusedBy = (_, { code, message }) => void refusals.push(`${code}: ${message}`);
    }
    const formatsAfter = (seconds: number, wanted: number): number[] => {
      for (let left = 5 * seconds; left > 0; left--) {
        for (const node of [first, second]) group.groupOf(node).requireFormat(wanted);
        group.run(0.2);
      }
      return [first, second].map((node) => group.groupOf(node).replica.identities.format);
    };
    return { group, last, refusals, formatsAfter };
  }

  it("refuses a member before 0.5, says how to upgrade, and keeps its format until that member is upgraded", () => {
    const { group, last, refusals, formatsAfter } = restarted(5);
    expect(formatsAfter(10, 7)).to.deep.equal([1, 1]);
    expect(refusals[0]).to.match(
      new RegExp(`^wrong-version: ${last} runs a version before 0.5.*stop all servers`),
    );
    expect(group.append(1), "the majority serves").to.equal(1);
    expect(group.registersOf(last).applied).to.be.below(11);
    expect(firstTrim(group)).to.match(/^unavailable: a member runs a version before 0.5/);
    group.cluster.crash(last, "kill");
    expect(formatsAfter(10, 7), "while it is being rolled back or upgraded").to.deep.equal([1, 1]);
    group.cluster.start(last);
    expect(formatsAfter(5, 7)).to.deep.equal([7, 7]);
    expect(firstTrim(group), "the retry").to.equal("done");
  });

  for (const [who, highest] of [
    ["a member of 0.5", 7],
    ["a member that is down", undefined],
  ])
    it(`goes no further than the format of 0.5 beside ${who}`, () => {
      const { refusals, formatsAfter } = restarted(highest);
      if (highest === undefined) expect(formatsAfter(2, 7), "it may yet respond").to.deep.equal([1, 1]);
      expect(formatsAfter(10, 8)).to.deep.equal([1, 1]);
      expect([formatsAfter(2, 7), refusals]).to.deep.equal([[7, 7], []]);
    });
});
