import { expect } from "chai";
import type { NodeId } from "#core/base/brand";
import { Machine, node } from "../../support/raft-machine.ts";
import { effectRunner } from "./effect-runner.ts";

/** What node 0 sends when node 1 asked for its vote by directory `a`, and the connection to node 1 gets to directory `reached`. */
function answersBy(reached: string): number {
  const m = new Machine({ term: 2, log: [1, 2] });
  let sent = 0;
  let latest = "a";
  const runner = effectRunner(m, {
    store: { durableIndex: 1, saveMeta: () => undefined },
    send: () => {
      sent += 1;
      return true;
    },
    directoryIdOf: () => latest,
    isConnectedTo: (_: NodeId, directory: string) => directory === reached,
    events: { roleChanged: () => undefined },
  });
  const question = { type: "request-vote", term: 3, lastIndex: 1, lastTerm: 2, transfer: true } as const;
  runner.step({ type: "receive", now: m.now, from: node(1), message: question });
  expect(sent, "before the vote is saved").to.equal(0);
  // Another process by that name says hello meanwhile.
  latest = "b";
  runner.saved();
  return sent;
}

describe("a vote", () => {
  it("gets to the directory that asked for it, and to no other one that answers by the same name", () => {
    expect(answersBy("a")).to.equal(1);
    expect(answersBy("b")).to.equal(0);
  });
});
