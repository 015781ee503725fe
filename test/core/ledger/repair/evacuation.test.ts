import { expect } from "chai";
import { second } from "#core/base/units";
import { readOnlyWithin } from "#core/ledger/admin/decommission";
import { Evacuation } from "#core/ledger/admin/evacuation";
import { NodeCluster, root } from "../support/node-cluster.ts";

/** A bookie that has lost its registration, and still accepts writers. */
function cutOff() {
  const cluster = new NodeCluster(2);
  const [host] = cluster.bookies;
  host.metadata.partitioned = true;
  cluster.until(() => cluster.ensemble.view(`${root}/available/${host.id}`) === undefined, "its expiry");
  return { cluster, host, evacuation: new Evacuation(cluster.context, [host.id], { patience: second }) };
}

describe("an evacuation of a bookie that is cut off from the metadata", () => {
  it("does not take it for down after one request without a response", () => {
    const { cluster, host, evacuation } = cutOff();
    const { bookie } = host.node;
    const handle = bookie.handle.bind(bookie);
    let probes = 0;
    bookie.handle = (request, ...rest) =>
      request.type === "force" && ++probes === 5 ? undefined : handle(request, ...rest);
    expect(cluster.run(evacuation.awaitReadOnly(readOnlyWithin))).to.equal(host.id);
    expect(probes).to.be.above(5);
  });

  it("proceeds if the bookie is stopped during the wait", () => {
    const { cluster, host, evacuation } = cutOff();
    expect(cluster.run(evacuation.awaitReadOnly(0))).to.equal(host.id);
    host.kill();
    expect(cluster.run(evacuation.awaitReadOnly(readOnlyWithin))).to.equal(undefined);
  });
});
