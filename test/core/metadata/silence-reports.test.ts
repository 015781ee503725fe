import { expect } from "chai";
import { millisecond } from "#core/base/units";
import { defaultMetadataLimits } from "#core/metadata/limits";
import { SessionTracker } from "#core/metadata/session-tracker";

const session = 1n;
const timeoutMs = 3_000;
const tickMs = 100;
const reportDelayMs = timeoutMs / 3 + tickMs;

/** A server that becomes the leader at time 0. All times are in milliseconds. */
function newLeader() {
  let nowMs = 0;
  let hasExpired = false;
  const propose = () => {
    hasExpired = true;
  };
  const tracker = new SessionTracker({
    state: { index: 1, sessions: new Map([[session, { id: session, timeoutMs }]]) },
    log: { hasLeader: true, leads: true, term: 1, propose },
    clock: { monotonic: () => nowMs * millisecond },
    limits: { ...defaultMetadataLimits, tick: tickMs * millisecond, sweepInterval: Number.POSITIVE_INFINITY },
    connections: new Map(),
    tag: () => ({ origin: 1, number: 1 }),
  });
  tracker.step();
  /** Stops early if the session expires. @returns the time. */
  function runUntil(endMs) {
    while (nowMs < endMs && !hasExpired) {
      nowMs += tickMs / 4;
      tracker.step();
    }
    return nowMs;
  }
  return { tracker, runUntil, expiryTime: () => runUntil(60_000) };
}

describe("a leader that receives a report of silence", () => {
  it("expires the session one timeout after the reported activity", () => {
    const { tracker, runUntil, expiryTime } = newLeader();
    runUntil(2_000);
    tracker.heard(session);
    runUntil(3_500);
    tracker.silent({ session, ageMs: 1_500 });
    expect(expiryTime()).to.be.within(2_000 + timeoutMs, 2_000 + timeoutMs + tickMs);
  });

  it("ignores it if it has answered the client itself since", () => {
    const { tracker, runUntil, expiryTime } = newLeader();
    runUntil(3_000);
    tracker.connectionClosed({ attachment: { session }, heardAt: 3_000 * millisecond, resumedAt: 0 });
    runUntil(3_500);
    tracker.silent({ session, ageMs: 1_500 });
    expect(expiryTime()).to.be.at.least(3_000 + timeoutMs);
  });

  it("ignores it if its predecessor may have answered the client since", () => {
    const { tracker, runUntil, expiryTime } = newLeader();
    runUntil(1_600);
    tracker.silent({ session, ageMs: 1_500 });
    expect(expiryTime()).to.be.at.least(reportDelayMs + timeoutMs);
  });
});
