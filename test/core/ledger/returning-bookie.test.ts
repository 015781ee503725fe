import { expect } from "chai";
import { second } from "#core/base/units";
import { NodeCluster } from "./support/node-cluster.ts";

describe("a writer that has lost two of three bookies", () => {
  for (const [absent, returning] of [
    [0, 2],
    [2, 0],
  ])
    it(`continues when position ${returning} returns, while position ${absent} stays absent`, () => {
      const cluster = new NodeCluster(3);
      const writer = cluster.create();
      const ensemble = cluster.stored(writer.ledgerId).fragments[0].bookies;
      const hosts = ensemble.map((bookie) => cluster.bookies.find(({ id }) => id === bookie));
      hosts[absent].kill();
      cluster.append(writer);
      cluster.pass(4 * second);
      hosts[returning].kill();
      let result: unknown;
      writer.append(new Uint8Array(1), (error, entryId) => {
        result = error ?? entryId;
      });
      cluster.pass(second);
      expect(result).to.equal(undefined);
      hosts[returning].start();
      cluster.until(() => result !== undefined);
      expect(result).to.equal(1);
    });
});

describe("a writer that reconnects to its bookie", () => {
  it("acknowledges nothing once the ledger has been deleted", () => {
    const cluster = new NodeCluster(1);
    const writer = cluster.create({ ensembleSize: 1, writeQuorumSize: 1, ackQuorumSize: 1 });
    cluster.bookies[0].kill();
    let result: unknown;
    writer.append(new Uint8Array(1), (error, entryId) => {
      result = error?.code ?? entryId;
    });
    cluster.pass(second);
    cluster.run(cluster.store.remove(writer.ledgerId));
    cluster.bookies[0].start();
    cluster.until(() => result !== undefined);
    expect(result).to.equal("no-such-ledger");
  });
});
