import { expect } from "chai";
import { second } from "#core/base/units";
import { ProxyReadiness } from "#prod/servers/write-proxy/proxy-readiness";
import { NodeCluster, root } from "../../../core/ledger/support/node-cluster.ts";

describe("the readiness of a write proxy", () => {
  it("is lost without metadata or without an ack quorum of bookies", () => {
    const cluster = new NodeCluster(3);
    const { session, clock } = cluster;
    let response: object | undefined = { status: "EOK" };
    const links = {
      isSuspect: () => true,
      sendRequest: (_bookie, _request, _timeout, done) => done(response),
    };
    const readiness = new ProxyReadiness(
      { clock, metadata: session, ledgerMetadata: session, root, links },
      2,
    );
    const later = () => {
      cluster.pass(10 * second);
      return readiness.notReady;
    };
    readiness.start();
    cluster.bookies[0].kill();
    expect(later()).to.deep.equal([]);
    session.partitioned = true;
    expect(later()).to.deep.equal(["no metadata server responds"]);
    session.partitioned = false;
    expect(later()).to.deep.equal([]);
    for (response of [undefined, { status: "EUA" }])
      expect(later()).to.deep.equal(["a record needs 2 bookies; writable: 2, of which 2 cannot be reached"]);
    response = { status: "EOK" };
    cluster.bookies[1].kill();
    expect(later()).to.deep.equal(["a record needs 2 bookies; writable: 1"]);
  });
});
