import { expect } from "chai";
import { second } from "#core/base/units";
import { SimEnsemble } from "#sim/models/metadata/ensemble";
import { root } from "../support/node-cluster.ts";
import { Cluster, collectInterval, rounds, text } from "../support/switched-cluster.ts";

describe("a bookie and foreign metadata", () => {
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
    it(`deletes nothing, rejects writes and reports why when the metadata ${name}`, () => {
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

  it("makes a client report a missing cluster, not a missing ledger", () => {
    const c = new Cluster();
    c.write("first");
    c.session.moveTo(new SimEnsemble(c.world));
    c.pass(second);
    expect(() => c.create())
      .to.throw()
      .with.property("code", "bad-metadata");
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
    // The connection breaks during the grace period, when no request is in flight that could fail.
    metadata.exists = (path, done, watch) =>
      exists(
        path,
        (error, stat) => {
          done(error, stat);
          if (path === c.store.pathOf(id) && ++lookups === 1) metadata.breakConnection();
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
