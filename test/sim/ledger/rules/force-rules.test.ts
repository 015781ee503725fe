import { expect } from "chai";
import { ForceRules } from "#sim/ledger/rules/force-rules";

/** Entry 0 is acknowledged on connection 1, and a force confirms it. @returns the violations. */
function forceOn(forceConnection: number): string[] {
  const violations: string[] = [];
  let connection = 1;
  const rules = new ForceRules({
    ledgers: { bookies: { connectionTo: () => connection } },
    fail: (checker: string) => violations.push(checker),
  });
  const writer = { lastAddConfirmed: -1, metadata: { ackQuorumSize: 1 } };
  rules.watch(7n, writer);
  const add = { bookie: "a", request: { type: "add", ledgerId: 7n, entryId: 0 } };
  rules.receiving(add, { type: "add", status: "EOK" });
  connection = forceConnection;
  const force = { bookie: "a", request: { type: "force", ledgerId: 7n } };
  rules.receiving(force, { type: "force", status: "EOK" });
  writer.lastAddConfirmed = 0;
  rules.received(force);
  return violations;
}

describe("the rules for a force", () => {
  it("accept a force on the connection that acknowledged the entry", () => {
    expect(forceOn(1)).to.deep.equal([]);
  });

  it("reject a force on a later connection", () => {
    expect(forceOn(2)).to.deep.equal(["stored-on-ack-quorum"]);
  });
});
