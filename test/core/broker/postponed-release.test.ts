import { expect } from "chai";
import { second } from "#core/base/units";
import { DelayedDelivery } from "#core/broker/produce/delayed-delivery";
import { Schedule } from "#core/broker/state/format-1/schedule";

/** A task that ends without waiting. */
function* finished(result) {
  yield* [];
  return result;
}

describe("an unreadable delayed message in broker format 1", () => {
  it("is postponed, and is read again as soon as the clock is set back", () => {
    const schedule = new Schedule();
    schedule.add({ commitLogOffset: 48, due: 1_000 });
    let wall = 1_000_000 * second;
    const reads = [];
    const log = {
      messages: (offsets) => {
        reads.push(...offsets);
        return finished(offsets.map(() => undefined));
      },
      commit: () => finished(false),
    };
    const delivery = new DelayedDelivery({
      log,
      clock: { wall: () => wall },
      state: { formatOne: { schedule } },
    });
    delivery.release().next();
    delivery.release().next();
    expect(reads).to.deep.equal([48]);
    wall = 10 * second;
    delivery.release().next();
    expect(reads).to.deep.equal([48, 48]);
  });
});
