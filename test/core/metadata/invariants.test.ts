import { expect } from "chai";
import { AssertionError } from "#core/base/assert";
import { checkRolledBack, checkSessionEnded, checkZxid } from "#core/metadata/invariants";
import type { MetadataEntry } from "#core/metadata/log-entry";
import { Transaction } from "#core/metadata/transaction";
import { Tree } from "#core/metadata/tree";
import type { Znode } from "#core/metadata/znode";

describe("the invariants of core/metadata", () => {
  it("reject a zxid that goes backwards or skips", () => {
    const expire = { kind: "expire", sessions: [1n, 2n] } as unknown as MetadataEntry;
    checkZxid(expire, 5, 7);
    expect(() => checkZxid(expire, 5, 4)).to.throw(AssertionError, "never goes backwards");
    expect(() => checkZxid(expire, 5, 8)).to.throw(AssertionError, "one zxid per transaction");
    expect(() => checkZxid({ kind: "sync" } as MetadataEntry, 5, 6)).to.throw(
      AssertionError,
      "one zxid per transaction",
    );
  });

  it("reject the deletion of a znode that has children", () => {
    const transaction = new Transaction(Tree.fresh(), { zxid: 1, time: 0, session: 0n, identities: [] });
    transaction.remove("/zookeeper/quota");
    expect(() => transaction.remove("/zookeeper")).to.throw(AssertionError, "without children");
  });

  it("reject an ephemeral znode that outlives its session", () => {
    const tree = Tree.fresh();
    tree.put("/lock", { ...(tree.get("/") as Znode), owner: 7n });
    checkSessionEnded(tree, 8n);
    expect(() => checkSessionEnded(tree, 7n)).to.throw(AssertionError, "deleted with it");
  });

  it("reject a rollback that leaves data behind", () => {
    const tree = Tree.fresh();
    const before = { size: tree.size, bytes: tree.bytes };
    checkRolledBack(tree, before);
    tree.put("/", { ...(tree.get("/") as Znode), data: new Uint8Array(1) });
    expect(() => checkRolledBack(tree, before)).to.throw(AssertionError, "a failed multi");
  });
});
