import { expect } from "chai";
import { AuditRecord } from "#core/ledger/repair/audit-record";

describe("the audit's record", () => {
  it("does not carry an open ledger's progress past its close, which may change the ensemble", () => {
    const record = new AuditRecord(undefined, "/ledgers", 1n);
    const verified = (state: string) => record.verifiedUpTo(7n, { metadata: { state }, modifiedIn: 9n }, 2n);
    record.note(7n, 5n, 26);
    expect([verified("OPEN"), verified("CLOSED")]).to.deep.equal([26, -1]);
    record.note(7n, 10n, Number.POSITIVE_INFINITY);
    expect(verified("CLOSED")).to.equal(Number.POSITIVE_INFINITY);
  });

  it("does not apply to a bookie that has had a new disk since", () => {
    const record = new AuditRecord(undefined, "/ledgers", 1n);
    record.note(7n, 10n, Number.POSITIVE_INFINITY);
    const verified = (cookieZxid: bigint) =>
      record.verifiedUpTo(7n, { metadata: { state: "CLOSED" }, modifiedIn: 9n }, cookieZxid);
    expect([verified(10n), verified(11n)]).to.deep.equal([Number.POSITIVE_INFINITY, -1]);
  });
});
