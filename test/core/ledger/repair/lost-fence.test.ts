import { expect } from "chai";
import { viewOf } from "#core/base/bytes";
import { second } from "#core/base/units";
import { MetadataFault, restorePath } from "#core/io/metadata";
import { readWholeFile } from "#core/io/small-file";
import { decommission } from "#core/ledger/admin/decommission";
import { recreateCookie } from "#core/ledger/bookie/identity/identity";
import { WatermarkFile } from "#core/ledger/bookie/identity/watermark";
import { salvage } from "#core/ledger/bookie/salvage/salvage";
import { ensureNode } from "#core/ledger/metadata/ledger-ids";
import { namesBookie } from "#core/ledger/metadata/ledger-metadata";
import { masterKeyOf } from "#core/ledger/protocol/digest";
import { journal } from "#sim/models/ledger/bookies";
import { type BookieHost, NodeCluster, password, root } from "../support/node-cluster.ts";
import { Cluster, collectInterval, rounds } from "../support/switched-cluster.ts";

const single = { ensembleSize: 1, writeQuorumSize: 1, ackQuorumSize: 1 };
const both = { ensembleSize: 2, writeQuorumSize: 2, ackQuorumSize: 2 };
const patience = { patience: 8 * second, openLedgerGrace: 3 * second };

/** A ledger on one of two bookies, which was recovered while its writer was idle. */
function recovered(ledgerId?: bigint) {
  const cluster = new NodeCluster(2);
  const writer = cluster.create({ ...single, ledgerId });
  cluster.append(writer);
  cluster.call((done) => cluster.client.open(writer.ledgerId, { password, recover: true }, done));
  const host = cluster.bookies.find(({ id }) => namesBookie(cluster.stored(writer.ledgerId), id));
  return { cluster, writer, host };
}

function awaitReady(cluster: NodeCluster, host: BookieHost): void {
  cluster.until(() => host.isReady, "a ready bookie");
  cluster.pass(5 * second);
}

/** What other programs do to a ledger's metadata when they have moved its entries to the other bookie. */
function moveOff(cluster: NodeCluster, host: BookieHost, ledgerId: bigint): void {
  const { metadata, version } = cluster.run(cluster.store.read(ledgerId));
  const bookies = cluster.bookies.filter((other) => other !== host).map(({ id }) => id);
  const fragments = [{ firstEntryId: 0, bookies }];
  cluster.run(cluster.store.write(ledgerId, { ...metadata, fragments }, version));
}

function decommissionAndErase({ cluster, host }: ReturnType<typeof recovered>): void {
  expect(cluster.run(decommission(cluster.context, host.id, patience)).remaining.size).to.equal(0);
  host.restartWithNewDisk();
}

/** Adds a bookie, fences a writer on it, stops all bookies, and restores metadata from before it joined. */
function restoreWithoutItsCookie(cluster: Cluster) {
  const [backup, others] = [cluster.ensemble.copy(), [...cluster.bookies]];
  const host = cluster.addBookie({ collectInterval });
  awaitReady(cluster, host);
  cluster.pass(30 * second);
  let writer = cluster.create(single);
  while (!namesBookie(cluster.stored(writer.ledgerId), host.id)) writer = cluster.create(single);
  cluster.call((done) => cluster.client.open(writer.ledgerId, { password, recover: true }, done));
  for (const bookie of cluster.bookies.splice(0)) bookie.kill();
  cluster.switchTo(backup);
  cluster.pass(rounds);
  return { host, writer, others };
}

/** As a server does for an ACL, it denies `exists` too. */
function deny({ metadata }: BookieHost, denied: string): void {
  for (const operation of ["get", "exists"]) {
    const read = metadata[operation].bind(metadata);
    metadata[operation] = (path, done, watch) =>
      read(path, path === denied ? () => done(new MetadataFault("not-authorised", path)) : done, watch);
  }
}

/** The status of an add, at one bookie. */
function addTo(cluster: NodeCluster, host: BookieHost, ledgerId: bigint, flag?: "RECOVERY_ADD"): string {
  const body = new Uint8Array(32);
  viewOf(body).setBigInt64(0, ledgerId);
  viewOf(body).setBigInt64(8, 1n);
  const add = { type: "add", ledgerId, entryId: 1, masterKey: masterKeyOf(password), body, flag };
  return cluster.call((done) => host.node.bookie.handle(add, ({ status }) => done(undefined, status)));
}

/** Restarts a bookie with the watermark that version 0.5 would have written, which knows of no former disk. */
function upgrade(cluster: NodeCluster, host: BookieHost): void {
  host.kill();
  const file = new WatermarkFile(host.offline(), "ledgers");
  cluster.run(file.open());
  const bounds = { highestLedgerId: -1n, highestChosenId: -1n };
  cluster.run(file.save({ ...file.mark, ...bounds, fences: "unchecked" }));
  host.kill();
  host.start();
}

