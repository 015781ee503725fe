import { expect } from "chai";
import { AckTime } from "#core/raft/delays";

describe("a follower's time to acknowledge", () => {
  it("is not measured from a retransmission", () => {
    const time = new AckTime();
    time.sent(1, 0);
    time.sent(2, 100);
    time.acknowledged(1, 2_000);
    time.sent(2, 3_900);
    time.acknowledged(2, 4_000);
    expect([time.latest, time.estimate]).to.deep.equal([2_000, 2_000]);
  });

  it("is measured again for entries that the follower had rejected", () => {
    const time = new AckTime();
    time.sent(5, 0);
    time.rejected();
    time.sent(3, 1_000);
    time.acknowledged(3, 1_300);
    expect(time.latest).to.equal(300);
  });
});
