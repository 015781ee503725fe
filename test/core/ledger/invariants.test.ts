import { expect } from "chai";
import { AssertionError } from "#core/base/assert";
import { checkConfirmed, checkNewFragment } from "#core/ledger/invariants";

describe("the invariants of core/ledger", () => {
  it("reject a last add confirmed or a length beyond what is stored", () => {
    const stored = { entryId: 4, bytes: 50 };
    checkConfirmed(stored, stored);
    expect(() => checkConfirmed({ entryId: 5, bytes: 50 }, stored)).to.throw(AssertionError, "never passes");
    expect(() => checkConfirmed({ entryId: 4, bytes: 51 }, stored)).to.throw(
      AssertionError,
      "only stored entries",
    );
  });

  it("reject a fragment that would take over a confirmed entry", () => {
    checkNewFragment(5, 4);
    expect(() => checkNewFragment(4, 4)).to.throw(AssertionError, "starts after");
  });
});
