import { expect } from "chai";
import type { NodeId } from "#core/base/brand";
import { Machine, node } from "../../support/raft-machine.ts";
import { effectRunner } from "./effect-runner.ts";

/**
 * How many messages node 0 sends when node 1 requested its vote from directory `a`, and the connection to
 * node 1 reaches directory `reached`.
 */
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
  // Meanwhile, another process with that node id sends a hello.
  latest = "b";
  runner.saved();
  return sent;
}

describe("a vote", () => {
  it("reaches the directory that requested it, and no other one with the same node id", () => {
    expect(answersBy("a")).to.equal(1);
    expect(answersBy("b")).to.equal(0);
  });
});
