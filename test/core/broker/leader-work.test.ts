import { expect } from "chai";
import { millisecond } from "#core/base/units";
import { pause } from "#core/io/pause";
import { InProcessBroker } from "./support/own-broker.ts";

describe("the timed work of a broker's leader", () => {
  it("lets retention proceed although some message is always due", () => {
    const broker = new InProcessBroker();
    broker.send("t", "late", { TIMER_DELAY_SEC: "3000" });
    let batches = 0;
    broker.broker.leaderWork.delayed.release = function* () {
      yield* pause(broker.clock, 5 * millisecond);
      batches += 1;
      return true;
    };
    expect(broker.expireAll()).to.equal(true);
    expect(batches).to.be.above(10);
    expect(broker.state.delayedCount).to.equal(1);
  });
});
