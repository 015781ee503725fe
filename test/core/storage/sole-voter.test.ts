import { expect } from "chai";
import { checkIdentity } from "#core/storage/format/identity";

describe("directories that each formed a group alone", () => {
  const open = (node: string) => () =>
    checkIdentity(
      { group: "g", node, cluster: node, stage: "member", voters: [node] },
      { group: "g", node, cluster: "", directory: node, voters: ["n0", "n1", "n2"] },
    );

  it("do not serve as separate groups under one list of peers", () => {
    expect(open("n0")).not.to.throw();
    for (const node of ["n1", "n2"]) expect(open(node)).to.throw("keeps the voters");
  });
});
