import { expect } from "chai";
import { second } from "#core/base/units";
import { closeAt, findSurvivingEnd } from "#core/ledger/admin/force-close";
import { findUnderReplicated } from "#core/ledger/admin/replication-check";
import { Limbo } from "#core/ledger/bookie/identity/limbo";
import { WatermarkFile } from "#core/ledger/bookie/identity/watermark";
import { lastEntry } from "#core/ledger/protocol/request";
import { callBookie } from "#core/ledger/repair/copies";
import { keysOf } from "#core/ledger/repair/ledger-repair";
import { NodeCluster } from "../support/node-cluster.ts";

const pulsar = { ensembleSize: 2, writeQuorumSize: 2, ackQuorumSize: 2 };
const oneAck = { ...pulsar, ackQuorumSize: 1 };

function withOpenLedger(quorums, entries = 5) {
  const cluster = new NodeCluster(2);
  const writer = cluster.create(quorums);
  for (let n = 0; n < entries; n++) cluster.append(writer);
  const { ledgerId } = writer;
  const statusAt = ({ id }, request) =>
    cluster.run(callBookie(cluster.context, id, { ledgerId, ...request }))?.status;
  return { cluster, writer, ledgerId, statusAt };
}

describe("a bookie with a new disk", () => {
  it("closes an open ledger whose ack quorum needs it, and gets its entries back", () => {
    const { cluster, writer, ledgerId } = withOpenLedger(pulsar);
    cluster.bookies[0].restartWithNewDisk();
    cluster.until(() => cluster.isAllWell);
    expect(cluster.stored(ledgerId)).to.include({ state: "CLOSED", lastEntryId: 4 });
    expect(cluster.bookies[0].entryIds(ledgerId)).to.deep.equal([0, 1, 2, 3, 4]);
    expect(() => cluster.append(writer)).to.throw("fenced");
    expect(cluster.bookies[0].disk.tree.list("ledgers")).not.to.include("returning");
  });

  for (const accident of ["a restart", "the loss of the list", "corruption of the list"])
    it(`denies no entry while the other bookie is down, also after ${accident}`, () => {
      const { cluster, ledgerId, statusAt } = withOpenLedger(pulsar);
      const [wiped, other] = cluster.bookies;
      other.kill();
      wiped.restartWithNewDisk();
      cluster.until(() => wiped.isServing);
      wiped.kill();
      const files = wiped.disk.tree.directory("ledgers").entries;
      if (accident.includes("loss")) files.delete("returning");
      if (accident.includes("corruption")) files.get("returning").flip(8 * 19);
      wiped.start();
      cluster.until(() => wiped.isServing);
      cluster.pass(10 * second);
      for (const request of [
        { type: "read", entryId: 2 },
        { type: "read", entryId: lastEntry },
        { type: "read-lac" },
      ])
        expect(statusAt(wiped, request)).to.equal("EUNKNOWNLEDGERSTATE");
      expect(cluster.stored(ledgerId).state).to.equal("IN_RECOVERY");
      other.start();
      cluster.until(() => cluster.isAllWell);
      expect(cluster.stored(ledgerId).lastEntryId).to.equal(4);
      expect(statusAt(wiped, { type: "read", entryId: 5 })).to.equal("ENOENTRY");
    });

  it("is not ready, and denies no entry of a closed ledger, until it can copy from the other bookie", () => {
    const { cluster, writer, ledgerId, statusAt } = withOpenLedger(pulsar);
    cluster.call((done) => writer.close(done));
    const [wiped, other] = cluster.bookies;
    other.kill();
    wiped.restartWithNewDisk();
    cluster.until(() => wiped.isServing);
    cluster.pass(10 * second);
    expect(statusAt(wiped, { type: "read", entryId: 2 })).to.equal("EUNKNOWNLEDGERSTATE");
    expect(wiped.isReady).to.equal(false);
    other.start();
    cluster.until(() => wiped.isReady);
    expect(wiped.entryIds(ledgerId)).to.deep.equal([0, 1, 2, 3, 4]);
  });

  it("rejects the writer of a ledger with unreadable metadata, and repairs the other ledgers", () => {
    const { cluster, writer, ledgerId } = withOpenLedger(pulsar);
    const sound = cluster.written(3, pulsar);
    const path = cluster.store.pathOf(ledgerId);
    const { data } = cluster.call((done) => cluster.session.get(path, done));
    cluster.call((done) => cluster.session.set(path, new Uint8Array(0), -1, done));
    const [wiped] = cluster.bookies;
    wiped.restartWithNewDisk();
    cluster.pass(5 * second);
    expect(wiped.entryIds(sound)).to.deep.equal([0, 1, 2]);
    expect(() => cluster.append(writer)).to.throw("fenced");
    cluster.call((done) => cluster.session.set(path, data, -1, done));
    cluster.until(() => cluster.isAllWell);
    expect(cluster.stored(ledgerId).state).to.equal("CLOSED");
    expect(wiped.node.entries.ledgers.get(ledgerId).fenced).to.equal(true);
  });

  it("does not rejoin with its entries while the metadata is older than they are", () => {
    const cluster = new NodeCluster(2);
    const [salvaged] = cluster.bookies;
    const ledgerId = cluster.written(3, pulsar);
    cluster.pass(second);
    salvaged.kill();
    const disk = salvaged.offline();
    const watermark = new WatermarkFile(disk, "ledgers");
    cluster.run(watermark.open());
    const { mark } = watermark;
    cluster.run(watermark.save({ ...mark, zxid: mark.zxid + 1_000_000n }));
    cluster.run(new Limbo(disk, "ledgers").beginRejoin());
    salvaged.start();
    expect(() => cluster.pass(second)).to.throw("the metadata is older than its entries");
    salvaged.kill();
    const again = new WatermarkFile(salvaged.offline(), "ledgers");
    cluster.run(again.save(mark));
    salvaged.start();
    cluster.until(() => cluster.isAllWell);
    expect(salvaged.entryIds(ledgerId)).to.deep.equal([0, 1, 2]);
  });

  it("reports a ledger whose end cannot be proved, and leaves it to an operator", () => {
    const { cluster, ledgerId } = withOpenLedger(oneAck);
    const [wiped] = cluster.bookies;
    wiped.restartWithNewDisk();
    cluster.pass(30 * second);
    expect(cluster.stored(ledgerId).state).to.equal("IN_RECOVERY");
    expect(wiped.node.notReady.join()).to.contain(`bkshell closeledger -l ${ledgerId}`);
    expect(cluster.bookies.map(({ node }) => node.underReplicatedLedgers)).to.deep.equal([1, 1]);
    const [listed] = cluster.run(findUnderReplicated(cluster.context, () => undefined));
    expect(listed.reason).to.contain(wiped.id).and.contain(`bkshell closeledger -l ${ledgerId}`);
    cluster.written(2, pulsar);
    const current = cluster.run(cluster.store.read(ledgerId));
    const end = cluster.run(findSurvivingEnd(cluster.context, keysOf(ledgerId, current.metadata), current));
    expect(end).to.deep.equal({ lastEntryId: 4, length: 50, lastStored: 4, unheard: [wiped.id] });
    cluster.run(closeAt(cluster.context, ledgerId, current, end));
    cluster.until(() => cluster.isAllWell);
    expect(wiped.entryIds(ledgerId)).to.deep.equal([0, 1, 2, 3, 4]);
  });

  it("keeps the confirmed entries after a lost one when an operator closes the ledger", () => {
    const { cluster, ledgerId } = withOpenLedger({ ...oneAck, writeQuorumSize: 1 }, 8);
    const [first] = cluster.stored(ledgerId).fragments[0].bookies;
    cluster.bookies.find(({ id }) => id === first).restartWithNewDisk();
    cluster.pass(5 * second);
    const current = cluster.run(cluster.store.read(ledgerId));
    const end = cluster.run(findSurvivingEnd(cluster.context, keysOf(ledgerId, current.metadata), current));
    expect(end).to.include({ lastEntryId: 7, length: 80 });
  });
});
