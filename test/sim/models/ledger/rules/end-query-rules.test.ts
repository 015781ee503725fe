import { expect } from "chai";
import { runTask, wait } from "#core/base/task";
import { digestOf } from "#core/ledger/protocol/digest";
import { encodeLac } from "#core/ledger/protocol/entry";
import { EndQueryRules } from "#sim/models/ledger/rules/end-query-rules";

/** Two bookies return the last adds confirmed 5 and 3, and the reader reports one. @returns the violations. */
function report(lac: number, syncs = true): string[] {
  const violations: string[] = [];
  const metadata = { sync: () => undefined };
  const rules = new EndQueryRules({ metadata, fail: (checker: string) => violations.push(checker) });
  const model = { ledgerId: 7n, options: { digestType: "CRC32", password: new Uint8Array(0) } };
  const reader = { isClosed: false, metadata: { ensembleSize: 2 } };
  const digest = digestOf("CRC32", model.options.password);
  let finish: (error: undefined, lac: number) => void;
  const query = wait<number>((done) => {
    finish = done;
  });
  runTask(rules.lastAddConfirmed(model, reader, query), (error) => expect(error).to.equal(undefined));
  if (syncs) metadata.sync();
  for (const [bookie, returned] of Object.entries({ a: 5, b: 3 })) {
    const sent = { bookie, request: { type: "read-lac", ledgerId: 7n } };
    rules.sending(sent);
    rules.receiving(sent, { type: "read-lac", status: "EOK", lacBody: encodeLac(digest, 7n, returned) });
  }
  finish(undefined, lac);
  return violations;
}

describe("the rules for a query for the end of a ledger", () => {
  it("accept the highest value among the responses", () => {
    expect(report(5)).to.deep.equal([]);
  });

  it("reject a result without a sync of the metadata", () => {
    expect(report(5, false)).to.deep.equal(["reader-finds-the-end"]);
  });

  it("reject the lower value of a later response", () => {
    expect(report(3)).to.deep.equal(["reader-finds-the-end"]);
  });
});
