import { expect } from "chai";
import * as fc from "fast-check";
import { AssertionError } from "#core/base/assert";
import { second } from "#core/base/units";
import { asFault } from "#core/io/faults";
import { MetadataFault } from "#core/io/metadata";
import { decommission } from "#core/ledger/admin/decommission";
import { decodeCookie } from "#core/ledger/metadata/cookie";
import { decodeLedgerMetadata, encodeLedgerMetadata } from "#core/ledger/metadata/metadata-codec";
import { decodeBookieService, encodeBookieService } from "#core/ledger/metadata/registration";
import { NodeCluster, root } from "../support/node-cluster.ts";

const single = { ensembleSize: 1, writeQuorumSize: 1, ackQuorumSize: 1 };

/** Makes one kind of call fail for one znode. @returns a function that ends it. */
function failAt(
  cluster,
  metadata,
  method,
  failingPath,
  error = new MetadataFault("not-authorised", failingPath),
) {
  const call = metadata[method].bind(metadata);
  metadata[method] = (path, done, watch) =>
    path === failingPath ? cluster.clock.soon(() => done(error)) : call(path, done, watch);
  return () => {
    metadata[method] = call;
  };
}

describe("a bookie's background tasks", () => {
  it("collect deleted ledgers beside a protected one, keep that one, and report it", () => {
    const cluster = new NodeCluster(1, { collectInterval: second });
    const [{ metadata, node, tasks }] = cluster.bookies;
    const ledgerIds = [0, 1, 2].map(() => cluster.written(1, single));
    const path = cluster.store.pathOf(ledgerIds[1]);
    const allow = failAt(cluster, metadata, "exists", path);
    for (const ledgerId of ledgerIds) cluster.run(cluster.store.remove(ledgerId));
    cluster.pass(6 * second);
    expect([...node.entries.ledgers.keys()]).to.deep.equal([ledgerIds[1]]);
    expect(tasks.failing[0]).to.include({ task: "garbage-collection", message: `${path}: not-authorised` });
    allow();
    cluster.pass(3 * second);
    expect([node.entries.ledgers.size, tasks.failing]).to.deep.equal([0, []]);
  });

  it("register again after the registration is deleted, but not in another cluster", () => {
    const cluster = new NodeCluster(1);
    const path = `${root}/available/${cluster.bookies[0].id}`;
    let registrations = 0;
    cluster.ensemble.observe((changed) => {
      if (changed === path && cluster.ensemble.view(path) !== undefined) registrations += 1;
    });
    const unregister = () => {
      cluster.call((done) => cluster.session.remove(path, -1, done));
      cluster.pass(2 * second);
      return registrations;
    };
    expect([unregister(), unregister()]).to.deep.equal([1, 2]);
    cluster.call((done) => cluster.session.set(`${root}/INSTANCEID`, Uint8Array.of(120), -1, done));
    expect(unregister()).to.equal(2);
  });

  it("repair the ledgers after a protected parent znode, and do not report that all is well", () => {
    const cluster = new NodeCluster(3);
    cluster.written(1, { ledgerId: 5n });
    const ledgerId = cluster.written(1, { ledgerId: 20_005n });
    const spare = cluster.addBookie();
    cluster.until(() => cluster.isAllWell);
    for (const { metadata } of cluster.bookies) failAt(cluster, metadata, "children", `${root}/00/0000`);
    cluster.bookies[0].kill();
    cluster.pass(30 * second);
    expect(cluster.stored(ledgerId).fragments[0].bookies).to.include(spare.id);
    expect(spare.node.underReplicatedLedgers).to.equal(undefined);
    expect(cluster.bookies.flatMap(({ tasks }) => tasks.failing.map(({ task }) => task))).to.deep.equal([
      "audit",
    ]);
  });

  for (const [task, method, below] of [
    ["garbage collection", "exists", "00/0000/L0007"],
    ["the audit of a ledger", "get", "00/0000/L0007"],
    ["the auditor's election", "get", "underreplication/repairer"],
    ["the discovery of bookies", "exists", "available"],
    ["the check of the metadata", "get", "INSTANCEID"],
  ])
    it(`do not hide a bug in ${task}`, () => {
      const cluster = new NodeCluster(1, { collectInterval: second });
      cluster.append(cluster.create({ ...single, ledgerId: 7n }));
      const bug = new AssertionError("it holds");
      failAt(cluster, cluster.bookies[0].metadata, method, `${root}/${below}`, bug);
      expect(() => cluster.pass(15 * second)).to.throw(bug);
    });

  it("take a corrupt znode for a fault, which does not stop the bookie", async () => {
    const cluster = new NodeCluster(1);
    const ledger = cluster.stored(cluster.written(1, single));
    const cookie = cluster.call((done) =>
      cluster.session.get(`${root}/cookies/${cluster.bookies[0].id}`, done),
    );
    const endpoints = [{ id: "bookie", host: "a", port: 1, protocol: "bookie-rpc" }];
    const samples = fc.constantFrom(
      ...[2, 3].map((formatVersion) => [
        decodeLedgerMetadata,
        encodeLedgerMetadata({ ...ledger, formatVersion }),
      ]),
      [decodeCookie, cookie.data],
      [decodeBookieService, encodeBookieService({ endpoints, properties: [] })],
    );
    let refused = 0;
    const edits = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 3 });
    const property = fc.property(samples, edits, fc.nat(600), ([decode, sample], changes, length) => {
      const data = Uint8Array.from(sample);
      for (const [at, byte] of changes) data[at % data.length] = byte;
      try {
        decode(data.subarray(0, length));
      } catch (error) {
        asFault(error);
        refused += 1;
      }
    });
    await fc.assert(property, { numRuns: 3_000 });
    expect(refused).to.be.above(1_000);
  });
});

describe("a ledger with a protected znode", () => {
  it("does not keep a new bookie from serving other ledgers", () => {
    const cluster = new NodeCluster(1);
    const path = cluster.store.pathOf(cluster.written(1, single));
    const added = cluster.addBookie();
    const allow = failAt(cluster, added.metadata, "get", path);
    cluster.pass(5 * second);
    const ledgerId = cluster.written(1, { ensembleSize: 2, writeQuorumSize: 2, ackQuorumSize: 2 });
    expect(added.entryIds(ledgerId)).to.have.length(1);
    expect(added.node.notReady.join()).to.contain(`access to ${path} was denied`);
    allow();
    cluster.until(() => cluster.isAllWell);
  });

  it("is the only one that a decommission leaves on the bookie", () => {
    const cluster = new NodeCluster(1);
    const [denied, other] = [cluster.written(1, single), cluster.written(1, single)];
    const spare = cluster.addBookie();
    cluster.until(() => cluster.isAllWell);
    failAt(cluster, cluster.session, "get", cluster.store.pathOf(denied));
    const { remaining } = cluster.run(
      decommission(cluster.context, cluster.bookies[0].id, { patience: second }),
    );
    expect([...remaining.keys()]).to.deep.equal([denied]);
    expect(remaining.get(denied)).to.contain("was denied");
    expect(cluster.stored(other).fragments[0].bookies).to.deep.equal([spare.id]);
  });
});
