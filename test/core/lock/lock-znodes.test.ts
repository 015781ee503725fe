import { expect } from "chai";
import { contendersBefore } from "#core/lock/lock-znodes";

describe("the contenders of a lock", () => {
  it("are ordered by sequence number, whatever their prefix", () => {
    const children = [
      "_c_a-lock-0000000012",
      "nested",
      "_c_b-lock-0000000010",
      "_c_c-lock-0000000011",
      "lock-0000000009",
    ];
    expect(contendersBefore("_c_c-lock-0000000011", children)).to.deep.equal([
      "lock-0000000009",
      "_c_b-lock-0000000010",
    ]);
  });

  it("are refused once the sequence numbers overflow, instead of jumping the queue", () => {
    for (const sequence of ["2147483647", "-2147483648", "-000000001"])
      expect(() => contendersBefore(`_c_a-lock-${sequence}`, ["lock-2147483646"])).to.throw(
        "no sequence numbers",
      );
  });
});
