import { expect } from "chai";
import * as fc from "fast-check";
import { kibibyte, millisecond, second } from "#core/base/units";
import { DelayWindow } from "#core/io/delay-window";

/**
 * A sender that always has more to send, on a path with a rate in bytes per second, a round trip, and syncs that take
 * all waiting requests at once. @returns the share of the rate and the longest latency from `from` on.
 */
function saturate(pathAt, { bytes = 4 * kibibyte, from, to, window = new DelayWindow() }) {
  const waiting = [];
  const responses = [];
  let [freeAt, done, latencyMax] = [0, 0, 0];
  for (let now = 0; now < to; now += millisecond) {
    const { rate, roundTrip = 0, sync } = pathAt(now);
    while (responses[0]?.at <= now) {
      const { ticket } = responses.shift();
      window.completed(ticket, now);
      if (now >= from) [done, latencyMax] = [done + bytes, Math.max(latencyMax, now - ticket.sentAt)];
    }
    while (window.hasRoom) waiting.push(window.sent(bytes, now));
    while (waiting.length > 0 && freeAt <= now + (sync === undefined ? millisecond : 0)) {
      const batch = waiting.splice(0, sync === undefined ? 1 : waiting.length);
      freeAt = Math.max(freeAt, now) + Math.max(sync ?? 0, (batch.length * bytes * second) / rate);
      for (const ticket of batch) responses.push({ ticket, at: freeAt + roundTrip });
    }
  }
  return { share: done / ((pathAt(to).rate * (to - from)) / second), latencyMax };
}

describe("a delay window", () => {
  it("fills a path of any rate and distance, and keeps its queue short", async () => {
    const paths = fc.record({
      rate: fc.integer({ min: 200_000, max: 5_000_000 }),
      roundTrip: fc.integer({ min: 0, max: 400 * millisecond }),
      sync: fc.option(fc.integer({ min: millisecond, max: 50 * millisecond }), { nil: undefined }),
    });
    await fc.assert(
      fc.property(paths, (path) => {
        const { share, latencyMax } = saturate(() => path, { from: 10 * second, to: 30 * second });
        expect(share).to.be.above(path.sync === undefined ? 0.85 : 0.55);
        expect(latencyMax).to.be.below(4 * path.roundTrip + 700 * millisecond);
      }),
      { numRuns: 20 },
    );
  });

  it("shortens its queue after the rate has fallen", () => {
    const pathAt = (now) => ({
      rate: now < 5 * second ? 10_000_000 : 1_000_000,
      roundTrip: 10 * millisecond,
    });
    const { share, latencyMax } = saturate(pathAt, { from: 10 * second, to: 15 * second });
    expect(share).to.be.above(0.9);
    expect(latencyMax).to.be.below(300 * millisecond);
  });

  it("widens again after syncs have become slower than its target", () => {
    const pathAt = (now) => ({
      rate: 2_000_000,
      sync: now < 3 * second ? 2 * millisecond : 600 * millisecond,
    });
    expect(saturate(pathAt, { from: 25 * second, to: 45 * second }).share).to.be.above(0.7);
  });

  it("starts wide on a distant path, but not on a near one that other senders have slowed down", () => {
    const windowAfter = (...latencies) => {
      const window = new DelayWindow();
      for (const [n, latency] of latencies.entries())
        window.completed(window.sent(kibibyte, n * second), n * second + latency * millisecond);
      return window.windowBytes;
    };
    expect(windowAfter(170, 170)).to.equal(256 * kibibyte);
    expect(windowAfter(60, 170)).to.equal(64 * kibibyte);
    expect(windowAfter(60, ...Array(70).fill(170)), "the peer has moved").to.equal(256 * kibibyte);
  });

  it("adds a shorter queue of its own to a near path that other senders have slowed down", () => {
    const backlog = 700 * millisecond;
    const pathAt = (now) => ({ rate: 200_000, roundTrip: now < second ? 10 * millisecond : backlog });
    const { share, latencyMax } = saturate(pathAt, { from: 20 * second, to: 50 * second });
    expect(share).to.be.above(0.85);
    expect(latencyMax).to.be.below(3 * backlog);
  });

  it("judges a delayed request by the longest recent latency", () => {
    const window = new DelayWindow();
    const [fast, slow] = [window.sent(kibibyte, 0), window.sent(kibibyte, 0)];
    window.completed(fast, 100 * millisecond);
    window.completed(slow, 400 * millisecond);
    const now = 2 * second;
    expect(window.canFinish(0, now + 900 * millisecond, now)).to.equal(true);
    expect(window.canFinish(0, now + 700 * millisecond, now)).to.equal(false);
    expect(window.canFinish(now, now + 700 * millisecond, now), "alone, it measures the latency").to.equal(
      true,
    );
    window.sent(32 * kibibyte, now);
    expect(window.canFinish(now, now + 700 * millisecond, now), "behind a backlog").to.equal(false);
  });

  it("accepts any burst, and refuses new requests only after one could not finish", () => {
    const window = new DelayWindow();
    const now = 5 * second;
    saturate(() => ({ rate: 1_000_000 }), { from: 0, to: now, window });
    expect(window.admits(100_000_000, 4 * second, now)).to.equal(true);
    expect(window.canFinish(now - 3 * second, now + second, now)).to.equal(true);
    expect(window.canFinish(now, now + 50 * millisecond, now), "it has not waited").to.equal(true);
    expect(window.isOverloaded(now)).to.equal(false);

    expect(window.canFinish(now - 3_900 * millisecond, now + 100 * millisecond, now)).to.equal(false);
    expect(window.admits(3_000_000, 4 * second, now)).to.equal(false);
    expect(window.admits(1_000_000, 4 * second, now)).to.equal(true);
    expect(window.admits(100_000_000, Number.POSITIVE_INFINITY, now)).to.equal(true);
    expect(window.refusals).to.equal(2);
    expect(window.isOverloaded(now + 3 * second)).to.equal(false);
  });
});
