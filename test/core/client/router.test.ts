import { expect } from "chai";
import { clientConfig } from "#core/client/client-config";
import { Router } from "#core/client/router";

describe("the members that a client reports", () => {
  const peers = (...names) => names.map((node) => ({ node, address: `${node}:1` }));

  it("are those of a node that was elected after its hello", () => {
    const router = new Router(clientConfig({ group: "g", peers: peers("n0", "n1") }), () => 0);
    const hello = (node, leader, nodes) => {
      router.linkOf(node).state = "ready";
      router.onHandshake({ node, leader, leaderAddress: "", nodes });
    };
    hello("n0", "n0", peers("n0", "n1"));
    hello("n1", "", peers("n0", "n1", "n2"));
    expect(router.peers).to.deep.equal(peers("n0", "n1"));
    router.learn({ leader: "n1", leaderAddress: "" });
    expect(router.peers).to.deep.equal(peers("n0", "n1", "n2"));
  });
});
