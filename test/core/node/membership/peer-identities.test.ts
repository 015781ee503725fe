import { expect } from "chai";
import { DiskFault } from "#core/io/disk";
import { PeerIdentities } from "#core/node/membership/peer-identities";

/** A node that joined with an empty directory. Its saves complete only in `completeSaves`. */
function joinedNode() {
  const log = { members: [], membersIndex: 1, listed: false, counts: () => true };
  const inFlight: (() => void)[] = [];
  const node = {
    log,
    isFull: false,
    saved: { stage: "wiped", voters: ["n0", "n1"], formatVersion: 1 },
    completeSaves: () => {
      while (inFlight.length > 0) inFlight.shift()?.();
    },
  };
  const saveIdentity = (identity, done) => {
    expect(inFlight, "saves in flight").to.have.lengthOf(0);
    inFlight.push(() => {
      if (node.isFull) return done(new DiskFault("full", "no space left"));
      node.saved = identity;
      done(undefined);
    });
  };
  const options = { self: "n1", voters: ["n0", "n1"], identity: node.saved, meta: { peers: [] }, log };
  const identities = new PeerIdentities(
    { ...options, clock: { monotonic: () => 0 }, store: { saveIdentity } } as never,
    { announce: () => undefined } as never,
  );
  return { node, identities };
}

describe("a node's identity, if no further entry is applied", () => {
  const refused = (): void => expect.fail("the disk is not full");

  it("becomes active after a promotion that was committed during a save", () => {
    const { node, identities } = joinedNode();
    identities.saveFormat(2, refused);
    node.log.listed = true;
    identities.onConfigurationCommitted();
    node.completeSaves();
    expect(node.saved).to.deep.equal({ stage: "active", voters: [], formatVersion: 2 });
    expect(identities.stage).to.equal("active");
  });

  it("gets the highest format version that was committed during a save", () => {
    const { node, identities } = joinedNode();
    identities.onConfigurationCommitted();
    identities.saveFormat(2, refused);
    identities.saveFormat(3, refused);
    node.completeSaves();
    expect(node.saved).to.deep.equal({ stage: "wiped", voters: [], formatVersion: 3 });
    expect(identities.format).to.equal(3);
  });
});

describe("a node's identity on a full disk", () => {
  it("keeps the former voters until an entry is applied after space has been freed", () => {
    const { node, identities } = joinedNode();
    node.log.listed = true;
    const votersAfterEntry = [true, false].map((isFull) => {
      node.isFull = isFull;
      identities.onConfigurationCommitted();
      node.completeSaves();
      return node.saved.voters;
    });
    expect(votersAfterEntry).to.deep.equal([["n0", "n1"], []]);
  });
});
