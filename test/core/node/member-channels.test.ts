import { expect } from "chai";
import { MemberChannels } from "#core/node/peers/member-channels";
import { encodeHello } from "#core/node/peers/peer-frame";

const cluster = "a".repeat(32);
const hello = {
  from: "n0",
  versionLow: 1,
  versionHigh: 1,
  cluster,
  directoryId: "b".repeat(16),
  stage: "active",
  entryBodyBytesMax: 1,
  voters: [],
  peers: [],
};

describe("a member channel", () => {
  function node() {
    const group = { group: "g", cluster, nodes: [{ node: "n0" }, { node: "n1" }], hello: () => hello };
    const channels = new MemberChannels(undefined, new Map([["g", group]]));
    const received: number[] = [];
    channels.of("g").listen(() => ({ frame: (bytes) => received.push(...bytes), closed() {} }));
    const dial = (claim?: object) => {
      const state = {
        isOpen: true,
        send: (byte: number) => state.isOpen && events.frame(Uint8Array.of(1, 0, byte)),
      };
      const events = channels.accept({
        send: () => true,
        close: () => Object.assign(state, { isOpen: false }),
      });
      if (claim !== undefined) events.frame(encodeHello("hello", "g", { ...hello, ...claim }));
      return state;
    };
    return { group, received, dial };
  }

  it("delivers only the frames of a current member of the same cluster", () => {
    const { group, received, dial } = node();
    for (const claim of [undefined, { from: "n7" }, { from: "n1", cluster: "c".repeat(32) }])
      dial(claim).send(1);
    const member = dial({ from: "n1" });
    member.send(2);
    group.nodes.pop();
    member.send(3);
    expect([received, member.isOpen]).to.deep.equal([[2], false]);
  });

  it("replaces a member's previous connection, and is not displaced by silent ones", () => {
    const { dial } = node();
    const [previous, current] = [dial({ from: "n1" }), dial({ from: "n1" })];
    const silent = Array.from({ length: 100 }, () => dial());
    expect([previous.isOpen, current.isOpen]).to.deep.equal([false, true]);
    expect(silent.filter(({ isOpen }) => isOpen)).to.have.length(64);
  });
});
