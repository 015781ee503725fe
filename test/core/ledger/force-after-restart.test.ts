import { expect } from "chai";
import { second } from "#core/base/units";
import { lagUntilSync } from "./support/lagging-metadata.ts";
import { NodeCluster } from "./support/node-cluster.ts";

/** Forces entry 0, which the restarted bookies list, after the ledger's metadata has changed like this. */
function forceAfter(change): number | string {
  const cluster = new NodeCluster(3);
  const writer = cluster.create({ deferredSync: true });
  const { ledgerId } = writer;
  cluster.append(writer);
  cluster.pass(second);
  for (const bookie of cluster.bookies) {
    bookie.kill();
    bookie.start();
  }
  cluster.until(() => cluster.isAllWell);
  cluster.pass(5 * second);
  const whileOpen = cluster.call((done) => cluster.session.get(cluster.store.pathOf(ledgerId), done));
  const { metadata, version } = cluster.run(cluster.store.read(ledgerId));
  cluster.run(cluster.store.write(ledgerId, { ...metadata, ...change }, version));
  lagUntilSync(cluster.session, whileOpen);
  try {
    return cluster.call((done) => writer.force(done));
  } catch (fault) {
    return fault.code;
  }
}

describe("a force that relies on the entries that restarted bookies list", () => {
  it("succeeds while the ledger is open", () => {
    expect(forceAfter({})).to.equal(0);
  });

  it("fails during a recovery, which may have written them back", () => {
    expect(forceAfter({ state: "IN_RECOVERY" })).to.equal("ledger-fenced");
  });

  it("fails if a recovery has closed the ledger before them", () => {
    expect(forceAfter({ state: "CLOSED", lastEntryId: -1, length: 0 })).to.equal("ledger-fenced");
  });

  it("succeeds if a recovery has kept them", () => {
    expect(forceAfter({ state: "CLOSED", lastEntryId: 0, length: 10 })).to.equal(0);
  });
});
