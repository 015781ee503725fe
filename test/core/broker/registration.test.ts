import { expect } from "chai";
import { followerId } from "#core/broker/registration";

describe("the broker id of a follower", () => {
  const idsOf = (...names) =>
    names.map((self) =>
      followerId(
        self,
        names.map((node) => ({ node })),
      ),
    );

  it("follows the number in its name, as in Apache's DLedger mode", () => {
    expect(idsOf("n0", "n4", "n2")).to.deep.equal([1, 5, 3]);
  });

  it("is unique if names have the same number, or none", () => {
    expect(idsOf("rack-b-0", "rack-a-0", "rack-a-1")).to.deep.equal([3, 1, 2]);
    expect(idsOf("west", "east", "north")).to.deep.equal([3, 1, 2]);
  });
});