describe("a bookie that has lost a fence of a ledger that no longer names it", () => {
  for (const ledgerId of [undefined, 1_000n, 2n ** 62n]) {
    const which = ledgerId === undefined ? "" : `, with the chosen id ${ledgerId}`;

    it(`refuses the writer after it was decommissioned, erased and added again${which}`, () => {
      const rig = recovered(ledgerId);
      decommissionAndErase(rig);
      awaitReady(rig.cluster, rig.host);
      expect(() => rig.cluster.append(rig.writer)).to.throw("fenced");
    });

    it(`refuses the writer of a ledger that was deleted before its disk was replaced${which}`, () => {
      const { cluster, writer, host } = recovered(ledgerId);
      cluster.run(cluster.store.remove(writer.ledgerId));
      host.restartWithNewDisk();
      awaitReady(cluster, host);
      expect(() => cluster.append(writer)).to.throw("fenced");
    });

    it(`refuses the writer of a deleted ledger after it was decommissioned and erased${which}`, () => {
      const rig = recovered(ledgerId);
      const { cluster, writer, host } = rig;
      cluster.written(1, single);
      cluster.run(cluster.store.remove(writer.ledgerId));
      decommissionAndErase(rig);
      awaitReady(cluster, host);
      expect(() => cluster.append(writer)).to.throw("fenced");
    });

    it(`refuses the writer if it was erased before an upgrade${which}`, () => {
      const rig = recovered(ledgerId);
      decommissionAndErase(rig);
      awaitReady(rig.cluster, rig.host);
      upgrade(rig.cluster, rig.host);
      awaitReady(rig.cluster, rig.host);
      expect(() => rig.cluster.append(rig.writer)).to.throw("fenced");
    });
  }

  it("refuses the writer, wherever a power failure interrupts its first start @slow", () => {
    for (let events = 0, isServing = false; !isServing; events += 7) {
      const rig = recovered();
      const { cluster, host, writer } = rig;
      const { scheduler } = cluster.world;
      decommissionAndErase(rig);
      scheduler.run(scheduler.now + 10 * second, events);
      isServing = host.isReady;
      host.kill("power");
      host.start();
      awaitReady(cluster, host);
      expect(() => cluster.append(writer), `after ${events} events`).to.throw("fenced");
    }
  });

  it("refuses the writer after a copy has arrived without a fence, as from Apache's auto-recovery", () => {
    const rig = recovered();
    const { cluster, host, writer } = rig;
    decommissionAndErase(rig);
    awaitReady(cluster, host);
    expect(addTo(cluster, host, writer.ledgerId, "RECOVERY_ADD")).to.equal("EOK");
    expect(() => cluster.append(writer)).to.throw("fenced");
  });

  for (const fate of ["moved", "deleted", "protected"])
    it(`refuses the writer of a ${fate} ledger that it stored without a fence before an upgrade`, () => {
      const rig = recovered();
      const { cluster, host, writer } = rig;
      decommissionAndErase(rig);
      awaitReady(cluster, host);
      host.node.entries.create(writer.ledgerId, masterKeyOf(password));
      const open = cluster.create(both);
      cluster.append(open);
      if (fate === "deleted") cluster.run(cluster.store.remove(writer.ledgerId));
      upgrade(cluster, host);
      if (fate === "protected") deny(host, cluster.store.pathOf(writer.ledgerId));
      awaitReady(cluster, host);
      expect(() => cluster.append(writer)).to.throw("fenced");
      expect(cluster.append(open)).to.equal(1);
    });

  it("refuses the writer if the ledger names it again, although nothing was copied back", () => {
    const rig = recovered();
    const { cluster, host, writer } = rig;
    decommissionAndErase(rig);
    awaitReady(cluster, host);
    moveOff(
      cluster,
      cluster.bookies.find((other) => other !== host),
      writer.ledgerId,
    );
    expect(() => cluster.append(writer)).to.throw("fenced");
  });

  it("refuses the writer if it may not read the ledger's znode, and stores a copy only behind a fence", () => {
    const rig = recovered();
    const { cluster, host, writer } = rig;
    decommissionAndErase(rig);
    awaitReady(cluster, host);
    deny(host, cluster.store.pathOf(writer.ledgerId));
    expect(() => cluster.append(writer)).to.throw();
    expect(addTo(cluster, host, writer.ledgerId, "RECOVERY_ADD")).to.equal("EOK");
    expect(addTo(cluster, host, writer.ledgerId)).to.equal("EFENCED");
  });

  it("refuses the writer if a restore of the metadata has dropped its cookie", () => {
    const cluster = new Cluster();
    const backup = cluster.ensemble.copy();
    const host = cluster.addBookie({ collectInterval });
    awaitReady(cluster, host);
    let writer = cluster.create(single);
    while (!namesBookie(cluster.stored(writer.ledgerId), host.id)) writer = cluster.create(single);
    cluster.call((done) => cluster.client.open(writer.ledgerId, { password, recover: true }, done));
    cluster.write("after the backup");
    cluster.bookies.pop().kill();
    cluster.switchTo(backup);
    cluster.pass(rounds);
    cluster.accept("delete");
    host.restartWithNewDisk();
    awaitReady(cluster, host);
    expect(() => cluster.append(writer)).to.throw("fenced");
  });

  for (const isReadable of [true, false])
    it(`refuses the writer if only ${isReadable ? "the" : "a protected"} znode of the metadata servers reveals that restore`, () => {
      const cluster = new Cluster();
      const { host, writer, others } = restoreWithoutItsCookie(cluster);
      cluster.run(ensureNode(cluster.session, "", restorePath.slice(1)));
      host.restartWithNewDisk();
      if (!isReadable) deny(host, restorePath);
      awaitReady(cluster, host);
      // As bookies do that cannot detect the restore.
      for (const { id } of others)
        cluster.call((done) => cluster.session.set(`${root}/cookies/${id}`, new Uint8Array(0), -1, done));
      cluster.pass(30 * second);
      expect(() => cluster.append(writer)).to.throw("fenced");
    });

  it("refuses the writer if that restore leaves no record, also after a restart, and once the others have accepted it", () => {
    const cluster = new Cluster();
    cluster.pass(30 * second);
    const { host, writer, others } = restoreWithoutItsCookie(cluster);
    host.restartWithNewDisk();
    awaitReady(cluster, host);
    expect(addTo(cluster, host, writer.ledgerId)).to.equal("EFENCED");
    host.kill();
    host.start();
    awaitReady(cluster, host);
    expect(() => cluster.append(writer)).to.throw("fenced");
    host.kill();
    cluster.bookies.push(...others);
    for (const bookie of others) bookie.start();
    cluster.pass(rounds);
    cluster.accept("delete");
    host.start();
    awaitReady(cluster, host);
    cluster.pass(30 * second);
    expect(addTo(cluster, host, writer.ledgerId + 1n)).to.equal("EFENCED");
  });

  it("does not fence a live writer if its first start after an upgrade meets older metadata", () => {
    const cluster = new Cluster();
    const [host] = cluster.bookies;
    host.restartWithNewDisk();
    awaitReady(cluster, host);
    const [current, backup] = [cluster.ensemble, cluster.ensemble.copy()];
    const writer = cluster.create({ ackQuorumSize: 3 });
    cluster.append(writer);
    cluster.pass(second);
    cluster.switchTo(backup);
    upgrade(cluster, host);
    cluster.pass(rounds);
    expect(host.node.metadataProblem).to.include("restored");
    cluster.switchTo(current);
    awaitReady(cluster, host);
    expect(cluster.append(writer)).to.equal(1);
  });

  it("lets the writer of an open ledger replace it if it may not read the ledger's znode", () => {
    const rig = recovered();
    const { cluster, host } = rig;
    decommissionAndErase(rig);
    awaitReady(cluster, host);
    const writer = cluster.create(both);
    awaitReady(cluster, cluster.addBookie());
    deny(host, cluster.store.pathOf(writer.ledgerId));
    expect(cluster.append(writer)).to.equal(0);
    expect(namesBookie(cluster.stored(writer.ledgerId), host.id)).to.equal(false);
  });

  for (const fate of ["moved", "deleted", "corrupt, then deleted"])
    it(`refuses the writer of a ${fate} ledger whose entries a salvage has kept`, () => {
      const { cluster, writer, host } = recovered();
      const open = cluster.create(both);
      // The second checkpoint trims the journal, so the checkpoint file has the only record of the fence.
      for (let checkpoints = 0; checkpoints < 2; checkpoints++) {
        for (let n = 0; n < 60; n++) cluster.append(open, new Uint8Array(6_000));
        host.node.entries.checkpoint();
        cluster.pass(2 * second);
      }
      host.kill();
      if (fate === "moved") moveOff(cluster, host, writer.ledgerId);
      else if (fate === "deleted") cluster.run(cluster.store.remove(writer.ledgerId));
      else
        cluster.call((done) =>
          cluster.session.set(cluster.store.pathOf(writer.ledgerId), new Uint8Array(3), -1, done),
        );
      host.disk.tree.find("ledgers/checkpoint").flip(200);
      const ports = { disk: host.offline(), random: cluster.world.randomPort(host.machine) };
      const names = {
        journalDirectory: "journal",
        ledgerDirectory: "ledgers",
        journalName: "/j",
        ledgerName: "/l",
      };
      expect(cluster.run(salvage(ports, { ...names, journal, force: true })).ledgersWithoutKey).to.equal(2);
      host.kill();
      host.start();
      cluster.until(() => host.isServing, "a start");
      if (fate === "corrupt, then deleted") cluster.run(cluster.store.remove(writer.ledgerId));
      cluster.until(() => !host.node.limbo.all.has(writer.ledgerId), "the end of the limbo");
      cluster.pass(5 * second);
      expect(() => cluster.append(writer)).to.throw("fenced");
    });

  it("accepts the writers of new ledgers, and late entries of a closed ledger that names it", () => {
    const rig = recovered(1_000n);
    const { cluster, host } = rig;
    decommissionAndErase(rig);
    awaitReady(cluster, host);
    const writer = cluster.create({ ensembleSize: 2, writeQuorumSize: 2, ackQuorumSize: 1 });
    const { bookie } = host.node;
    const [handle, held] = [bookie.handle.bind(bookie), []];
    bookie.handle = (request, ...rest) =>
      request.type === "add"
        ? held.push([
            { ...request, body: request.body.slice(), masterKey: request.masterKey.slice() },
            ...rest,
          ])
        : handle(request, ...rest);
    cluster.append(writer);
    writer.close(() => undefined);
    cluster.until(() => cluster.stored(writer.ledgerId).state === "CLOSED", "a closed ledger");
    expect(held).to.have.length(1);
    expect(cluster.call((done) => handle(held[0][0], ({ status }) => done(undefined, status)))).to.equal(
      "EOK",
    );
  });
});

