import { expect } from "chai";
import { second } from "#core/base/units";
import { type Drainable, drain } from "#core/io/drain";
import { FakeClock } from "../metadata/support/fake-clock.ts";

describe("draining a server", () => {
  /** @returns the seconds at which it stops accepting requests, and at which it may be closed. */
  function timeline(steps: (clock: FakeClock) => Drainable, lingerSeconds: number): number[] {
    const clock = new FakeClock(0);
    const [from, times] = [clock.monotonic(), []];
    const note = () => void times.push((clock.monotonic() - from) / second);
    drain(clock, { ...steps(clock), stopAccepting: note }, lingerSeconds * second, note);
    clock.pass(60 * second);
    return times;
  }

  it("takes no time if there is nothing to wait for", () => {
    expect(timeline(() => ({ handOver: (done) => done() }), 35)).to.deep.equal([0, 0]);
  });

  it("serves while it is needed, and then finishes what is in flight", () => {
    const steps = (clock: FakeClock, from = clock.monotonic()) => ({
      isNeeded: () => clock.monotonic() < from + 2 * second,
      isBusy: () => clock.monotonic() < from + 2.5 * second,
    });
    expect(timeline(steps, 35)).to.deep.equal([2, 2.5]);
  });

  it("reports that it lingers, and whether clients outlast that", () => {
    const reports = (neededSeconds: number) => {
      const clock = new FakeClock(0);
      const [until, reported] = [clock.monotonic() + neededSeconds * second, []];
      const server = { isNeeded: () => clock.monotonic() < until };
      drain(
        clock,
        server,
        5 * second,
        () => undefined,
        (progress) => reported.push(progress),
      );
      clock.pass(60 * second);
      return reported;
    };
    expect([0, 2, 9].map(reports)).to.deep.equal([[], ["lingering"], ["lingering", "expired"]]);
  });

  it("limits every step, and counts the hand-over as lingering", () => {
    const stuck = () => ({ handOver() {}, isNeeded: () => true, isBusy: () => true });
    expect([timeline(stuck, 0), timeline(stuck, 8)]).to.deep.equal([
      [5, 6],
      [8, 9],
    ]);
  });
});
