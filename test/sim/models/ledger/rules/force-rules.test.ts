import { expect } from "chai";
import { encodeAvailability } from "#core/ledger/protocol/availability";
import { ForceRules } from "#sim/models/ledger/rules/force-rules";

const open = { state: "OPEN" };
const inRecovery = { state: "IN_RECOVERY" };

/**
 * Entry 0 is acknowledged on connection 1, and a force confirms it.
 * @param listing the ledger's metadata when the bookie lists the entry, and when the force completes.
 * @returns the violations.
 */
function forceOn(forceConnection: number, listing?): string[] {
  const violations: string[] = [];
  let connection = 1;
  let metadata = open;
  const rules = new ForceRules({
    ledgers: { bookies: { connectionTo: () => connection } },
    workload: { registry: { of: () => metadata } },
    fail: (checker: string) => violations.push(checker),
  });
  const writer = { lastAddConfirmed: -1, metadata: { ackQuorumSize: 1 } };
  rules.watch(7n, writer);
  const add = { bookie: "a", request: { type: "add", ledgerId: 7n, entryId: 0 } };
  rules.receiving(add, { type: "add", status: "EOK" });
  connection = forceConnection;
  const force = { bookie: "a", request: { type: "force", ledgerId: 7n } };
  rules.receiving(force, { type: "force", status: "EOK" });
  if (listing !== undefined) {
    metadata = listing.listedIn;
    const list = { bookie: "a", request: { type: "list-entries", ledgerId: 7n } };
    rules.receiving(list, { type: "list-entries", status: "EOK", availability: encodeAvailability([0]) });
    metadata = listing.completedIn;
  }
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

  it("accept an entry that was listed before a recovery began", () => {
    expect(forceOn(2, { listedIn: open, completedIn: inRecovery })).to.deep.equal([]);
  });

  it("accept an entry that was listed during a recovery only if the ledger is closed with it", () => {
    const completingIn = (completedIn) => forceOn(2, { listedIn: inRecovery, completedIn });
    expect(completingIn({ state: "CLOSED", lastEntryId: 0 })).to.deep.equal([]);
    expect(completingIn({ state: "CLOSED", lastEntryId: -1 })).to.deep.equal(["stored-on-ack-quorum"]);
    expect(completingIn(inRecovery)).to.deep.equal(["stored-on-ack-quorum"]);
  });
});