describe("a bookie that an operator starts from a replaced disk", () => {
  it("refuses the writers that its successor has fenced, even before the restore is accepted", () => {
    const cluster = new NodeCluster(2);
    const [host] = cluster.bookies;
    const stored = cluster.create(both);
    cluster.append(stored);
    cluster.pass(second);
    const { disk } = host;
    host.restartWithNewDisk();
    awaitReady(cluster, host);
    const unknown = cluster.create(both);
    for (const { ledgerId } of [stored, unknown])
      cluster.call((done) => cluster.client.open(ledgerId, { password, recover: true }, done));
    host.kill();
    cluster.pass(5 * second);
    host.disk = disk;
    const cookie = cluster.run(readWholeFile(host.offline(), "ledgers/VERSION"));
    cluster.run(recreateCookie(cluster.session, { id: host.id, root, ledgerDirectory: "/l" }, cookie));
    host.kill();
    host.start();
    cluster.until(() => host.isServing, "a start");
    expect(host.node.metadataProblem).to.include("acceptrestore");
    const statuses = [stored, unknown].map(({ ledgerId }) => addTo(cluster, host, ledgerId));
    expect(statuses).to.deep.equal(["EFENCED", "EREADONLY"]);
  });
});

describe("a bookie that cannot have lost a fence", () => {
  const looksUpNewLedgers = (host: BookieHost): boolean => host.node.bookie.collected.mayInclude(1_000n);

  it("needs no metadata for a new ledger if it joined before any bookie was removed or replaced", () => {
    const cluster = new NodeCluster(2);
    cluster.written(1, both);
    const added = cluster.addBookie();
    awaitReady(cluster, added);
    cluster.until(() => !looksUpNewLedgers(added), "the confirmation by the other bookies");
    const [upgraded, replaced] = cluster.bookies;
    upgrade(cluster, upgraded);
    awaitReady(cluster, upgraded);
    replaced.restartWithNewDisk();
    awaitReady(cluster, replaced);
    for (const host of [added, upgraded]) {
      host.kill();
      host.start();
      awaitReady(cluster, host);
    }
    expect([added, upgraded, replaced].map(looksUpNewLedgers)).to.deep.equal([false, false, true]);
  });

  it("accepts the writer of a ledger whose znode it may not read", () => {
    const cluster = new NodeCluster(1);
    const [host] = cluster.bookies;
    const writer = cluster.create(single);
    cluster.written(1, single);
    host.kill();
    host.start();
    awaitReady(cluster, host);
    deny(host, cluster.store.pathOf(writer.ledgerId));
    expect(host.node.bookie.collected.mayInclude(writer.ledgerId)).to.equal(true);
    expect(cluster.append(writer)).to.equal(0);
  });
});
