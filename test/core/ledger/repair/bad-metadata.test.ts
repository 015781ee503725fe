import { expect } from "chai";
import { second } from "#core/base/units";
import { NodeCluster, repair } from "../support/node-cluster.ts";

describe("repair and invalid ledger metadata", () => {
  it("counts such ledgers as under-replicated, and repairs the others", () => {
    const cluster = new NodeCluster(3);
    const [lost, first, other] = cluster.bookies.map(({ id }) => id);
    const sound = cluster.written(3);
    const on = (...bookies) => ({ fragments: [{ firstEntryId: 0, bookies }] });
    const changes = [
      { lastEntryId: Number.MAX_SAFE_INTEGER, ackQuorumSize: 1 },
      { password: undefined },
      on(lost, "", "no/such\0bookie"),
      { ...on(lost, lost, "x:99999"), state: "IN_RECOVERY" },
      { ...on(lost, first, other), ensembleSize: 4 },
    ];
    for (const [at, change] of changes.entries())
      cluster.run(cluster.store.create(BigInt(100 + at), { ...cluster.stored(sound), ...change }));
    const spare = cluster.addBookie();
    cluster.bookies[0].kill();
    cluster.pass(repair.lostAfter + 15 * second);
    expect(spare.entryIds(sound)).to.deep.equal([0, 1, 2]);
    expect(spare.isReady).to.equal(true);
    expect(spare.node.underReplicatedLedgers).to.equal(changes.length);
  }).timeout(30_000);

  it("copies each entry once while a ledger with a lost entry is retried", () => {
    const cluster = new NodeCluster(3);
    const ledgerId = cluster.written(10);
    const { metadata, version } = cluster.run(cluster.store.read(ledgerId));
    cluster.run(cluster.store.write(ledgerId, { ...metadata, lastEntryId: 10 }, version));
    const spare = cluster.addBookie();
    cluster.bookies[0].kill();
    cluster.pass(repair.lostAfter + 10 * second);
    expect(spare.entryIds(ledgerId)).to.have.length(10);
    const { lastIndex } = spare.node.entries.journal;
    cluster.pass(10 * second);
    expect(spare.node.entries.journal.lastIndex).to.equal(lastIndex);
    expect(spare.node.underReplicatedLedgers).to.equal(1);
  });
});
