import { expect } from "chai";
import { wait } from "#core/base/task";
import { second } from "#core/base/units";
import { removeFile } from "#core/io/disk";
import { replaceFile } from "#core/io/replace-file";
import { readWholeFile } from "#core/io/small-file";
import { recreateCookie } from "#core/ledger/bookie/identity/identity";
import { WatermarkFile } from "#core/ledger/bookie/identity/watermark";
import { advanceLedgerIds, newLedgerId } from "#core/ledger/metadata/ledger-ids";
import { bookieIds } from "#core/ledger/metadata/registration";
import { SimDisk } from "#sim/world/disk";
import { NodeCluster, root } from "../support/node-cluster.ts";
import { Cluster, collectInterval, rounds, text } from "../support/switched-cluster.ts";

describe("a bookie and metadata that was restored from a backup", () => {
  it("deletes nothing and accepts no new ledger until the restore is accepted, whatever the zxid and the restarts", () => {
    for (let flags = 0; flags < 16; flags++) {
      const [passes, isDown, restarts, keeps] = [1, 2, 4, 8].map((bit) => (flags & bit) !== 0);
      const c = new Cluster();
      const { backup, before, after } = c.backUp();
      if (passes) backup.passZxidOf(c.ensemble);
      if (isDown) for (const bookie of c.bookies) bookie.kill();
      c.switchTo(backup);
      if (isDown) for (const bookie of c.bookies) bookie.start();
      c.pass(rounds);
      if (restarts) c.restartAll();
      c.pass(rounds);
      expect(c.holders(after)).to.equal(3);
      for (const problem of c.problems) expect(problem).to.include("restored").and.include("acceptrestore");
      expect(() => c.create()).to.throw(/bookies/);
      expect(c.read(before)).to.equal("before");
      const reports = [...c.run(c.records.reports()).values()];
      expect(reports.map(({ orphans }) => orphans)).to.deep.equal([[after], [after], [after]]);

      c.accept(keeps ? "keep" : "delete");
      if (restarts) c.restartAll();
      expect(c.run(c.records.reports()).size).to.equal(0);
      c.pass(rounds);
      expect(c.write("new") > after).to.equal(true);
      expect([c.holders(before), c.holders(after)]).to.deep.equal([3, keeps ? 3 : 0]);

      for (const [bookie, decision] of c.run(c.records.bookiesKeepingOrphans()))
        c.run(c.records.release(bookie, decision));
      c.pass(rounds);
      expect([c.holders(before), c.holders(after)]).to.deep.equal([3, 0]);
    }
  }).timeout(60_000);

  it("resumes automatically when the current metadata comes back", () => {
    const c = new Cluster();
    const { backup, after, original } = c.backUp();
    c.switchTo(backup);
    c.pass(rounds);
    c.switchTo(original);
    c.until(() => c.isAllWell);
    c.pass(second);
    expect(c.read(after)).to.equal("after");
    expect(c.read(c.write("new"))).to.equal("new");
  });

  it("requires acceptance again when the same backup is restored a second time", () => {
    const c = new Cluster();
    const { backup } = c.backUp();
    const again = backup.copy();
    c.switchTo(backup);
    c.pass(rounds);
    c.accept("delete");
    const id = c.write("new");
    c.switchTo(again);
    c.pass(rounds);
    expect(c.holders(id)).to.equal(3);
    c.accept("keep");
    expect(c.write("newer") > id).to.equal(true);
  });

  it("lets the writer of a ledger that is in the backup continue, and stops the writer of an orphan", () => {
    const c = new Cluster();
    const known = c.create();
    c.append(known);
    const backup = c.ensemble.copy();
    const orphan = c.create();
    c.append(orphan);
    c.pass(second);
    c.switchTo(backup);
    c.pass(rounds);
    expect(c.append(known)).to.equal(1);
    expect(() => c.append(orphan)).to.throw();
  });

  it("protects a ledger whose id is issued again before the bookies have seen the restored metadata", () => {
    const c = new Cluster();
    const { backup, after, original } = c.backUp();
    // A backup of a running server holds the registrations until their sessions expire.
    for (const { id } of c.bookies) {
      const path = `${root}/available/${id}`;
      backup.tree.put(path, original.tree.get(path));
    }
    for (const { metadata } of c.bookies) {
      metadata.partitioned = true;
      metadata.breakConnection();
    }
    c.connectClient(backup);
    const writer = c.create();
    expect(writer.ledgerId).to.equal(after);
    expect(() => c.append(writer, text("intruder")))
      .to.throw()
      .with.property("code", "ledger-fenced");

    for (const { metadata } of c.bookies) metadata.partitioned = false;
    c.switchTo(backup);
    c.pass(rounds);
    expect([...c.run(c.records.reports()).values()].map(({ reused }) => reused)).to.deep.equal([
      [after],
      [after],
      [after],
    ]);
    expect(() => c.read(after))
      .to.throw()
      .with.property("code", "bookies-unavailable");
    c.switchTo(original);
    c.pass(rounds);
    expect(c.read(after)).to.equal("after");
  });

  it("treats a lost watermark as missing proof", () => {
    const c = new Cluster();
    const { backup, after } = c.backUp();
    const [bookie] = c.bookies;
    c.run(removeFile(new SimDisk(bookie.disk), "ledgers/watermark"));
    bookie.kill();
    c.switchTo(backup);
    bookie.start();
    c.pass(rounds);
    expect(c.problems[0]).to.include('"watermark" is missing');
    expect(c.holders(after)).to.equal(3);
  });

  for (const [origin, ledgerId] of [
    ["the counter", undefined],
    ["its user", 2n ** 40n],
    ["the upper range", 2n ** 62n],
  ])
    it(`refuses the writer of a collected ledger with an id from ${origin} although the watermark was lost`, () => {
      const c = new Cluster();
      const writer = c.create({ ledgerId });
      c.append(writer);
      c.run(c.store.remove(writer.ledgerId));
      c.pass(rounds);
      expect(c.holders(writer.ledgerId)).to.equal(0);
      for (const bookie of c.bookies) c.run(removeFile(new SimDisk(bookie.disk), "ledgers/watermark"));
      c.restartAll();
      c.pass(rounds);
      c.accept("delete");
      c.restartAll();
      c.pass(rounds);
      expect(() => c.append(writer)).to.throw("fenced");
      expect(c.append(c.create())).to.equal(0);
    });

  it("refuses the writer of a ledger with a chosen id that version 0.3 has collected", () => {
    const c = new Cluster();
    const writer = c.create({ ledgerId: 2n ** 62n });
    c.append(writer);
    c.run(c.store.remove(writer.ledgerId));
    c.pass(rounds);
    expect(c.holders(writer.ledgerId)).to.equal(0);
    for (const bookie of c.bookies) {
      const file = new WatermarkFile(new SimDisk(bookie.disk), "ledgers");
      c.run(file.open());
      c.run(file.save({ ...file.mark, highestChosenId: 0n }));
    }
    c.restartAll();
    c.pass(rounds);
    expect(() => c.append(writer)).to.throw("fenced");
    expect(c.append(c.create({ ledgerId: 2n ** 61n }))).to.equal(0);
  });

  for (const orphans of ["keep", "delete"])
    it(`refuses the chosen ids of orphans after the decision to ${orphans} them`, () => {
      const c = new Cluster();
      const backup = c.ensemble.copy();
      const ids = [5_000_000n, 2n ** 53n];
      for (const ledgerId of ids) c.append(c.create({ ledgerId }));
      c.pass(rounds);
      c.switchTo(backup);
      c.pass(rounds);
      c.accept(orphans);
      for (const ledgerId of ids) {
        expect(() => c.create({ ledgerId })).to.throw("has been used");
        expect(c.append(c.create({ ledgerId: ledgerId + 1n }))).to.equal(0);
      }
    });

  it("accepts a bookie that is newer than the backup once its cookie is recreated", () => {
    const c = new Cluster();
    const backup = c.ensemble.copy();
    const young = c.addBookie({ collectInterval });
    c.until(() => c.isAllWell);
    const id = c.written(1, { ensembleSize: 4, writeQuorumSize: 4, ackQuorumSize: 4 });
    const bytes = c.run(readWholeFile(new SimDisk(young.disk), "ledgers/VERSION"));
    c.pass(second);
    young.kill();
    backup.passZxidOf(c.ensemble);
    c.switchTo(backup);
    expect(c.refusal(young)).to.match(/^wrong-cluster: .*restorecookie/);
    c.run(recreateCookie(c.session, { id: young.id, root, ledgerDirectory: "/l" }, bytes));
    expect(c.refusal(young)).to.equal("started");
    c.pass(rounds);
    c.accept("keep");
    c.restartAll();
    c.pass(rounds);
    expect(c.holders(id)).to.equal(4);
    expect(c.run(bookieIds(c.session, root)).writable).to.have.length(4);
  });

  it("rejects directories that are an old copy of the bookie's", () => {
    const c = new Cluster();
    const [bookie] = c.bookies;
    const old = c.run(readWholeFile(new SimDisk(bookie.disk), "ledgers/watermark"));
    for (const payload of ["one", "two", "three"]) c.write(payload);
    const file = c.call((done) => new SimDisk(bookie.disk).open("ledgers/watermark", "existing", done));
    c.run(wait((done) => file.writeSynced(0, [old], done)));
    bookie.kill();
    expect(c.refusal(bookie)).to.match(/^wrong-cluster: .* an old copy/);
  });

  it("rejects a journal that ends before the position in the watermark", () => {
    const c = new Cluster();
    const [bookie] = c.bookies;
    const disk = () => new SimDisk(bookie.disk);
    const names = c.call((done) => disk().list("journal", done));
    const old = names.map((name) => [name, c.run(readWholeFile(disk(), `journal/${name}`))]);
    c.write("lost with the journal");
    c.pass(second);
    bookie.kill();
    c.world.begin(bookie.machine);
    for (const [name, bytes] of old) c.run(replaceFile(disk(), "journal", name, bytes));
    bookie.kill();
    expect(c.refusal(bookie)).to.match(/^damaged: the journal is an old copy/);
  });

  it("counts a bookie as undecided until it has reported or has written its cookie", () => {
    const c = new Cluster();
    const healthy = new Map();
    expect(c.run(c.records.census(healthy)).undecided).to.have.length(3);
    c.pass(11 * second);
    expect(c.run(c.records.census(healthy)).undecided).to.be.empty;

    const { backup } = c.backUp();
    const [slow, stopped] = c.bookies;
    stopped.kill();
    const exists = slow.metadata.exists.bind(slow.metadata);
    slow.metadata.exists = (path, ...rest) => (/\/L\d+$/.test(path) ? undefined : exists(path, ...rest));
    c.switchTo(backup);
    c.pass(second);
    const { reports, undecided, down } = c.run(c.records.census(new Map()));
    expect([[...reports.keys()], undecided, down]).to.deep.equal([
      [c.bookies[2].id],
      [slow.id],
      [stopped.id],
    ]);
  });

  it("reports no mismatch during an ordinary start", () => {
    const c = new Cluster();
    const [bookie] = c.bookies;
    bookie.kill();
    bookie.start();
    c.until(() => bookie.isServing || bookie.node.metadataProblem !== undefined);
    expect(bookie.node.metadataProblem).to.equal(undefined);
  });

  for (const past of [0n, 1_700n, 2n ** 31n + 5n, 5n * 2n ** 32n + 7n])
    it(`moves the id counter past ${past}`, () => {
      const c = new NodeCluster(0);
      const skipped = c.run(advanceLedgerIds(c.session, root, past));
      const next = c.run(newLedgerId(c.session, root));
      expect(next > past && next > skipped).to.equal(true);
      // Running Apache clients only see the short counter.
      expect(next < 2n ** 31n).to.equal(past < 2n ** 31n);
    });

  it("issues no id twice after a chosen id has moved the counter past those that bookies report", () => {
    const c = new Cluster();
    const accept = (): bigint => {
      c.pass(2 * second);
      c.run(advanceLedgerIds(c.session, root, 2n ** 52n + 995n));
      return c.run(newLedgerId(c.session, root));
    };
    const before = c.ensemble.copy();
    const ids = [accept()];
    const after = c.ensemble.copy();
    ids.push(c.run(newLedgerId(c.session, root)), c.run(newLedgerId(c.session, root)));
    for (const backup of [before, after]) {
      c.connectClient(backup);
      const id = accept();
      expect(ids.every((earlier) => id > earlier)).to.equal(true);
      ids.push(id);
    }
  });
});
