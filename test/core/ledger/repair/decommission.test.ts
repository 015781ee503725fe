import { expect } from "chai";
import { runTask, wait } from "#core/base/task";
import { second } from "#core/base/units";
import { MetadataFault } from "#core/io/metadata";
import { enrolledBookies } from "#core/ledger/admin/cookies";
import { decommission } from "#core/ledger/admin/decommission";
import { Evacuation } from "#core/ledger/admin/evacuation";
import { recoverLedger } from "#core/ledger/client/recovery";
import { namesBookie } from "#core/ledger/metadata/ledger-metadata";
import { LedgerStore } from "#core/ledger/metadata/ledger-store";
import { bookieIds } from "#core/ledger/metadata/registration";
import { autoRecoveryDisabledPath, decommissioningPath, setSwitch } from "#core/ledger/metadata/switches";
import { keysOf } from "#core/ledger/repair/ledger-repair";
import { NodeCluster, root } from "../support/node-cluster.ts";

const single = { ensembleSize: 1, writeQuorumSize: 1, ackQuorumSize: 1 };
const options = { patience: 8 * second, openLedgerGrace: 3 * second };
const writable = (cluster) => cluster.run(bookieIds(cluster.session, root)).writable;
const hostOf = (cluster, ledgerId) =>
  cluster.bookies.find(({ id }) => id === cluster.stored(ledgerId).fragments[0].bookies[0]);

/** Holds the first write that would make the ledger name the bookie. */
function holdWrite(store, ledgerId, bookie, method = "write") {
  const write = store[method].bind(store);
  const held = { release: undefined };
  store[method] = function* (id, metadata, ...rest) {
    if (id === ledgerId && held.release === undefined && namesBookie(metadata, bookie))
      yield* wait((done) => {
        held.release = () => done(undefined, undefined);
      });
    return yield* write(id, metadata, ...rest);
  };
  return held;
}

