import { expect } from "chai";
import * as fc from "fast-check";
import { decodeEntry, encodeEntry } from "#core/metadata/log-entry";
import { ScriptedEnsemble, timeoutMs } from "./support/scripted-ensemble.ts";

/** Runs until the session expires, which must be at least one timeout after the last answered ping. */
function expectExpiryAfter(ensemble, pingAtMs) {
  while (ensemble.committed.sessions.size > 0 && ensemble.nowMs < 100_000)
    ensemble.runUntil(ensemble.nowMs + 10);
  expect(ensemble.nowMs).to.be.within(pingAtMs + timeoutMs, pingAtMs + 2 * timeoutMs);
}

function ping(client) {
  client.ping();
  expect(client.reply().err).to.equal(0);
}

describe("a session lasts for its timeout after the last response", () => {
  it("if a report about its previous connection is committed after the resume", () => {
    const ensemble = new ScriptedEnsemble(2);
    const [, follower] = ensemble.members;
    const previous = ensemble.connect(follower);
    ensemble.runUntil(970);
    const session = previous.session();
    ping(previous);
    previous.reset();
    follower.isHolding = true;
    const client = ensemble.connect(follower, session);
    ensemble.runUntil(1_010);
    ensemble.release(follower);
    client.session();
    ensemble.runUntil(1_070);
    ensemble.release(follower);
    ensemble.runUntil(4_300);
    ping(client);
    expectExpiryAfter(ensemble, 4_300);
  });

  it("if an abandoned resume and a report are committed while the client's server is cut off", () => {
    const ensemble = new ScriptedEnsemble(3);
    const [, slow, current] = ensemble.members;
    const previous = ensemble.connect(slow);
    ensemble.runUntil(900);
    const session = previous.session();
    ping(previous);
    previous.reset();
    slow.isHolding = true;
    const abandoned = ensemble.connect(slow, session);
    ensemble.runUntil(1_200);
    abandoned.reset();
    const client = ensemble.connect(current, session);
    ensemble.runUntil(1_300);
    client.session();
    ensemble.cutOff(current);
    ensemble.release(slow);
    ensemble.runUntil(1_500);
    ensemble.release(slow);
    ensemble.runUntil(4_500);
    ping(client);
    expectExpiryAfter(ensemble, 4_500);
  });

  for (const [leaderTickMs, followerTickMs] of [
    [2_000, 5_000],
    [200, 2_000],
    [200, 5_000],
  ])
    it(`if its server is cut off, and has a tick of ${followerTickMs} ms under a leader with ${leaderTickMs} ms`, () => {
      const ensemble = new ScriptedEnsemble(2, [leaderTickMs, followerTickMs]);
      const [, follower] = ensemble.members;
      const client = ensemble.connect(follower);
      ensemble.runUntil(100);
      client.session();
      ensemble.cutOff(follower);
      let answeredAtMs = 0;
      for (let isAnswered = true; isAnswered; ensemble.runUntil(ensemble.nowMs + 100)) {
        client.ping();
        isAnswered = client.waiting > 0;
        if (isAnswered && client.reply().err === 0) answeredAtMs = ensemble.nowMs;
      }
      expect(answeredAtMs).to.be.above(timeoutMs / 3);
      expectExpiryAfter(ensemble, answeredAtMs);
    });

  it("if an abandoned resume reaches the leader together with a request", () => {
    const ensemble = new ScriptedEnsemble(2);
    const [leader, follower] = ensemble.members;
    const client = ensemble.connect(follower);
    ensemble.runUntil(900);
    const session = client.session();
    ensemble.cutOff(follower);
    ensemble.connect(leader, session).ping();
    ensemble.runUntil(4_500);
    ping(client);
    expectExpiryAfter(ensemble, 4_500);
  });

  it("if a new leader finds its opening and an old report among the entries that it has yet to apply", () => {
    const ensemble = new ScriptedEnsemble(3);
    const [, predecessor, successor] = ensemble.members;
    successor.isApplying = false;
    const client = ensemble.connect(predecessor);
    ensemble.runUntil(100);
    client.session();
    ensemble.runUntil(5_600);
    ensemble.elect(predecessor);
    for (let timeMs = 6_000; timeMs <= 15_000; timeMs += 3_000) {
      ensemble.runUntil(timeMs);
      ping(client);
    }
    ensemble.cutOff(predecessor);
    ensemble.runUntil(15_900);
    ensemble.elect(successor);
    ensemble.runUntil(16_010);
    successor.isApplying = true;
    ensemble.apply();
    expectExpiryAfter(ensemble, 15_000);
  });

  for (const elects of [false, true])
    it(`if later heartbeats overtake a report${elects ? ", across an election" : ""}`, () => {
      const ensemble = new ScriptedEnsemble(3);
      const [, follower, successor] = ensemble.members;
      const client = ensemble.connect(follower);
      ensemble.runUntil(100);
      client.session();
      follower.isHolding = true;
      ensemble.runUntil(5_600);
      const [report] = follower.held.splice(0);
      follower.isHolding = false;
      if (elects) ensemble.elect(successor);
      for (let timeMs = 6_100; timeMs <= 21_100; timeMs += 3_000) {
        ensemble.runUntil(timeMs);
        client.ping();
        ensemble.runUntil(timeMs + 600);
        expect(client.reply().err).to.equal(0);
      }
      ensemble.commit(report);
      ensemble.cutOff(follower);
      ensemble.runUntil(25_900);
      ping(client);
      expectExpiryAfter(ensemble, 25_900);
    });

  it("if a write waits for admission for half of the timeout, and reports are delayed", () => {
    const longTimeoutMs = 30_000;
    const ensemble = new ScriptedEnsemble(3);
    const [, follower] = ensemble.members;
    const client = ensemble.connect(follower, undefined, longTimeoutMs);
    const heavyClient = ensemble.connect(follower, undefined, 40_000);
    ensemble.runUntil(1_000);
    const { sessionId } = client.session();
    follower.isHolding = true;
    heavyClient.create("/large", "x".repeat(300_000));
    client.create("/small");
    ensemble.runUntil(1_010);
    const [largeWrite] = follower.held.splice(0);
    follower.isHolding = false;
    ensemble.runUntil(15_000);
    follower.isHolding = true;
    ensemble.runUntil(16_600);
    const reports = follower.held.splice(0);
    follower.isHolding = false;
    ensemble.runUntil(26_600);
    ensemble.commit(largeWrite);
    ensemble.runUntil(26_700);
    expect(client.reply().err).to.equal(0);
    for (const report of reports) ensemble.commit(report);
    ensemble.cutOff(follower);
    ensemble.runUntil(38_000);
    ping(client);
    ensemble.runUntil(38_000 + longTimeoutMs);
    expect(ensemble.committed.sessions.has(sessionId)).to.equal(true);
  });

  for (const elects of [false, true])
    it(`if an abandoned resume asks for a shorter timeout${elects ? ", across an election" : ""}`, () => {
      const ensemble = new ScriptedEnsemble(3);
      const [, follower, other] = ensemble.members;
      const client = ensemble.connect(follower);
      ensemble.runUntil(900);
      const session = client.session();
      ensemble.cutOff(follower);
      ensemble.connect(other, session, 4_000).reset();
      ensemble.runUntil(1_000);
      if (elects) ensemble.elect(other);
      ensemble.runUntil(4_500);
      ping(client);
      expectExpiryAfter(ensemble, 4_500);
    });

  for (const isStale of [false, true])
    it(`if a resume on a ${isStale ? "stale" : "current"} server asks for a shorter timeout, and a restarted server leads`, () => {
      const ensemble = new ScriptedEnsemble(3);
      const [, follower, other] = ensemble.members;
      other.isApplying = !isStale;
      const client = ensemble.connect(follower);
      ensemble.runUntil(900);
      const session = client.session();
      ensemble.cutOff(follower);
      const abandoned = ensemble.connect(other, session, 4_000);
      ensemble.runUntil(950);
      ensemble.reconnect(other);
      abandoned.reset();
      ensemble.runUntil(1_000);
      expect(ensemble.committed.sessions.get(session.sessionId).attachment).to.be.above(0);
      ensemble.restart(other);
      ensemble.elect(other);
      ensemble.runUntil(4_500);
      ping(client);
      expectExpiryAfter(ensemble, 4_500);
    });

  it("if an abandoned resume is committed after one that asks for a longer timeout", () => {
    const ensemble = new ScriptedEnsemble(3);
    const [leader, follower, slow] = ensemble.members;
    const previous = ensemble.connect(follower);
    ensemble.runUntil(900);
    const session = previous.session();
    slow.isHolding = true;
    ensemble.connect(slow, session).reset();
    const client = ensemble.connect(follower, session, 40_000);
    ensemble.runUntil(1_000);
    const { timeOut } = client.session();
    ensemble.release(slow);
    ensemble.restart(leader);
    ensemble.runUntil(900 + timeOut);
    expect(ensemble.committed.sessions.size).to.equal(1);
  });

  it("in any order of pings, resumes, delayed entries and elections", async () => {
    const kinds = ["ping", "resume", "reset", "hold", "release", "overtake", "cut off", "reconnect", "elect"];
    const step = fc.record({
      kind: fc.constantFrom(...kinds),
      target: fc.nat(2),
      requestedMs: fc.constantFrom(timeoutMs, timeoutMs, 4_000),
      pauseMs: fc.constantFrom(0, 10, 60, 500, 1_500, 3_000, 5_200),
    });
    await fc.assert(fc.property(fc.nat(2), fc.array(step, { maxLength: 20, size: "max" }), checkSchedule), {
      numRuns: 500,
      examples: [
        [
          1,
          [
            { kind: "cut off", target: 1, pauseMs: 0 },
            { kind: "resume", target: 0, pauseMs: 0 },
          ],
        ],
        // A new leader holds responses for a session that its predecessor has expired.
        [
          0,
          [
            { kind: "resume", target: 1, pauseMs: 0 },
            { kind: "ping", target: 0, pauseMs: 1_500 },
            { kind: "cut off", target: 1, pauseMs: 0 },
            { kind: "ping", target: 0, pauseMs: 5_200 },
            { kind: "release", target: 1, pauseMs: 1_500 },
            ...Array(3).fill({ kind: "ping", target: 0, pauseMs: 5_200 }),
            { kind: "elect", target: 1, pauseMs: 0 },
          ],
        ],
      ],
    });
  });
});

