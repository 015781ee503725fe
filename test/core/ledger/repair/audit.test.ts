import { expect } from "chai";
import { second } from "#core/base/units";
import { findUnderReplicated } from "#core/ledger/admin/replication-check";
import { autoRecoveryDisabledPath, setSwitch } from "#core/ledger/metadata/switches";
import { NodeCluster, repair, root } from "../support/node-cluster.ts";

const upTo = (count) => Array.from({ length: count }, (_, entryId) => entryId);

/** The bookie stays registered, and fails the adds of writers. */
function missing(cluster, bookie, write) {
  bookie.node.bookie.readOnly = true;
  write();
  cluster.pass(second / 10);
  bookie.node.bookie.readOnly = false;
}

function countListings(cluster) {
  const counted = { listings: 0 };
  for (const { node } of cluster.bookies) {
    const entryIds = node.entries.entryIds.bind(node.entries);
    node.entries.entryIds = (...call) => {
      counted.listings += 1;
      entryIds(...call);
    };
  }
  return counted;
}

const disable = (cluster, isSet) =>
  cluster.run(setSwitch(cluster.session, root, autoRecoveryDisabledPath, isSet));

describe("the audit", () => {
  it("copies what a bookie missed during a restart, without fencing the writer", () => {
    const cluster = new NodeCluster(3);
    const writer = cluster.create();
    const [, , restarted] = cluster.bookies;
    cluster.append(writer);
    restarted.kill();
    for (let n = 0; n < 20; n++) cluster.append(writer);
    restarted.start();
    cluster.until(() => restarted.isServing);
    cluster.until(() => cluster.isAllWell);
    expect(restarted.entryIds(writer.ledgerId)).to.deep.equal(upTo(21));
    expect(cluster.append(writer)).to.equal(21);
  });

  it("copies the entries of a ledger that was closed and audited while a bookie was down", () => {
    const cluster = new NodeCluster(3);
    const writer = cluster.create();
    const [other, , restarted] = cluster.bookies;
    restarted.kill();
    for (let n = 0; n < 3; n++) cluster.append(writer);
    cluster.call((done) => writer.close(done));
    cluster.pass(repair.lostAfter / 2);
    expect(other.node.underReplicatedLedgers).to.equal(1);
    restarted.start();
    cluster.until(() => cluster.isAllWell);
    expect(restarted.entryIds(writer.ledgerId)).to.deep.equal(upTo(3));
  });

  it("re-replicates a ledger that it has verified, once an absent bookie counts as lost", () => {
    const cluster = new NodeCluster(3);
    const ledgerId = cluster.written(3);
    const spare = cluster.addBookie();
    cluster.pass(10 * second);
    const { data } = cluster.call((done) => cluster.session.get(`${root}/underreplication/repairer`, done));
    const lost = cluster.bookies.find(({ id }) => id !== new TextDecoder().decode(data));
    lost.kill();
    cluster.pass(repair.lostAfter / 2);
    expect([spare.node.underReplicatedLedgers, spare.entryIds(ledgerId)]).to.deep.equal([1, []]);
    cluster.pass(repair.lostAfter);
    expect([spare.node.underReplicatedLedgers, spare.entryIds(ledgerId)]).to.deep.equal([0, upTo(3)]);
    expect(cluster.stored(ledgerId).fragments[0].bookies).to.include(spare.id).and.not.include(lost.id);
  });

  it("does not rely on what it verified on a former disk", () => {
    const cluster = new NodeCluster(3);
    const ledgerId = cluster.written(3);
    cluster.pass(10 * second);
    const [other, , wiped] = cluster.bookies;
    wiped.restartWithNewDisk();
    cluster.until(() => wiped.isServing);
    wiped.node.autoRecovery.pause();
    cluster.pass(5 * second);
    expect([other.node.underReplicatedLedgers, wiped.entryIds(ledgerId)]).to.deep.equal([0, upTo(3)]);
  });

  it("finds a ledger that a registered bookie has never heard of", () => {
    const cluster = new NodeCluster(3);
    let ledgerId = -1n;
    missing(cluster, cluster.bookies[1], () => {
      ledgerId = cluster.written(10);
    });
    expect(cluster.bookies[1].entryIds(ledgerId)).to.deep.equal([]);
    cluster.pass(10 * second);
    expect(cluster.bookies[1].entryIds(ledgerId)).to.deep.equal(upTo(10));
  });

  it("copies nothing to a full disk until it has space again", () => {
    const cluster = new NodeCluster(3);
    const [full, other] = cluster.bookies;
    const writer = cluster.create();
    Object.defineProperty(full.node.entries, "isOutOfSpace", { value: true, configurable: true });
    cluster.until(() => full.node.bookie.readOnly);
    for (let n = 0; n < 5; n++) cluster.append(writer);
    cluster.pass(10 * second);
    expect([full.entryIds(writer.ledgerId), other.node.underReplicatedLedgers]).to.deep.equal([[], 1]);
    delete full.node.entries.isOutOfSpace;
    cluster.until(() => cluster.isAllWell);
    expect(full.entryIds(writer.ledgerId)).to.deep.equal(upTo(5));
  });

  it("asks about a closed ledger once, even when another bookie becomes the auditor", () => {
    const cluster = new NodeCluster(4);
    for (let n = 0; n < 5; n++) cluster.written(3);
    const first = countListings(cluster);
    cluster.pass(11 * second);
    expect(first.listings).to.equal(15);
    // The published zxid is that of the auditor's last write of its cookie.
    cluster.written(0);
    cluster.pass(11 * second);
    const { data } = cluster.call((done) => cluster.session.get(`${root}/underreplication/repairer`, done));
    const auditor = cluster.bookies.find(({ id }) => id === new TextDecoder().decode(data));
    auditor.kill();
    cluster.pass(5 * second);
    auditor.start();
    cluster.until(() => cluster.isAllWell);
    expect(first.listings).to.equal(15);
  });

  it("does not retry in every round while there is no bookie to copy to", () => {
    const cluster = new NodeCluster(3);
    const path = cluster.store.pathOf(cluster.written(3));
    const [lost, ...others] = cluster.bookies;
    lost.kill();
    cluster.pass(repair.lostAfter + 5 * second);
    let reads = 0;
    for (const { metadata } of others) {
      const get = metadata.get.bind(metadata);
      metadata.get = (read, ...rest) => {
        reads += Number(read === path);
        get(read, ...rest);
      };
    }
    cluster.pass(20 * repair.interval);
    expect(reads).to.be.within(1, 4);
    expect(others[0].node.underReplicatedLedgers).to.equal(1);
  });

  it("verifies every ledger again after the interval of full audits", () => {
    const cluster = new NodeCluster(3, { repair: { ...repair, fullAuditInterval: 20 * second } });
    const ledgerId = cluster.written(3);
    cluster.pass(10 * second);
    cluster.bookies[0].node.entries.forget(ledgerId);
    cluster.pass(20 * second);
    expect(cluster.bookies[0].entryIds(ledgerId)).to.deep.equal(upTo(3));
  });

  it("only reports while auto-recovery is disabled", () => {
    const cluster = new NodeCluster(3);
    const [lost, behind, third] = cluster.bookies;
    disable(cluster, true);
    let ledgerId = -1n;
    missing(cluster, behind, () => {
      ledgerId = cluster.written(4);
    });
    cluster.pass(10 * second);
    expect(third.node.underReplicatedLedgers).to.equal(1);
    expect(cluster.run(findUnderReplicated(cluster.context, () => undefined))).to.deep.equal([
      { ledgerId, bookies: [behind.id], reason: `bookie ${behind.id} lacks entry 0` },
    ]);
    const spare = cluster.addBookie();
    lost.kill();
    cluster.pass(2 * repair.lostAfter);
    expect([behind.entryIds(ledgerId), spare.entryIds(ledgerId)]).to.deep.equal([[], []]);
    disable(cluster, false);
    cluster.until(() => third.node.underReplicatedLedgers === 0);
    expect([behind.entryIds(ledgerId), spare.entryIds(ledgerId)]).to.deep.equal([upTo(4), upTo(4)]);
  });

  it("repairs the earlier fragments of a ledger whose recovery cannot finish", () => {
    const cluster = new NodeCluster(3);
    const ledgerId = cluster.written(6);
    const { metadata, version } = cluster.run(cluster.store.read(ledgerId));
    const fragments = [...metadata.fragments, { firstEntryId: 6, bookies: ["x:1", "y:1", "z:1"] }];
    const stuck = { ...metadata, state: "IN_RECOVERY", lastEntryId: -1, length: 0, fragments };
    cluster.run(cluster.store.write(ledgerId, stuck, version));
    const spare = cluster.addBookie();
    cluster.bookies[0].kill();
    cluster.pass(repair.lostAfter + 30 * second);
    expect(cluster.stored(ledgerId).fragments[0].bookies).to.include(spare.id);
    expect(spare.entryIds(ledgerId)).to.deep.equal(upTo(6));
    expect(spare.node.underReplicatedLedgers).to.equal(1);
  });
});
