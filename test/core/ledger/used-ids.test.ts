import { expect } from "chai";
import { wait } from "#core/base/task";
import { MetadataFault } from "#core/io/metadata";
import { ensureNode } from "#core/ledger/metadata/ledger-ids";
import { NodeCluster, root } from "./support/node-cluster.ts";

const single = { ensembleSize: 1, writeQuorumSize: 1, ackQuorumSize: 1 };
const used = "has been used or assigned before";
const create = (cluster, ledgerId) => cluster.create({ ...single, ledgerId });
const remove = (cluster, ledgerId) => cluster.call((done) => cluster.client.remove(ledgerId, done));

/** Fails each multi that has such an operation, as a server would. */
function refuse(metadata, code, isRefused) {
  const multi = metadata.multi.bind(metadata);
  metadata.multi = (operations, done) => {
    const index = operations.findIndex(isRefused);
    if (index < 0) return multi(operations, done);
    metadata.sync("/", () => done(new MetadataFault(code, operations[index].path, index), []));
  };
}

describe("the id of a deleted ledger", () => {
  for (const [origin, chosenId, hasLongIds] of [
    ["allocated"],
    ["allocated from a long counter", undefined, true],
    ["chosen ahead of the counter", 40n],
    ["chosen beyond any counter", 2n ** 63n - 1n],
  ])
    it(`is refused if it was ${origin}`, () => {
      const cluster = new NodeCluster(1);
      if (hasLongIds) cluster.run(ensureNode(cluster.session, root, "idgen-long"));
      const { ledgerId } = create(cluster, chosenId);
      // Apache's clients and earlier versions delete only the znode.
      cluster.call((done) => cluster.session.remove(cluster.store.pathOf(ledgerId), -1, done));
      expect(() => create(cluster, ledgerId))
        .to.throw(used)
        .that.includes({ code: "ledger-exists", retry: "never" });
      expect(cluster.run(cluster.store.find(ledgerId))).to.equal(undefined);
      const neighbor = chosenId === undefined ? ledgerId + 1n : ledgerId - 1n;
      expect(cluster.append(create(cluster, neighbor))).to.equal(0);
    });

  it("is skipped by the counter", () => {
    const cluster = new NodeCluster(1);
    for (const ledgerId of [1n, 2n]) remove(cluster, create(cluster, ledgerId).ledgerId);
    expect([create(cluster).ledgerId, create(cluster).ledgerId]).to.deep.equal([0n, 3n]);
  });

  it("is refused if a restore or an earlier version has created the ledger", () => {
    const cluster = new NodeCluster(1);
    cluster.run(cluster.store.create(40n, cluster.stored(create(cluster).ledgerId)));
    expect(remove(cluster, 40n)).to.equal(true);
    expect(() => create(cluster, 40n)).to.throw(used);
  });

  it("is not issued while a stalled client is creating a ledger with it", () => {
    const cluster = new NodeCluster(1);
    const use = cluster.run(cluster.store.chooseId(0n));
    const { ledgerId } = create(cluster);
    expect(ledgerId).to.equal(1n);
    expect(cluster.run(cluster.store.create(0n, cluster.stored(ledgerId), [use])).version).to.equal(0);
  });

  it("stays free if its creation has failed, or if it had no ledger to delete", () => {
    const cluster = new NodeCluster(1);
    cluster.run(cluster.store.chooseId(40n));
    expect(remove(cluster, 41n)).to.equal(false);
    expect([40n, 41n].map((id) => cluster.append(create(cluster, id)))).to.deep.equal([0, 0]);
  });

  for (const code of ["not-authorised", "refused"])
    it(`does not prevent the deletion if its record is ${code}`, () => {
      const cluster = new NodeCluster(1);
      cluster.run(cluster.store.create(40n, cluster.stored(create(cluster).ledgerId)));
      refuse(cluster.session, code, ({ path }) => path.includes("chosen-ids"));
      expect(remove(cluster, 40n)).to.equal(true);
      expect(cluster.run(cluster.store.find(40n))).to.equal(undefined);
    });
});

describe("the creation of a ledger", () => {
  it("needs no permission to read the registrations of its bookies", () => {
    const cluster = new NodeCluster(3);
    refuse(cluster.session, "not-authorised", ({ type }) => type === "check");
    expect(cluster.append(cluster.create({ ledgerId: 40n }))).to.equal(0);
    cluster.run(wait((done) => cluster.session.remove(cluster.store.pathOf(40n), -1, done)));
    expect(() => cluster.create({ ledgerId: 40n })).to.throw(used);
  });
});