describe("a resumed session", () => {
  for (const requestedMs of [4_000, 40_000])
    for (const isStale of [false, true])
      it(`keeps its timeout if the client asks a ${isStale ? "stale" : "current"} server for ${requestedMs} ms`, () => {
        const ensemble = new ScriptedEnsemble(2);
        const [leader, follower] = ensemble.members;
        follower.isApplying = !isStale;
        const previous = ensemble.connect(leader);
        ensemble.runUntil(100);
        const session = previous.session();
        const client = ensemble.connect(follower, session, requestedMs);
        ensemble.runUntil(200);
        ensemble.reconnect(follower);
        ensemble.runUntil(300);
        expect(client.session()).to.include({ sessionId: session.sessionId, timeOut: timeoutMs });
        expect(ensemble.committed.sessions.get(session.sessionId).timeoutMs).to.equal(timeoutMs);
      });

  it("takes the timeout of an entry that a server of 0.5 has proposed, as that server does", () => {
    const ensemble = new ScriptedEnsemble(1);
    const client = ensemble.connect(ensemble.leader);
    ensemble.runUntil(100);
    const { sessionId } = client.session();
    const opening = decodeEntry(ensemble.bodies[0]);
    ensemble.commit(encodeEntry({ ...opening, origin: 1, resumes: true, timeoutMs: 4_000 }));
    expect(ensemble.committed.sessions.get(sessionId).timeoutMs).to.equal(4_000);
  });
});

