import { expect } from "chai";
import { runTask } from "#core/base/task";
import { second } from "#core/base/units";
import { enrolledBookies } from "#core/ledger/admin/cookies";
import { decommission } from "#core/ledger/admin/decommission";
import { namesBookie } from "#core/ledger/metadata/ledger-metadata";
import { bookieIds } from "#core/ledger/metadata/registration";
import { decommissioningPath, setSwitch } from "#core/ledger/metadata/switches";
import { NodeCluster, root } from "../support/node-cluster.ts";

const single = { ensembleSize: 1, writeQuorumSize: 1, ackQuorumSize: 1 };
const options = { patience: 8 * second, openLedgerGrace: 3 * second };
const writable = (cluster) => cluster.run(bookieIds(cluster.session, root)).writable;
const hostOf = (cluster, ledgerId) =>
  cluster.bookies.find(({ id }) => id === cluster.stored(ledgerId).fragments[0].bookies[0]);

describe("decommissioning", () => {
  it("moves even single copies off a running bookie, and fences only idle writers", () => {
    const cluster = new NodeCluster(3);
    const [busy, idle] = [cluster.create(), cluster.create()];
    const alone = cluster.written(5, single);
    cluster.append(idle);
    const leaving = hostOf(cluster, alone);
    cluster.addBookie();
    cluster.until(() => cluster.isAllWell);
    let result: unknown;
    runTask(decommission(cluster.context, leaving.id, options), (error, progress) => {
      result = error ?? progress;
    });
    while (result === undefined) {
      cluster.append(busy);
      cluster.pass(second / 4);
    }
    expect(result).to.include({ ledgers: 3, movedLedgers: 3 });
    const ledgers = [busy.ledgerId, idle.ledgerId, alone].map((id) => cluster.stored(id));
    expect(ledgers.map(({ state }) => state)).to.deep.equal(["OPEN", "CLOSED", "CLOSED"]);
    expect(ledgers.filter((one) => namesBookie(one, leaving.id))).to.deep.equal([]);
    expect(hostOf(cluster, alone).entryIds(alone)).to.have.length(5);
    expect(cluster.run(enrolledBookies(cluster.store))).not.to.include(leaving.id);
    for (let n = 0; n < 40; n++) {
      expect(writable(cluster)).not.to.include(leaving.id);
      cluster.pass(second / 100);
    }
  });

  it("reports progress within a ledger", () => {
    const cluster = new NodeCluster(2);
    const leaving = hostOf(cluster, cluster.written(3, single));
    const seen = new Set();
    const progress = ({ movedLedgers, copiedEntries }) => seen.add(`${movedLedgers}/${copiedEntries}`);
    cluster.run(decommission(cluster.context, leaving.id, { ...options, progress }));
    expect([...seen]).to.deep.equal(["0/0", "0/1", "0/2", "0/3", "1/3"]);
  });

  it("changes nothing if there is no bookie to move to, or the id is unknown", () => {
    const cluster = new NodeCluster(3);
    cluster.written(1);
    const run = (id) => () => cluster.run(decommission(cluster.context, id, options));
    expect(run(cluster.bookies[0].id)).to.throw("Add a bookie first");
    expect(run("10.0.1.9:3181")).to.throw("not a bookie of this cluster");
    expect(writable(cluster)).to.have.length(3);
  });

  it("keeps the cookie while an entry has no other copy, and continues when the bookie is back", () => {
    const cluster = new NodeCluster(2);
    const ledgerId = cluster.written(2, single);
    const leaving = hostOf(cluster, ledgerId);
    leaving.kill();
    expect([
      ...cluster.run(decommission(cluster.context, leaving.id, options)).remaining.keys(),
    ]).to.deep.equal([ledgerId]);
    leaving.start();
    cluster.until(() => leaving.isServing);
    expect(writable(cluster)).not.to.include(leaving.id);
    expect(cluster.run(decommission(cluster.context, leaving.id, options))).to.include({ copiedEntries: 2 });
  });

  it("does not finish while the bookie has entries of a ledger with unreadable metadata", () => {
    const cluster = new NodeCluster(2);
    const ledgerId = cluster.written(2, single);
    const leaving = hostOf(cluster, ledgerId);
    cluster.call((done) => cluster.session.set(cluster.store.pathOf(ledgerId), new Uint8Array(0), -1, done));
    const { remaining } = cluster.run(decommission(cluster.context, leaving.id, options));
    expect(remaining.get(ledgerId)).to.contain("cannot be read");
  });

  it("takes one bookie at a time, and can be cancelled", () => {
    const cluster = new NodeCluster(3);
    const [first, other] = cluster.bookies;
    const mark = (isSet) =>
      cluster.run(setSwitch(cluster.session, root, decommissioningPath(first.id), isSet));
    mark(true);
    expect(() => cluster.run(decommission(cluster.context, other.id, options))).to.throw(
      `${first.id} is being`,
    );
    cluster.pass(2 * second);
    expect(writable(cluster)).to.include(other.id).and.not.include(first.id);
    mark(false);
    cluster.pass(2 * second);
    expect(writable(cluster)).to.have.length(3);
  });
});
