import { expect } from "chai";
import { second } from "#core/base/units";
import { Harness, withEachFirstNode } from "./harness.ts";
import type { Script } from "./scripted-node.ts";

const entry = { index: 0, term: 1, body: new Uint8Array(1), refused: true };
const answering: Script = ({ type, requestId, from }) => {
  if (type === "query") return { type: "query-answered", requestId, answer: new Uint8Array(1) };
  if (type === "get") return { type: "entry", requestId, entry };
  return from === 0 ? { type: "entries", requestId, next: 1, commitIndex: 0, entries: [entry] } : undefined;
};

/** The results of a query, and of a get and a tail with outcomes. */
function resultsOf(h: Harness): unknown[] {
  const options = { timeout: 5 * second, outcomes: true };
  const results: unknown[] = [];
  const done = (error) => results.push(error?.code ?? "ok");
  h.client.query({ program: "", input: new Uint8Array(1) }, options, done);
  h.client.get(0, options, done);
  h.client.tail(0, { refused: "marked" }, { entries: () => done(undefined), failed: done });
  h.run(6 * second);
  return results;
}

describe("a client of nodes that serve no queries", () => {
  it("finds the one that is upgraded, and sends the others nothing", () => {
    for (const h of withEachFirstNode(() => [answering, answering, answering], { findsNodes: true })) {
      for (const n of [0, 2]) h.node(n).version = 5;
      expect(resultsOf(h)).to.deep.equal(["ok", "ok", "ok"]);
      expect([...h.node(0).requests, ...h.node(2).requests]).to.deep.equal([]);
    }
  });

  it("fails with wrong-version if none is", () => {
    const h = new Harness([answering, answering, answering], { findsNodes: true });
    for (const node of h.nodes) node.version = 5;
    expect(resultsOf(h)).to.deep.equal(["wrong-version", "wrong-version", "wrong-version"]);
  });
});