function checkSchedule(firstServer, steps) {
  const ensemble = new ScriptedEnsemble(3);
  const first = ensemble.connect(ensemble.members[firstServer]);
  ensemble.runUntil(100);
  const session = first.session();
  // The nth frame on a connection answers its nth request.
  const connections = [{ client: first, member: ensemble.members[firstServer], sentAtMs: [] }];
  let expiredAtMs: number | undefined;
  ensemble.onCommit = () => {
    if (ensemble.committed.sessions.size === 0) expiredAtMs ??= ensemble.nowMs;
  };
  const sendPing = ({ client, sentAtMs }) => {
    if (client.isOver) return;
    sentAtMs.push(ensemble.nowMs);
    client.ping();
  };
  for (const { kind, target, pauseMs, requestedMs = timeoutMs } of steps) {
    const member = ensemble.members[target];
    const connection = connections.at(-1 - (target >> 1)) ?? connections[0];
    if (kind === "ping") sendPing(connection);
    // The response to the connect request may report that the session has expired, so it promises nothing here.
    if (kind === "resume") {
      const client = ensemble.connect(member, session, requestedMs);
      connections.push({ client, member, sentAtMs: [undefined] });
    }
    if (kind === "reset") connection.client.reset();
    if (kind === "hold") member.isHolding = true;
    if (kind === "release") ensemble.release(member);
    if (kind === "overtake") ensemble.overtake(member);
    if (kind === "cut off") ensemble.cutOff(member);
    if (kind === "reconnect") ensemble.reconnect(member);
    if (kind === "elect") ensemble.elect(member, { cutsOff: pauseMs > 1_000 });
    ensemble.runUntil(ensemble.nowMs + pauseMs);
  }
  // Use up every lease that the leader cannot know about.
  ensemble.reconnect(ensemble.leader);
  for (const member of ensemble.members) if (member !== ensemble.leader) ensemble.cutOff(member);
  for (let round = 0; round < 12; round++) {
    for (const connection of connections) if (connection.member !== ensemble.leader) sendPing(connection);
    ensemble.runUntil(ensemble.nowMs + 500);
  }
  ensemble.runUntil(ensemble.nowMs + 3 * timeoutMs);
  expect(expiredAtMs).to.be.a("number");
  for (const { client, sentAtMs } of connections)
    for (const timeMs of sentAtMs.slice(0, client.waiting))
      if (timeMs !== undefined) expect(expiredAtMs).to.be.at.least(timeMs + timeoutMs);
}
