import { expect } from "chai";
import * as fc from "fast-check";
import { SessionLease } from "#core/lock/session-lease";
import { FakeClock } from "../metadata/support/fake-clock.ts";

const timeout = 12_000;

/** A lease on a follower of Apache ZooKeeper, which loses its leader at `cutAt` and keeps answering reads. */
function run({ collectEvery, phase, startAt, cutAt, delays }) {
  const clock = new FakeClock(0);
  const origin = clock.monotonic();
  const now = (): number => clock.monotonic() - origin;
  const after = (span: number, act: () => void): void => void clock.at(clock.monotonic() + span, act);
  const every = (span: number, act: () => void): void => {
    act();
    after(span, () => every(span, act));
  };
  const seen = { heardAt: 0, freshAt: undefined, lapsedAt: [] };
  let [isTouched, requests] = [false, 0];
  after(phase % collectEvery, () =>
    every(collectEvery, () => {
      if (isTouched && now() < cutAt) seen.heardAt = now();
      isTouched = false;
    }),
  );
  every(timeout / 6, () => (isTouched ||= now() <= startAt));
  const metadata = {
    sessionTimeout: timeout,
    exists: (_, done) => after(1, done),
    sync: (_, done) =>
      after(delays[requests++ % delays.length], () => {
        isTouched = true;
        if (now() < cutAt) done();
      }),
  };
  const lease = new SessionLease(
    { clock, metadata },
    {
      isWanted: () => true,
      renewed: () => {
        if (lease.isFresh) seen.freshAt = now();
      },
      lapsed: () => seen.lapsedAt.push(now()),
    },
  );
  after(startAt, () => lease.keep());
  clock.pass(cutAt + 2 * timeout);
  return seen;
}

const situation = (delayMax: number) =>
  fc
    .record({
      collectEvery: fc.integer({ min: timeout / 40, max: timeout / 4 }),
      phase: fc.nat(timeout),
      startAt: fc.nat(timeout),
      heldFor: fc.oneof(fc.nat(timeout / 4), fc.nat(3 * timeout)),
      delays: fc.array(fc.integer({ min: 1, max: delayMax }), { minLength: 1 }),
    })
    .map((one) => ({ ...one, cutAt: one.startAt + one.delays[0] + 1 + one.heldFor }));

describe("the lease of a lock client's session", () => {
  it("lapses before a leader that collects heartbeats from its followers can expire the session", async () => {
    await fc.assert(
      fc.property(situation(timeout / 2), (one) => {
        const { heardAt, freshAt, lapsedAt } = run(one);
        fc.pre(freshAt !== undefined);
        expect(lapsedAt.at(-1)).to.be.within(freshAt, heardAt + timeout * 0.9);
      }),
    );
  });

  it("lasts for a quarter of the timeout after the last contact, if responses are prompt", async () => {
    await fc.assert(
      fc.property(situation(timeout / 50), (one) => {
        expect(run(one).lapsedAt[0]).to.be.within(one.cutAt + timeout / 4, one.cutAt + timeout * 0.65);
      }),
    );
  });
});
