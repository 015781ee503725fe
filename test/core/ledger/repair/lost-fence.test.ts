import { expect } from "chai";
import { viewOf } from "#core/base/bytes";
import { second } from "#core/base/units";
import { decommission } from "#core/ledger/admin/decommission";
import { salvage } from "#core/ledger/bookie/salvage/salvage";
import { namesBookie } from "#core/ledger/metadata/ledger-metadata";
import { journal } from "#sim/models/ledger/bookies";
import { type BookieHost, NodeCluster, password } from "../support/node-cluster.ts";

const single = { ensembleSize: 1, writeQuorumSize: 1, ackQuorumSize: 1 };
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

  for (const fate of ["moved", "deleted"])
    it(`refuses the writer of a ${fate} ledger whose entries a salvage has kept`, () => {
      const { cluster, writer, host } = recovered();
      const open = cluster.create({ ensembleSize: 2, writeQuorumSize: 2, ackQuorumSize: 2 });
      // The second checkpoint trims the journal, so the checkpoint file has the only record of the fence.
      for (let checkpoints = 0; checkpoints < 2; checkpoints++) {
        for (let n = 0; n < 60; n++) cluster.append(open, new Uint8Array(6_000));
        host.node.entries.checkpoint();
        cluster.pass(2 * second);
      }
      host.kill();
      if (fate === "moved") moveOff(cluster, host, writer.ledgerId);
      else cluster.run(cluster.store.remove(writer.ledgerId));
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
      cluster.pass(5 * second);
      expect(() => cluster.append(writer)).to.throw("fenced");
    });

  it("accepts the writers of new ledgers, and late entries of a closed ledger that names it", () => {
    const rig = recovered();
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

describe("a bookie that was in its cluster before the first ledger", () => {
  it("takes a new ledger without reading its metadata", () => {
    const cluster = new NodeCluster(1);
    cluster.written(1, single);
    const [host] = cluster.bookies;
    host.kill();
    host.start();
    awaitReady(cluster, host);
    expect(host.node.bookie.collected.mayInclude(cluster.create(single).ledgerId)).to.equal(false);
  });
});
