import { expect } from "chai";
import { RetentionModel } from "#sim/models/log/retention/retention-model";
import { snapshotFault } from "#sim/models/log/snapshot-corruption";

const group = "retained";
const nodes = ["n0", "n1", "n2"];

/** n0 leads, and every node has written the snapshots at 10, 20 and 30. */
function cluster() {
  const model = new RetentionModel(group, {}, { fail: ({ message }) => expect.fail(message) });
  let now = 0;
  const emit = (event) => model.onEvent({ group, ...event }, ++now);
  const snapshot = (node, index, changes = ["begun", "written"]) => {
    for (const change of changes) emit({ kind: "snapshot", node, index, change });
  };
  const role = (node, role) => emit({ kind: "role", node, role });
  const corrupt = (node, index) =>
    emit({ kind: "fault", node, fault: snapshotFault, detail: `${group} up to ${index}` });
  role("n0", "leader");
  for (const node of nodes) for (const index of [10, 20, 30]) snapshot(node, index);
  return { snapshot, role, corrupt, trim: (before) => model.expectTrim(before, ++now) };
}

describe("the lowest first index that a trim may report", () => {
  it("follows the leader's latest snapshot before the requested index", () => {
    const { trim } = cluster();
    expect([10, 11, 30, 31].map((before) => trim(before)())).to.deep.equal([0, 11, 21, 31]);
  });

  it("ignores a snapshot of the leader that is corrupted while the trim is in flight", () => {
    const { trim, corrupt } = cluster();
    const least = trim(25);
    corrupt("n0", 30);
    expect(least()).to.equal(0);
  });

  it("is not lowered by corruption on a follower, unless that is elected before the response", () => {
    const { trim, corrupt, role } = cluster();
    const least = trim(25);
    corrupt("n1", 30);
    expect(least()).to.equal(21);
    role("n0", "follower");
    role("n1", "leader");
    expect(least()).to.equal(0);
  });

  it("is not lowered by corruption of earlier snapshots, or on a former leader", () => {
    const { trim, corrupt, role } = cluster();
    role("n0", "follower");
    role("n1", "leader");
    const least = trim(25);
    corrupt("n0", 30);
    corrupt("n1", 10);
    expect(least()).to.equal(21);
  });

  it("counts a snapshot that is written again, for trims that are requested afterwards", () => {
    const { trim, corrupt, snapshot } = cluster();
    corrupt("n0", 30);
    const earlier = trim(25);
    snapshot("n0", 20);
    expect([earlier(), trim(25)()]).to.deep.equal([0, 21]);
  });

  it("ignores a snapshot that is corrupted before the node reports it as written", () => {
    const { trim, corrupt, snapshot } = cluster();
    snapshot("n0", 40, ["begun"]);
    corrupt("n0", 40);
    snapshot("n0", 40, ["written"]);
    expect(trim(45)()).to.equal(0);
  });
});
