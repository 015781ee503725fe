import { expect } from "chai";
import { kibibyte, millisecond, second } from "#core/base/units";
import { FairAdmission } from "#core/io/fair-admission";

/** A server that completes one request of 4 KiB every 4 ms. */
function slowServer() {
  let now = 0;
  const [turns, running, outcomes] = [[], [], []];
  const admission = new FairAdmission({ monotonic: () => now, soon: (fire) => turns.push(fire) });
  function submit(source, timeout) {
    const outcome = { source, at: now, latency: undefined, isRefused: false };
    outcomes.push(outcome);
    admission.submit(source, {
      bytes: 4 * kibibyte,
      timeout,
      start: (ticket) => running.push({ ticket, outcome }),
      refuse: () => Object.assign(outcome, { isRefused: true }),
    });
  }
  function step() {
    now += 4 * millisecond;
    for (const { ticket, outcome } of running.splice(0, 1)) {
      outcome.latency = now - outcome.at;
      admission.finish(ticket, true);
    }
    for (const fire of turns.splice(0)) fire();
  }
  return { admission, outcomes, submit, step };
}

describe("fair admission", () => {
  it("serves a light source, and finishes or refuses every request of a heavy one in time", () => {
    const { admission, outcomes, submit, step } = slowServer();
    for (let n = 0; n < 3_000; n++) {
      for (let copy = 0; copy < 3; copy++) submit("heavy", 3 * second);
      if (n % 50 === 0) submit("light", 3 * second);
      step();
    }
    expect(admission.load.isOverloaded).to.equal(true);
    for (let n = 0; n < 1_000; n++) step();
    const served = outcomes.filter(({ latency }) => latency <= 3 * second);
    const refused = outcomes.filter(({ isRefused }) => isRefused);
    expect(served.length).to.be.at.least(3_000);
    expect(served.length + refused.length).to.equal(outcomes.length);
    for (const { source, latency } of outcomes)
      if (source === "light") expect(latency).to.be.below(second / 2);
    expect(admission.load).to.deep.equal({
      expectedWait: 0,
      waitingBytes: 0,
      refusals: refused.length,
      isOverloaded: false,
    });
  });

  it("refuses nothing of a burst that can finish", () => {
    const { outcomes, submit, step } = slowServer();
    for (let n = 0; n < 675; n++) submit("heavy", 3 * second);
    for (let n = 0; n < 700; n++) step();
    expect(outcomes.filter(({ latency }) => latency === undefined)).to.deep.equal([]);
  });
});
