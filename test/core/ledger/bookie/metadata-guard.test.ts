import { expect } from "chai";
import fc from "fast-check";
import { wait } from "#core/base/task";
import { second } from "#core/base/units";
import { recreateCookie } from "#core/ledger/bookie/identity";
import { readWholeFile, removeFile } from "#core/ledger/bookie/small-file";
import { Ledgers } from "#core/ledger/client/ledgers";
import { advanceLedgerIds, newLedgerId } from "#core/ledger/metadata/ledger-ids";
import { bookieIds } from "#core/ledger/metadata/registration";
import { RestoreRecords } from "#core/ledger/metadata/restore";
import { SimEnsemble } from "#sim/metadata/ensemble";
import { SimMetadata } from "#sim/metadata/sim-metadata";
import { SimDisk } from "#sim/world/disk";
import type { BookieHost } from "../support/node-cluster.ts";
import { NodeCluster, password, root } from "../support/node-cluster.ts";

const collectInterval = 4 * second;
const rounds = 4 * collectInterval;
const text = (value: string): Uint8Array => new TextEncoder().encode(value);

/** Three bookies whose metadata can be exchanged. */
class Cluster extends NodeCluster {
  private clients = 0;

  constructor() {
    super(3, { collectInterval });
  }

  /** Clients reach `ensemble` from now on. */
  connectClient(ensemble: SimEnsemble): void {
    const { world } = this;
    const machine = this.machine(`client${++this.clients}`);
    const clock = world.clock(machine);
    const metadata = new SimMetadata(ensemble, machine, clock);
    const ports = { clock, metadata, random: world.randomPort(machine), network: world.wirePort(machine) };
    Object.assign(this, { ensemble, session: metadata, client: new Ledgers(ports, { root }) });
  }

  switchTo(ensemble: SimEnsemble): void {
    this.connectClient(ensemble);
    for (const bookie of this.bookies) if (bookie.machine.up) bookie.metadata.moveTo(ensemble);
  }

  /** @returns the backup, and a ledger from before it and one from after it. */
  backUp() {
    const before = this.write("before");
    const backup = this.ensemble.copy();
    const after = this.write("after");
    return { backup, before, after, original: this.ensemble };
  }

  write(payload: string): bigint {
    const writer = this.create({ ackQuorumSize: 3 });
    this.append(writer, text(payload));
    this.call((done) => writer.close(done));
    this.pass(second);
    return writer.ledgerId;
  }

  read(ledgerId: bigint): string {
    const reader = this.call((done) => this.client.open(ledgerId, { password, recover: true }, done));
    return new TextDecoder().decode(this.call((done) => reader.read(0, done)).payload);
  }

  restartAll(): void {
    for (const bookie of this.bookies) bookie.kill();
    for (const bookie of this.bookies) bookie.start();
    this.until(() => this.bookies.every(({ isServing }) => isServing));
  }

  holders(ledgerId: bigint): number {
    return this.bookies.filter(({ node }) => node.entries?.ledgers.has(ledgerId)).length;
  }

  get problems(): string[] {
    return this.bookies.map(({ node }) => node.metadataProblem ?? "");
  }

  get records(): RestoreRecords {
    return new RestoreRecords(this.session, root);
  }

  accept(orphans: "keep" | "delete"): void {
    this.run(this.records.accept(this.run(this.records.reports()), orphans));
    this.until(() => this.isAllWell);
    this.pass(second);
  }

  remove(path: string): void {
    this.call((done) => this.session.remove(path, -1, done));
  }

  /** @returns the error of the start. */
  refusal(bookie: BookieHost): string {
    try {
      bookie.start();
      this.until(() => bookie.isServing);
      return "started";
    } catch (error) {
      bookie.kill();
      return `${error.code}: ${error.message}`;
    }
  }
}

