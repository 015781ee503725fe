import { expect } from "chai";
import { second } from "#core/base/units";
import { NodeCluster, root } from "../support/node-cluster.ts";

const striped = { writeQuorumSize: 2, ackQuorumSize: 2 };

describe("the status of a bookie", () => {
  it("is not ready before the copies exist, so that disks can be replaced in turn", () => {
    const cluster = new NodeCluster(3);
    const ledgerId = cluster.written(300, striped);
    for (const bookie of cluster.bookies) {
      bookie.restartWithNewDisk();
      cluster.until(() => bookie.isReady);
      expect(bookie.entryIds(ledgerId)).to.have.length(200);
    }
  });

  for (const restarted of ["the returning bookie", "the other bookies"])
    it(`never reports 0 under-replicated ledgers before the copies exist, across a restart of ${restarted}`, () => {
      const cluster = new NodeCluster(3);
      const ledgerId = cluster.written(600, striped);
      const [returning, ...others] = cluster.bookies;
      returning.restartWithNewDisk();
      const copied = () => returning.node.entries?.ledgers.get(ledgerId)?.lastEntryId ?? -1;
      cluster.until(() => copied() > 50);
      expect(returning.node.notReady.join()).to.contain(
        `waiting for copies (ledgers: 1); ledger ${ledgerId}`,
      );
      const victims = restarted === "the other bookies" ? others : [returning];
      for (const bookie of victims) bookie.kill();
      const claimsSafety = () =>
        returning.isReady ||
        cluster.bookies.some((one) => one.isServing && one.node.underReplicatedLedgers === 0);
      const back = cluster.world.scheduler.now + 8 * second;
      cluster.until(() => claimsSafety() || cluster.world.scheduler.now > back);
      expect(claimsSafety()).to.equal(false);
      for (const bookie of victims) bookie.start();
      cluster.until(claimsSafety);
      expect(returning.entryIds(ledgerId)).to.have.length(400);
      cluster.until(() => cluster.isAllWell);
    });

  it("counts the ledgers of an absent bookie as under-replicated, on every bookie", () => {
    const cluster = new NodeCluster(3);
    cluster.written(3);
    cluster.written(3);
    const [absent, ...others] = cluster.bookies;
    absent.kill();
    cluster.pass(8 * second);
    expect(others.map(({ node }) => node.underReplicatedLedgers)).to.deep.equal([2, 2]);
    expect(others.map(({ isReady }) => isReady)).to.deep.equal([true, true]);
  });

  it("counts a ledger as unreadable while a whole write set is absent", () => {
    const cluster = new NodeCluster(3);
    cluster.written(3, striped);
    cluster.written(3);
    const [first, other, { node }] = cluster.bookies;
    const counts = () => [node.underReplicatedLedgers, node.unreadableLedgers].join();
    first.kill();
    cluster.until(() => counts() === "2,0");
    other.kill();
    cluster.until(() => counts() === "2,1");
    other.start();
    cluster.until(() => counts() === "2,0");
    first.start();
    cluster.until(() => counts() === "0,0");
  });

  it("counts a ledger as unreadable if its registered bookies have lost every copy of an entry", () => {
    const cluster = new NodeCluster(3);
    cluster.written(3, striped);
    const [first, other, { node }] = cluster.bookies;
    for (const bookie of [first, other]) bookie.restartWithNewDisk();
    cluster.until(() => first.isServing && other.isServing);
    cluster.pass(20 * second);
    expect(node.unreadableLedgers).to.equal(1);
  });

  it("is unknown and not ready while the metadata is unreachable", () => {
    const cluster = new NodeCluster(3);
    const [bookie] = cluster.bookies;
    bookie.metadata.partitioned = true;
    cluster.pass(2 * second);
    expect(bookie.node.underReplicatedLedgers).to.equal(undefined);
    expect(bookie.node.notReady).to.deep.equal(["no metadata server answers"]);
    bookie.metadata.partitioned = false;
    cluster.until(() => cluster.isAllWell);
  });

  it("is not ready while its disk is full, but is when an operator made it read-only", () => {
    const cluster = new NodeCluster(3);
    const [bookie] = cluster.bookies;
    const writer = cluster.create();
    bookie.disk.fill(0);
    for (let n = 0; n < 100 && !bookie.node.bookie.readOnly; n++)
      cluster.append(writer, new Uint8Array(10_000));
    expect(bookie.node.notReady).to.deep.equal(["the disk is full, so the bookie is read-only"]);
    const readOnly = cluster.addBookie({ readOnly: true });
    cluster.until(() => readOnly.isReady);
  });

  it("is ready after an ordinary restart without checking its ledgers again", () => {
    const cluster = new NodeCluster(3);
    const ledgerId = cluster.written(30);
    const [bookie] = cluster.bookies;
    bookie.restartWithNewDisk();
    cluster.until(() => cluster.isAllWell);
    cluster.pass(second);
    bookie.kill();
    bookie.start();
    const read = [];
    const get = bookie.metadata.get.bind(bookie.metadata);
    bookie.metadata.get = (path, ...rest) => {
      read.push(path);
      get(path, ...rest);
    };
    cluster.until(() => bookie.isReady);
    expect(read).to.include(`${root}/LAYOUT`).and.not.include(cluster.store.pathOf(ledgerId));
  });

  it("becomes ready by fetching its own copies when no bookie repairs for others", () => {
    const cluster = new NodeCluster(0);
    const bookies = [1, 2, 3].map(() => cluster.addBookie({ repair: undefined }));
    cluster.until(() => bookies.every(({ isReady }) => isReady));
    const ledgerId = cluster.written(30, striped);
    bookies[0].restartWithNewDisk();
    cluster.until(() => bookies[0].isReady);
    expect(bookies[0].entryIds(ledgerId)).to.have.length(20);
    expect(bookies[0].node.underReplicatedLedgers).to.equal(undefined);
  });

  it("names an entry that has no copy left, and still copies the others @slow", () => {
    const cluster = new NodeCluster(3);
    const ledgerId = cluster.written(300, striped);
    const [first, other] = cluster.bookies;
    first.restartWithNewDisk();
    other.restartWithNewDisk();
    cluster.pass(20 * second);
    expect(first.node.notReady.join()).to.contain(`bkshell deleteledger -l ${ledgerId}`);
    expect(first.entryIds(ledgerId)).to.have.length(100);
    cluster.run(cluster.store.remove(ledgerId));
    cluster.until(() => cluster.isAllWell);
  });

  it("names an unreadable ledger, which delays only the readiness of a bookie that it may depend on", () => {
    const cluster = new NodeCluster(3);
    const ledgerId = cluster.written(3);
    const path = cluster.store.pathOf(ledgerId);
    cluster.call((done) => cluster.session.set(path, new Uint8Array(0), -1, done));
    const added = cluster.addBookie();
    cluster.until(() => added.isReady && added.node.underReplicatedLedgers === 1);
    const [returning] = cluster.bookies;
    returning.restartWithNewDisk();
    cluster.pass(5 * second);
    expect(returning.isServing).to.equal(true);
    expect(returning.node.notReady.join()).to.contain(path).and.contain(`deleteledger -l ${ledgerId}`);
    cluster.run(cluster.store.remove(ledgerId));
    cluster.until(() => cluster.isAllWell);
  });
});
