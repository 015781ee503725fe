import { expect } from "chai";
import { Trace } from "./trace-builder.ts";
import { first, second } from "./valid-trace.ts";

describe("commits-only-acked", () => {
  /** All three nodes have synced an entry, but n1 and n2 have only acknowledged the one before it. */
  const held = (): Trace =>
    new Trace().telling
      .elect(0, 1, [0, 1])
      .replicate([0, 1, 2], 1, first)
      .replicate([0, 1, 2], 1, second)
      .match(1, 1, 0)
      .match(2, 1, 0);

  it("fails on a leader that counts a follower that has not acknowledged, whatever is on disk", () => {
    expect(held().commit(0, 1, 0, true).verdict).to.equal("none");
    expect(held().commit(0, 1, 1, true).verdict).to.equal("commits-only-acked");
  });

  it("passes one that counts an acknowledgement of its own term, even from a node that has left that term", () => {
    expect(held().match(1, 1, 1).commit(0, 1, 1, true).verdict).to.equal("none");
    expect(held().match(1, 1, 1).role(1, 2, "follower").commit(0, 1, 1, true).verdict).to.equal("none");
  });
});
