import { expect } from "chai";
import { positionIn, queueOf } from "#core/lock/lock-znodes";

describe("the contenders of a lock", () => {
  it("are ordered by sequence number, whatever their prefix", () => {
    const children = [
      "_c_a-lock-0000000012",
      "nested",
      "_c_b-lock-0000000010",
      "_c_c-lock-0000000011",
      "lock-0000000009",
    ];
    const queue = queueOf(children);
    expect(queue.slice(0, positionIn(queue, "_c_c-lock-0000000011")).map(({ name }) => name)).to.deep.equal([
      "lock-0000000009",
      "_c_b-lock-0000000010",
    ]);
  });

  it("are refused once the sequence numbers overflow, instead of jumping the queue", () => {
    for (const sequence of ["2147483647", "-2147483648", "-000000001"])
      expect(() => positionIn(queueOf(["lock-2147483646"]), `_c_a-lock-${sequence}`)).to.throw(
        "no sequence numbers",
      );
  });
});
