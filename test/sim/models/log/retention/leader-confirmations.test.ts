import { expect } from "chai";
import { LeaderConfirmations } from "#sim/models/log/retention/leader-confirmations";

const group = "retained";
const requestedAt = 10;

/** Whether these events, each with its time, confirm a leader for a request at `requestedAt`. */
function confirms(...events) {
  const confirmations = new LeaderConfirmations(group);
  for (const [at, event] of events) confirmations.onEvent({ group, node: "n0", ...event }, at);
  return confirmations.isConfirmedSince(requestedAt);
}

const read = (kind, node = "n0") => ({ kind, node, request: 1 });
const entry = (kind, term = 1, node = "n0") => ({ kind, node, entries: [{ index: 5, term }] });

describe("the confirmation of a leader after a request", () => {
  it("is a read that arrives after the request and is confirmed on that node", () => {
    expect(confirms([11, read("read-arrived")], [12, read("read")])).to.equal(true);
    expect(confirms([9, read("read-arrived")], [12, read("read")])).to.equal(false);
    expect(confirms([11, read("read-arrived")], [12, read("read", "n1")])).to.equal(false);
  });

  it("is an entry that is first appended after the request and is applied", () => {
    expect(confirms([11, entry("append")], [12, entry("apply")])).to.equal(true);
    expect(confirms([11, entry("append")])).to.equal(false);
    expect(confirms([9, entry("append")], [11, entry("append", 1, "n1")], [12, entry("apply")])).to.equal(
      false,
    );
    expect(confirms([9, entry("append")], [11, entry("append", 2)], [12, entry("apply", 2)])).to.equal(true);
  });
});