describe("a bookie and metadata that is not its own", () => {
  const accidents = {
    "is empty": (c: Cluster) => c.switchTo(new SimEnsemble(c.world)),
    "has another instance id": (c: Cluster) =>
      c.call((done) => c.session.set(`${root}/INSTANCEID`, text("i-2"), -1, done)),
    "has lost the cookies": (c: Cluster) => {
      for (const { id } of c.bookies) c.remove(`${root}/cookies/${id}`);
    },
    "has lost its layout": (c: Cluster) => c.remove(`${root}/LAYOUT`),
  };
  for (const [name, accident] of Object.entries(accidents))
    it(`deletes nothing, refuses writes and says why when the metadata ${name}`, () => {
      const c = new Cluster();
      const id = c.write("kept");
      const writer = c.create();
      c.append(writer);
      c.remove(c.store.pathOf(id));
      accident(c);
      c.pass(rounds);
      expect(c.holders(id)).to.equal(3);
      for (const { node } of c.bookies)
        expect(node.notReady[0]).to.match(/^Refusing writes and deleting nothing/);
      expect(() => c.append(writer)).to.throw();
      expect(c.bookies.map((one) => one.entryIds(writer.ledgerId))).to.deep.equal([[0], [0], [0]]);
      expect([...c.ensemble.tree.childrenOf(`${root}/available`)].filter((one) => one !== "readonly")).to.be
        .empty;
    });

  it("refuses to start on empty metadata, and does not advise formatting it", () => {
    const c = new Cluster();
    c.bookies[0].kill();
    c.switchTo(new SimEnsemble(c.world));
    expect(c.refusal(c.bookies[0]))
      .to.match(/^wrong-cluster: there is no cluster/)
      .and.not.include("metaformat");
  });

  it("still collects a deleted ledger", () => {
    const c = new Cluster();
    const [kept, deleted] = [c.write("kept"), c.write("deleted")];
    c.remove(c.store.pathOf(deleted));
    c.pass(rounds);
    expect([c.holders(kept), c.holders(deleted)]).to.deep.equal([3, 0]);
  });

  it("aborts a collection round when its connection changes", () => {
    const c = new Cluster();
    const id = c.write("deleted");
    c.remove(c.store.pathOf(id));
    const [{ metadata, node }] = c.bookies;
    const exists = metadata.exists.bind(metadata);
    let lookups = 0;
    // The break falls into the grace period, in which no request is in flight that could fail.
    metadata.exists = (path, done, watch) =>
      exists(
        path,
        (error, stat) => {
          done(error, stat);
          if (path === c.store.pathOf(id) && ++lookups === 1) metadata.breakOff();
        },
        watch,
      );
    c.until(() => lookups === 1);
    c.pass(collectInterval / 2);
    expect(node.entries.ledgers.has(id)).to.equal(true);
    c.pass(rounds);
    expect(node.entries.ledgers.has(id)).to.equal(false);
  });

  it("deletes nothing while the cluster's root is being deleted, ledgers first", () => {
    const c = new Cluster();
    const id = c.write("kept");
    const [{ metadata }] = c.bookies;
    const exists = metadata.exists.bind(metadata);
    let isSeen = false;
    metadata.exists = (path, done, watch) => {
      isSeen ||= path === c.store.pathOf(id);
      exists(path, done, watch);
    };
    c.remove(c.store.pathOf(id));
    c.until(() => isSeen);
    c.pass(collectInterval / 8);
    c.remove(`${root}/INSTANCEID`);
    c.pass(rounds);
    expect(c.holders(id)).to.equal(3);
  });
});

describe("a bookie and metadata that was restored from a backup", () => {
  it("deletes nothing and takes no new ledger until the restore is accepted, whatever the zxid and the restarts", () => {
    const flags = fc.record({
      passes: fc.boolean(),
      isDown: fc.boolean(),
      restarts: fc.boolean(),
      keeps: fc.boolean(),
    });
    fc.assert(
      fc.property(flags, ({ passes, isDown, restarts, keeps }) => {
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

        for (const [bookie, decision] of c.run(c.records.keepers()))
          c.run(c.records.release(bookie, decision));
        c.pass(rounds);
        expect([c.holders(before), c.holders(after)]).to.deep.equal([3, 0]);
      }),
      { numRuns: 12 },
    );
  });

  it("resumes by itself when the current metadata comes back", () => {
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

  it("asks again when the same backup is restored a second time", () => {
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

  it("lets the writer of a ledger that the backup knows go on, and stops the writer of an orphan", () => {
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
      metadata.cut = true;
      metadata.breakOff();
    }
    c.connectClient(backup);
    const writer = c.create();
    expect(writer.ledgerId).to.equal(after);
    expect(() => c.append(writer, text("intruder")))
      .to.throw()
      .with.property("code", "ledger-fenced");

    for (const { metadata } of c.bookies) metadata.cut = false;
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

  it("takes a lost watermark as missing proof", () => {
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

  it("takes a bookie that is younger than the backup once its cookie is recreated", () => {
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

  it("refuses directories that are an old copy of the bookie's", () => {
    const c = new Cluster();
    const [bookie] = c.bookies;
    const old = c.run(readWholeFile(new SimDisk(bookie.disk), "ledgers/watermark"));
    for (const payload of ["one", "two", "three"]) c.write(payload);
    const file = c.call((done) => new SimDisk(bookie.disk).open("ledgers/watermark", "existing", done));
    c.run(wait((done) => file.writeSynced(0, [old], done)));
    bookie.kill();
    expect(c.refusal(bookie)).to.match(/^wrong-cluster: .* an old copy/);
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
});
