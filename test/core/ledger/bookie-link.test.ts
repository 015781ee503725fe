import { expect } from "chai";
import { second } from "#core/base/units";
import { BookieLink } from "#core/ledger/client/bookie-link";
import { FakeClock } from "../metadata/support/fake-clock.ts";

describe("the link to a bookie", () => {
  it("times out any number of requests that it could not send", () => {
    const clock = new FakeClock(0);
    const link = new BookieLink({ clock }, { idleMax: second, resolve: () => {}, unanswered: () => {} });
    const count = 200_000;
    let unanswered = 0;
    for (let n = 0; n < count; n++) link.sendRequest({ type: "bookie-info" }, second, () => unanswered++);
    clock.pass(2 * second);
    expect(unanswered).to.equal(count);
  });
});
