import { expect } from "chai";
import { millisecond } from "#core/base/units";
import { defaultMetadataLimits } from "#core/metadata/limits";
import { decodeEntry } from "#core/metadata/log-entry";
import { SessionTracker } from "#core/metadata/session-tracker";
import { ScriptedEnsemble } from "./support/scripted-ensemble.ts";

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
    state: { index: 1, sessions: new Map([[session, { id: session, timeoutMs, origin: 2 }]]) },
    log: { hasLeader: true, leads: true, term: 1, propose },
    clock: { monotonic: () => nowMs * millisecond },
    limits: {
      ...defaultMetadataLimits,
      tick: tickMs * millisecond,
      commonTick: tickMs * millisecond,
      sweepInterval: Number.POSITIVE_INFINITY,
    },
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
    tracker.heard(session, { origin: 2, number: 1 });
    runUntil(3_500);
    tracker.silent({ session, ageMs: 1_500 }, { origin: 2, number: 2 });
    expect(expiryTime()).to.be.within(2_000 + timeoutMs, 2_000 + timeoutMs + tickMs);
  });

  it("does not postpone the expiry if the report is late", () => {
    const { tracker, runUntil, expiryTime } = newLeader();
    runUntil(2_000);
    tracker.heard(session, { origin: 2, number: 1 });
    runUntil(6_000);
    tracker.silent({ session, ageMs: 50 }, { origin: 2, number: 2 });
    expect(expiryTime()).to.be.within(2_000 + timeoutMs, 2_000 + reportDelayMs + timeoutMs + tickMs);
  });

  it("counts from its own response, if that was later", () => {
    const { tracker, runUntil, expiryTime } = newLeader();
    runUntil(3_000);
    tracker.connectionClosed({ attachment: { session }, heardAt: 3_000 * millisecond, resumedAt: 0 });
    runUntil(3_500);
    tracker.silent({ session, ageMs: 1_500 }, { origin: 2, number: 2 });
    expect(expiryTime()).to.be.at.least(3_000 + timeoutMs);
  });

  it("allows for later responses by its predecessor", () => {
    const { tracker, runUntil, expiryTime } = newLeader();
    runUntil(1_600);
    tracker.silent({ session, ageMs: 1_500 }, { origin: 2, number: 2 });
    expect(expiryTime()).to.be.at.least(reportDelayMs + timeoutMs);
  });
});

// A leader of 0.5 relies on every report, even if the client has abandoned the connection that it covers.
describe("a follower with a resumed connection", () => {
  function reportsAfter(useConnection) {
    const ensemble = new ScriptedEnsemble(2);
    const [leader, follower] = ensemble.members;
    const previous = ensemble.connect(leader);
    ensemble.runUntil(100);
    const client = ensemble.connect(follower, previous.session());
    ensemble.runUntil(200);
    useConnection(client);
    ensemble.runUntil(8_000);
    return ensemble.bodies.flatMap((body) => decodeEntry(body).silent ?? []);
  }

  it("reports no silence before it has heard from the client", () => {
    expect(reportsAfter(() => {})).to.have.length(0);
    expect(reportsAfter((client) => client.reset())).to.have.length(0);
  });

  it("reports the silence that follows a request", () => {
    expect(reportsAfter((client) => client.ping())).to.have.length(1);
  });
});
