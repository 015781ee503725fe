import { expect } from "chai";
import type { Entry } from "#core/base/entry";
import { Machine, node } from "../../support/raft-machine.ts";

describe("a follower that is far behind", () => {
  it("receives the result of one disk read by the leader in several messages", () => {
    const config = { messageEntriesMax: 2, messageBytesMax: 1_000, loadBytesMax: 4_000 };
    const m = new Machine({ term: 1, log: [1, 1, 1, 1, 1, 1], config });
    m.becomeLeader();
    const [type, accepted] = ["append-entries-result", false] as const;
    m.receive(1, { type, term: 2, accepted, rejectedIndex: 5, hintIndex: 0, hintTerm: 1 });
    const before = { index: 0, term: 1, chainCrc: m.log[0]?.chainCrc ?? 0, pos: m.log[1]?.pos ?? 0 };
    const load = (entries: readonly Entry[]): void =>
      m.step({ type: "loaded", now: m.now, peer: node(1), before, entries });
    load(m.log.slice(1, 2));
    m.effects("load");
    m.accept(1, 0);
    expect(m.effects("load")).to.deep.equal([{ type: "load", peer: node(1), first: 1, bytes: 4_000 }]);
    load(m.log.slice(1, 6));
    const sent = m.sent("append-entries").filter(({ entries }) => entries.length > 0);
    expect(sent.map(({ entries }) => entries.map(({ index }) => index))).to.deep.equal([
      [1, 2],
      [3, 4],
      [5],
      [6],
    ]);
  });
});
