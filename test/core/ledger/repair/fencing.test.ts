import { expect } from "chai";
import { second } from "#core/base/units";
import { NodeCluster, repair } from "../support/node-cluster.ts";

const longEnough = 2 * (repair.lostAfter + repair.openLedgerGrace);

function withOpenLedger(options = {}) {
  const cluster = new NodeCluster(3);
  const writer = cluster.create(options);
  cluster.append(writer);
  const keepWriting = (span) => {
    for (let passed = 0; passed < span; passed += second) {
      cluster.append(writer);
      cluster.pass(second);
    }
  };
  return { cluster, writer, keepWriting, state: () => cluster.stored(writer.ledgerId).state };
}

describe("repair of an open ledger with a lost bookie", () => {
  it("fences neither a busy nor an idle writer while there is no spare bookie", () => {
    const { cluster, writer, keepWriting, state } = withOpenLedger();
    cluster.bookies[2].kill();
    keepWriting(longEnough);
    cluster.pass(longEnough);
    cluster.append(writer);
    expect(state()).to.equal("OPEN");
    expect(cluster.bookies[0].node.underReplicatedLedgers).to.equal(1);
  });

  it("fences an idle writer one grace period after a spare bookie has appeared", () => {
    const { cluster, writer, state } = withOpenLedger();
    cluster.bookies[2].kill();
    cluster.pass(longEnough);
    const spare = cluster.addBookie();
    cluster.pass(repair.openLedgerGrace);
    expect(state()).to.equal("OPEN");
    cluster.until(() => spare.node.underReplicatedLedgers === 0);
    expect(state()).to.equal("CLOSED");
    expect(spare.entryIds(writer.ledgerId)).to.deep.equal([0]);
  });

  it("does not count a spare bookie that is registered and does not respond", () => {
    const { cluster, state } = withOpenLedger();
    cluster.bookies[2].kill();
    const path = "/ledgers/available/10.0.1.9:3181";
    cluster.call((done) => cluster.session.create(path, new Uint8Array(0), "persistent", done));
    cluster.pass(longEnough);
    expect(state()).to.equal("OPEN");
  });

  it("does not fence a writer that makes progress on a bookie which has only lost its registration", () => {
    const { cluster, keepWriting, state } = withOpenLedger();
    cluster.addBookie();
    cluster.bookies[2].metadata.partitioned = true;
    keepWriting(longEnough);
    expect(cluster.bookies.flatMap(({ events }) => events)).to.include(`lost ${cluster.bookies[2].id}`);
    expect(state()).to.equal("OPEN");
  });

  it("does not add up separate absences, even if the auditor was partitioned in between", () => {
    const { cluster } = withOpenLedger();
    const [first, other, restarted] = cluster.bookies;
    const cut = (isCut) => {
      for (const { metadata } of [first, other]) metadata.partitioned = isCut;
    };
    restarted.kill();
    cluster.pass(repair.lostAfter / 2);
    cut(true);
    restarted.start();
    cluster.pass(repair.lostAfter);
    restarted.kill();
    cluster.pass(3 * second);
    cut(false);
    cluster.pass(repair.lostAfter / 2);
    expect([...first.events, ...other.events]).to.deep.equal([]);
    cluster.pass(repair.lostAfter);
    expect([...first.events, ...other.events]).to.deep.equal([`lost ${restarted.id}`]);
  });
});
