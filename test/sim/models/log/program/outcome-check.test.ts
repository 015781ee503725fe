import { expect } from "chai";
import { outcomeBytesMax } from "#core/commitlog/limits";
import { OutcomeCheck } from "#sim/models/log/program/outcome-check";

describe("the check of the outcome cache", () => {
  it("accepts empty, large and oversized outcomes, through evictions and restores", () => {
    const check = new OutcomeCheck();
    const sizes = [0, 1, 20, 0, outcomeBytesMax + 1, 3, 7];
    for (let n = 0; n < 250; n++) {
      const size = n % 50 === 0 ? outcomeBytesMax : (sizes[n % sizes.length] as number);
      expect(check.keep(2 * n, new Uint8Array(size).fill(n))).to.equal(undefined);
    }
  });

  it("reports a command whose cached outcome is not the expected one", () => {
    const check = new OutcomeCheck();
    const expected = Uint8Array.of(1);
    check.keep(4, expected);
    expected[0] = 2;
    expect(check.keep(5, Uint8Array.of(3))).to.deep.equal({ index: 4, expected, found: Uint8Array.of(1) });
  });
});
