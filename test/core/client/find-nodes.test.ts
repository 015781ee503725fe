import { expect } from "chai";
import { type NodeId, nodeId } from "#core/base/brand";
import { second } from "#core/base/units";
import { type ClientPeer, clientConfig } from "#core/client/client-config";
import { Router } from "#core/client/router";
import { codeOf, Harness } from "./harness.ts";
import { addressOf, hintTo, refuse, type Script, soleLeader } from "./scripted-node.ts";

const nodes = ["n0", "n1", "n2"].map((id) => ({ node: nodeId(id), address: addressOf(id) }));
const timeout = 5 * second;

/** Three nodes led by n1, and a client that is configured with only some addresses. */
function world(peers: readonly ClientPeer[], provenAt?: (address: string) => NodeId | undefined): Harness {
  const follower: Script = refuse("not-leader", hintTo("n1"));
  const parts = { peers, keepaliveInterval: 3_600 * second };
  const harness = new Harness([follower, soleLeader(), follower], parts, 1, provenAt);
  for (const node of harness.nodes) Object.assign(node, { nodes, hint: hintTo("n1") });
  return harness;
}

describe("a client that is given only an address", () => {
  const any = (id: string): ClientPeer => ({ node: "", address: addressOf(id) });

  it("discovers the leader and the ids of the other nodes", () => {
    const harness = world([any("n2")]);
    const append = harness.append("x");
    harness.run(second);
    expect([codeOf(append), harness.node(1).appends.length]).to.deep.equal(["ok", 1]);
    expect(harness.client.peers.map(({ node }) => node)).to.have.members(["n0", "n1", "n2"]);
  });

  it("waits for discovery when its first call names a node, and then fails if the node does not exist", () => {
    const harness = world([any("n2")]);
    const ask = (id: string) =>
      harness.call<void>((done) => harness.client.setReadOnly(nodeId(id), true, { timeout }, done));
    ask("n0");
    const none = ask("n9");
    harness.run(second);
    expect(harness.node(0).requests.map(({ type }) => type)).to.include("set-read-only");
    expect(codeOf(none)).to.equal("unknown-node");
  });

  it("accepts whichever node answers, a different one after each disconnect, as behind a shared host name", () => {
    const harness = world([any("n0")]);
    expect(harness.append("x").told).to.equal(0);
    harness.run(second);
    // The name now resolves to another node.
    harness.network.peers.set(addressOf("n0"), harness.node(2));
    for (const link of harness.network.links) link.reset();
    const later = harness.append("y");
    harness.run(2 * second);
    expect(codeOf(later)).to.equal("ok");
    expect(harness.client.peers.map(({ node }) => node)).to.have.members(["n0", "n1", "n2"]);
  });

  it("tries the alternative reading of an address whose host does not resolve", () => {
    const harness = world([{ node: nodeId("my"), address: "host:1", otherwise: any("n2") }]);
    harness.network.noHosts.add("host:1");
    const append = harness.append("x");
    harness.run(second);
    expect(codeOf(append)).to.equal("ok");
  });

  it("trusts a certificate over the handshake", () => {
    const honest = world([any("n1")], () => nodeId("n1"));
    const other = world([any("n1")], () => nodeId("n2"));
    const outcomes = [honest, other].map((harness) => {
      const append = harness.append("x");
      harness.run(second);
      return codeOf(append);
    });
    expect(outcomes).to.deep.equal(["ok", "unknown-node"]);
  });
});

describe("a client of a group whose members change", () => {
  const reported = (harness: Harness): unknown =>
    harness.client.peers.map(({ node, address }) => [node, address]);

  it("uses the members that the leader reported, whatever its configuration lists", () => {
    const harness = world(nodes.slice(1));
    harness.append("x");
    harness.run(second);
    expect(reported(harness)).to.deep.equal(nodes.map(({ node, address }) => [node, address]));
  });

  it("finds a leader that has moved from a hint alone", () => {
    const harness = world(nodes.map((peer) => (peer.node === "n1" ? { ...peer, address: "old:1" } : peer)));
    for (const node of harness.nodes) Object.assign(node, { nodes: [] });
    const append = harness.append("x");
    harness.run(3 * second);
    expect(codeOf(append)).to.equal("ok");
  });

  it("keeps discovering nodes after any number of replacements, with a bounded number of links", () => {
    const router = new Router(clientConfig({ group: "default", peers: nodes }), () => 0);
    for (let n = 3; n < 100; n++) {
      const node = nodeId(`n${n}`);
      router.onHandshake({ node, leader: "", leaderAddress: "", nodes: [{ node, address: `host:${n}` }] });
      expect(router.linkOf(node), node).to.not.equal(undefined);
    }
    expect(router.links.length).to.be.lessThan(20);
  });

  it("finds a node that has moved once its old address is unreachable", () => {
    const moved = nodes.map((peer) => (peer.node === "n1" ? { ...peer, address: "old:1" } : peer));
    const harness = world(moved);
    const append = harness.append("x");
    harness.run(3 * second);
    expect(codeOf(append)).to.equal("ok");
    expect(reported(harness)).to.deep.equal(nodes.map(({ node, address }) => [node, address]));
  });
});