describe("decommissioning", () => {
  for (const what of ["recovery", "repair"])
    it(`is not undone by a ${what} that has copied entries to the bookie, but records that later`, () => {
      const cluster = new NodeCluster(2);
      cluster.run(setSwitch(cluster.session, root, autoRecoveryDisabledPath, true));
      const writer = cluster.create({ ensembleSize: 2, writeQuorumSize: 2, ackQuorumSize: 2 });
      const { ledgerId } = writer;
      cluster.append(writer);
      if (what === "repair") cluster.call((done) => writer.close(done));
      const [lost] = cluster.bookies;
      lost.kill();
      const leaving = cluster.addBookie();
      cluster.pass(5 * second);
      const context = { ...cluster.context, store: new LedgerStore(cluster.session, root, "hierarchical") };
      const held = holdWrite(context.store, ledgerId, leaving.id);
      const keys = keysOf(ledgerId, cluster.stored(ledgerId));
      const task =
        what === "repair"
          ? new Evacuation(context, [lost.id], options).run(new Map())
          : recoverLedger(context, keys, cluster.run(cluster.store.read(ledgerId)));
      const outcomes = [];
      runTask(task, (error) => outcomes.push(error));
      cluster.until(() => held.release !== undefined, "the write");
      const spare = cluster.addBookie();
      expect(cluster.run(decommission(cluster.context, leaving.id, options)).remaining.size).to.equal(0);
      held.release();
      cluster.until(() => outcomes.length > 0, `the end of the ${what}`);
      expect(outcomes).to.deep.equal([undefined]);
      expect(namesBookie(cluster.stored(ledgerId), leaving.id)).to.equal(false);
      expect(spare.entryIds(ledgerId)).to.deep.equal([0]);
    });

  for (const method of ["create", "write"])
    it(`is not undone by a stalled ${method === "create" ? "creation" : "ensemble change"} that has picked the bookie`, () => {
      const cluster = new NodeCluster(1);
      const ledgerId = 7n;
      let writer = method === "write" ? cluster.create({ ...single, ledgerId }) : undefined;
      cluster.bookies[0].kill();
      const leaving = cluster.addBookie();
      cluster.until(() => writable(cluster).join() === leaving.id, "the end of a session");
      const held = holdWrite(cluster.run(cluster.client.begin()).store, ledgerId, leaving.id, method);
      const outcomes = [];
      const append = () => writer.append(Uint8Array.of(1), (error) => outcomes.push(error));
      if (writer !== undefined) append();
      else
        cluster.startCreate({ ...single, ledgerId }, (_error, created) => {
          writer = created;
          append();
        });
      cluster.until(() => held.release !== undefined, "the write");
      const spare = cluster.addBookie();
      leaving.metadata.partitioned = true;
      // The operator cannot reach the bookie either, so it counts as stopped.
      const bookies = Object.create(cluster.context.bookies);
      bookies.sendRequest = (_bookie, _request, _timeout, respond) =>
        cluster.clock.soon(() => respond(undefined));
      const { remaining } = cluster.run(decommission({ ...cluster.context, bookies }, leaving.id, options));
      expect(remaining.size).to.equal(0);
      held.release();
      cluster.until(() => outcomes.length > 0, "the append");
      expect(outcomes).to.deep.equal([undefined]);
      expect(namesBookie(cluster.stored(ledgerId), leaving.id)).to.equal(false);
      expect(spare.entryIds(ledgerId)).to.deep.equal([0]);
    });

  it("is refused while the bookie accepts writes, although it has lost its registration", () => {
    const cluster = new NodeCluster(2);
    const [leaving] = cluster.bookies;
    leaving.metadata.partitioned = true;
    cluster.until(() => !writable(cluster).includes(leaving.id), "the end of its session");
    expect(() => cluster.run(decommission(cluster.context, leaving.id, options))).to.throw("still writable");
    leaving.kill();
    expect(cluster.run(decommission(cluster.context, leaving.id, options)).remaining.size).to.equal(0);
  });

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

  it("holds Apache's lock while it copies, and waits for another owner of it", () => {
    const cluster = new NodeCluster(2);
    const ledgerId = cluster.written(3, { ...single, ledgerId: 42n });
    const leaving = hostOf(cluster, ledgerId);
    const lock = "underreplication/locks/urL0000000042";
    const isLocked = () => cluster.ensemble.view(`${root}/${lock}`) !== undefined;
    cluster.run(setSwitch(cluster.session, root, lock, true));
    const blocked = cluster.run(decommission(cluster.context, leaving.id, options));
    expect(blocked.remaining.get(ledgerId)).to.contain("another process");
    expect([blocked.copiedEntries, isLocked()]).to.deep.equal([0, true]);
    cluster.run(setSwitch(cluster.session, root, lock, false));
    const seen = new Set();
    const progress = ({ copiedEntries, movedLedgers }) =>
      copiedEntries > 0 && movedLedgers === 0 && seen.add(isLocked());
    expect(
      cluster.run(decommission(cluster.context, leaving.id, { ...options, progress })).remaining.size,
    ).to.equal(0);
    expect([...seen, isLocked()]).to.deep.equal([true, false]);
  });

  it("releases the lock although the first requests to remove it are lost and the session survives", () => {
    const cluster = new NodeCluster(2);
    const leaving = hostOf(cluster, cluster.written(3, { ...single, ledgerId: 42n }));
    const { session, clock } = cluster;
    const lock = `${root}/underreplication/locks/urL0000000042`;
    const [multi, remove] = [session.multi.bind(session), session.remove.bind(session)];
    let lost = 0;
    const lose = (done) => {
      lost += 1;
      clock.soon(() => done(new MetadataFault("connection-lost", lock)));
    };
    session.multi = (operations, done) =>
      lost < 2 && operations.some(({ type, path }) => type === "remove" && path === lock)
        ? lose(done)
        : multi(operations, done);
    session.remove = (path, version, done) =>
      lost < 2 && path === lock ? lose(done) : remove(path, version, done);
    cluster.run(decommission(cluster.context, leaving.id, options));
    cluster.pass(3 * second);
    expect(cluster.ensemble.view(lock)).to.equal(undefined);
    expect(lost).to.equal(2);
  });

  for (const [when, isDue] of [
    ["during the copy", ({ copiedEntries }) => copiedEntries === 1],
    ["after the metadata names it", ({ movedLedgers }) => movedLedgers === 1],
  ])
    it(`copies a ledger again that its new bookie deletes ${when}`, () => {
      const cluster = new NodeCluster(2);
      const ledgerId = cluster.written(5, single);
      const leaving = hostOf(cluster, ledgerId);
      const target = cluster.bookies.find((bookie) => bookie !== leaving);
      let deletions = 0;
      const progress = (current) =>
        isDue(current) && deletions++ === 0 && target.node.bookie.forget(ledgerId);
      const result = cluster.run(decommission(cluster.context, leaving.id, { ...options, progress }));
      expect(result.copiedEntries).to.be.above(5);
      expect(result.remaining.size).to.equal(0);
      expect(target.entryIds(ledgerId)).to.deep.equal([0, 1, 2, 3, 4]);
    });

  it("does not finish, even when repeated, until the moved entries can be read", () => {
    const cluster = new NodeCluster(2);
    const ledgerId = cluster.written(5, single);
    const leaving = hostOf(cluster, ledgerId);
    const target = cluster.bookies.find((bookie) => bookie !== leaving);
    const progress = ({ movedLedgers }) => movedLedgers === 1 && target.isServing && target.kill();
    const attempt = () => cluster.run(decommission(cluster.context, leaving.id, { ...options, progress }));
    for (let n = 0; n < 2; n++) expect(attempt().remaining.get(ledgerId)).to.contain("cannot be read back");
    expect(hostOf(cluster, ledgerId)).to.equal(target);
    expect(cluster.run(enrolledBookies(cluster.store))).to.include(leaving.id);
    target.restartWithNewDisk();
    expect(attempt()).to.include({ copiedEntries: 5, verifiedLedgers: 1 });
    expect(target.entryIds(ledgerId)).to.have.length(5);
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
