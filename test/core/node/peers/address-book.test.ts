import { expect } from "chai";
import { nodeId } from "#core/base/brand";
import { AddressBook } from "#core/node/peers/address-book";
import { FakeClock } from "../../client/fake-world.ts";

const member = (name: string) => ({ node: nodeId(name), address: `${name}:1` });

describe("the address book of a group", () => {
  /**
   * The number of updates when the members change. Raft's peers stay the same, because they include the
   * nodes of the static configuration, and a node that was just removed.
   */
  function updatesAfter(before: readonly string[], after: readonly string[]): number {
    const peers = ["n0", "n1", "n2"].map(member);
    const view = { members: before.map(member), peers: ["n1", "n2"] };
    const book = new AddressBook(nodeId("n0"), { peers }, () => ({
      opened: { raft: { view }, staticVoters: peers },
      identities: { peersWithNewerConfiguration: () => [] },
    }));
    const clock = new FakeClock();
    book.updateIfChanged(clock, () => undefined);
    view.members = after.map(member);
    let updates = 0;
    book.updateIfChanged(clock, () => updates++);
    clock.run(0);
    return updates;
  }

  it("reports a new member that was already a peer", () => {
    expect(updatesAfter(["n0", "n1"], ["n0", "n1", "n2"])).to.equal(1);
  });

  it("reports the removal of a member that remains a peer", () => {
    expect(updatesAfter(["n0", "n1", "n2"], ["n0", "n1"])).to.equal(1);
  });

  it("reports the addition and the removal of its own node", () => {
    expect(updatesAfter(["n1", "n2"], ["n0", "n1", "n2"])).to.equal(1);
    expect(updatesAfter(["n0", "n1", "n2"], ["n1", "n2"])).to.equal(1);
  });

  it("reports nothing while the members and the peers stay the same", () => {
    expect(updatesAfter(["n0", "n1"], ["n0", "n1"])).to.equal(0);
  });
});
