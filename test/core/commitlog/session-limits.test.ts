import { expect } from "chai";
import * as fc from "fast-check";
import { Admission } from "#core/commitlog/admission";
import { CommitLog } from "#core/commitlog/commit-log";
import { defaultCommitLogLimits, sessionsCeiling } from "#core/commitlog/limits";
import { openingBody, sessionsMaxOf } from "#core/commitlog/session-entry";
import { bytes, data, LogBuilder, noOp, opening, openingOf } from "./log-builder.ts";

const inFlightMax = 4;

/** A node configured with this session limit. */
function node(sessionsMax: number): CommitLog {
  return new CommitLog({ sessionsMax, inFlightMax });
}

function idsAfter(log: LogBuilder, sessionsMax: number): number[] {
  const machine = node(sessionsMax);
  machine.apply(log.entries);
  return [...machine.sessions.ids()];
}

/** The limit that an entry with this body sets on a node whose own limit is 7. */
function limitOf(body: Uint8Array): number {
  const [entry] = new LogBuilder().append(1, [openingOf(body)]);
  return entry === undefined ? Number.NaN : sessionsMaxOf(entry, 7);
}

/** Builds a log with successive leaders, each with its own limit and its own `Admission`. */
function ledLog(
  terms: readonly { readonly sessionsMax: number; readonly picks: readonly number[] }[],
): LogBuilder {
  const log = new LogBuilder();
  terms.forEach(({ sessionsMax, picks }, term) => {
    log.append(term, [noOp]);
    const machine = node(sessionsMax);
    machine.apply(log.entries);
    const gate = new Admission(machine.sessions, log.lastIndex, {
      ...defaultCommitLogLimits,
      sessionsMax,
      inFlightMax,
    });
    const sequences = new Map(
      [...machine.sessions.ids()].map((id) => [id, machine.sessions.lastSequence(id) ?? 0]),
    );
    for (const pick of picks) {
      const session = [...sequences.keys()][pick];
      const firstSequence = session === undefined ? 0 : (sequences.get(session) ?? 0) + 1;
      const admitted =
        session === undefined ? undefined : gate.admit({ session, firstSequence, bodies: [bytes("x")] });
      if (admitted?.kind === "refused") continue;
      gate.appended(log.append(term, admitted?.contents ?? [gate.sessionContent()]));
      sequences.set(session ?? log.lastIndex, firstSequence);
    }
  });
  return log;
}

describe("the session limit", () => {
  it("may be lowered on every node: an existing log replays unchanged", () => {
    const log = new LogBuilder();
    log.append(1, [noOp, openingOf(3), openingOf(3), openingOf(3), data("a", 1, 1)]);
    expect(idsAfter(log, 3)).to.deep.equal([2, 3, 1]);
    expect(idsAfter(log, 1)).to.deep.equal([2, 3, 1]);
    log.append(2, [noOp, openingOf(1)]);
    for (const own of [1, 3]) expect(idsAfter(log, own)).to.deep.equal([6]);
  });

  it("may be raised node by node: appends that a leader with a larger limit admits are valid on every node", () => {
    const log = new LogBuilder();
    log.append(1, [noOp, openingOf(3), openingOf(3), openingOf(3), data("a", 1, 1)]);
    for (const own of [1, 2, 3, 9]) expect(idsAfter(log, own)).to.deep.equal([2, 3, 1]);
  });

  it("evicts several sessions together when it is lowered, and reports each", () => {
    const reported: string[] = [];
    const machine = new CommitLog(
      { sessionsMax: 9, inFlightMax },
      { session: (id, change) => reported.push(`${id} ${change}`) },
    );
    const log = new LogBuilder();
    machine.apply(log.append(1, [noOp, openingOf(4), openingOf(4), openingOf(4), data("a", 1, 1)]));
    reported.length = 0;
    machine.apply(log.append(2, [noOp, openingOf(2)]));
    expect(reported).to.deep.equal(["6 opened", "2 evicted", "3 evicted"]);
  });

  it("is the leader's, whatever the limits of earlier leaders and of followers", async () => {
    const term = fc.record({
      sessionsMax: fc.integer({ min: 1, max: 6 }),
      picks: fc.array(fc.nat(9), { maxLength: 30 }),
    });
    await fc.assert(
      fc.property(fc.array(term, { maxLength: 5 }), (terms) => {
        const log = ledLog(terms);
        // Applying asserts that every append is the next sequence of a live session.
        const expected = idsAfter(log, 1);
        for (const own of [2, 4, 6, 100]) expect(idsAfter(log, own)).to.deep.equal(expected);
      }),
    );
  });

  it("is the node's own if an entry has none, as in entries of earlier builds", () => {
    const log = new LogBuilder();
    log.append(1, [noOp, opening, opening, opening]);
    expect(idsAfter(log, 2)).to.deep.equal([2, 3]);
    expect(idsAfter(log, 3)).to.deep.equal([1, 2, 3]);
    expect(limitOf(new Uint8Array(0))).to.equal(7);
  });

  it("is read from four big-endian bytes", () => {
    for (const most of [1, 2, 256, 10_000, sessionsCeiling])
      expect(limitOf(openingBody(most))).to.equal(most);
    expect(openingBody(0x0102_0304)).to.deep.equal(Uint8Array.of(1, 2, 3, 4));
  });

  it("is clamped if a body is out of range, and evicts nothing if the body is not a number", () => {
    expect(limitOf(Uint8Array.of(0, 0, 0, 0))).to.equal(1);
    expect(limitOf(openingBody(sessionsCeiling + 1))).to.equal(sessionsCeiling);
    expect(limitOf(Uint8Array.of(255, 255, 255, 255))).to.equal(sessionsCeiling);
    for (const length of [1, 2, 3, 5, 8, 4_096])
      expect(limitOf(new Uint8Array(length)), `${length} bytes`).to.equal(sessionsCeiling);
  });

  it("yields the same sessions on every node, whatever a body contains", async () => {
    const body = fc.oneof(fc.uint8Array({ minLength: 1, maxLength: 6 }), fc.nat(5).map(openingBody));
    await fc.assert(
      fc.property(fc.array(body, { maxLength: 20 }), (bodies) => {
        const log = new LogBuilder();
        log.append(1, [noOp, ...bodies.map((one) => openingOf(one))]);
        expect(idsAfter(log, 1)).to.deep.equal(idsAfter(log, 50));
      }),
    );
  });

  it("is not stored in a snapshot, which is the same on every node and is accepted by a node with a lower limit", () => {
    const log = new LogBuilder();
    const before = log.append(1, [noOp, ...new Array(5).fill(openingOf(5)), data("a", 2, 1)]);
    const [large, small] = [node(5), node(2)];
    large.apply(before);
    small.apply(before);
    const chunks = [...large.snapshot()];
    expect([...small.snapshot()]).to.deep.equal(chunks);
    const restored = node(2);
    restored.restore(chunks);
    expect([...restored.sessions.ids()]).to.deep.equal([1, 3, 4, 5, 2]);
    const after = log.append(2, [noOp, data("a", 1, 1), openingOf(3)]);
    for (const machine of [large, restored]) {
      machine.apply(after);
      expect([...machine.sessions.ids()]).to.deep.equal([2, 1, 9]);
    }
  });
});
