import { expect } from "chai";
import { nodeId } from "#core/base/brand";
import type { Done } from "#core/base/task";
import { second } from "#core/base/units";
import type { CancelHandle, Client } from "#core/client/client";
import { codeOf, Harness } from "./harness.ts";
import { refuse } from "./scripted-node.ts";

const timeout = 20 * second;
const n0 = nodeId("n0");
const calls: { [name: string]: (client: Client, done: Done<unknown>) => CancelHandle } = {
  trim: (client, done) => client.trim(5, { timeout }, done),
  changeMembers: (client, done) => client.changeMembers({ kind: "remove", node: n0 }, { timeout }, done),
  setReadOnly: (client, done) => client.setReadOnly(n0, true, { timeout }, done),
};

describe("administrative changes", () => {
  for (const [name, call] of Object.entries(calls)) {
    it(`${name} reports an unknown outcome only if a node may have accepted it`, () => {
      const [silent, cancelled] = [new Harness([() => undefined]), new Harness([() => undefined])];
      const all = [silent, cancelled, new Harness([refuse("no-quorum")]), new Harness(["absent"])];
      const outcomes = all.map((h) => h.call((done) => call(h.client, done)));
      cancelled.run(second);
      outcomes[1]?.handle.cancel();
      for (const h of all) h.run(timeout + second);
      expect(outcomes.map(codeOf)).to.deep.equal([
        "outcome-unknown",
        "outcome-unknown",
        "timeout",
        "timeout",
      ]);
    });
  }

  it("a slow trim is not sent again while its node answers pings", () => {
    const h = new Harness([() => undefined]);
    h.call((done) => h.client.trim(5, { timeout }, done));
    h.run(timeout - second);
    expect(h.node(0).requests).to.have.length(1);
  });
});
