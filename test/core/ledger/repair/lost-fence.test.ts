import { expect } from "chai";
import { viewOf } from "#core/base/bytes";
import { second } from "#core/base/units";
import { MetadataFault } from "#core/io/metadata";
import { decommission } from "#core/ledger/admin/decommission";
import { salvage } from "#core/ledger/bookie/salvage/salvage";
import { namesBookie } from "#core/ledger/metadata/ledger-metadata";
import { journal } from "#sim/models/ledger/bookies";
import { type BookieHost, NodeCluster, password } from "../support/node-cluster.ts";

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
    const { ledgerId } = writer;
    const { masterKey } = host.node.entries.ledgers.get(ledgerId);
    decommissionAndErase(rig);
    awaitReady(cluster, host);
    const body = new Uint8Array(32);
    viewOf(body).setBigInt64(0, ledgerId);
    const copy = { type: "add", ledgerId, entryId: 0, masterKey, body, flag: "RECOVERY_ADD" };
    expect(
      cluster.call((done) => host.node.bookie.handle(copy, ({ status }) => done(undefined, status))),
    ).to.equal("EOK");
    expect(() => cluster.append(writer)).to.throw("fenced");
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

  it("refuses the writer if it may no longer read the ledger's znode, but accepts a newer ledger", () => {
    const rig = recovered(1_000n);
    const { cluster, host, writer } = rig;
    decommissionAndErase(rig);
    awaitReady(cluster, host);
    const get = host.metadata.get.bind(host.metadata);
    host.metadata.get = (path, done, watch) =>
      get(path, /\/L\d+$/.test(path) ? () => done(new MetadataFault("not-authorised", path)) : done, watch);
    expect(() => cluster.append(writer)).to.throw("fenced");
    expect(cluster.append(cluster.create(both))).to.equal(0);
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

describe("a bookie that joins a cluster with ledgers", () => {
  /** Whether it reads the metadata of a ledger, after a restart. */
  function joined(prepare: (cluster: NodeCluster) => void) {
    const cluster = new NodeCluster(1);
    const earlier = cluster.written(1, single);
    prepare(cluster);
    const host = cluster.addBookie();
    awaitReady(cluster, host);
    host.kill();
    host.start();
    awaitReady(cluster, host);
    return {
      cluster,
      earlier,
      looksUp: (ledgerId: bigint) => host.node.bookie.collected.mayInclude(ledgerId),
    };
  }

  it("reads the metadata of older ledgers only, so new ones can be written during an outage", () => {
    const { cluster, earlier, looksUp } = joined(() => undefined);
    expect([earlier, 2n ** 62n, cluster.create(both).ledgerId].map(looksUp)).to.deep.equal([
      true,
      true,
      false,
    ]);
  });

  for (const [ledgerId, isDeleted] of [
    [1_000n, false],
    [50_000n, true],
    [2n ** 40n, true],
  ] as const)
    it(`knows of the chosen id ${ledgerId}${isDeleted ? ", although its ledger was deleted" : ""}`, () => {
      const { looksUp } = joined((cluster) => {
        cluster.written(1, { ...single, ledgerId });
        if (isDeleted) cluster.run(cluster.store.remove(ledgerId));
      });
      expect(looksUp(ledgerId)).to.equal(true);
    });
});
