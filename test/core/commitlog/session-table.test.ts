import { expect } from "chai";
import * as fc from "fast-check";
import { LogError } from "#core/base/errors";
import { type SessionRecord, SessionTable } from "#core/commitlog/session-table";
import { NaiveSessions } from "./naive-sessions.ts";

const limits = { sessionsMax: 4, inFlightMax: 5 };

/**
 * One step of a history: open a session with a given limit, or append the next sequence of the n-th known
 * session.
 */
type Action =
  { readonly open: true; readonly most?: number } | { readonly open: false; readonly pick: number };

const action: fc.Arbitrary<Action> = fc.oneof(
  {
    weight: 1,
    arbitrary: fc.record({ open: fc.constant<true>(true), most: fc.integer({ min: 1, max: 7 }) }),
  },
  { weight: 4, arbitrary: fc.record({ open: fc.constant<false>(false), pick: fc.nat(7) }) },
);

/** Runs a history on a table and on the naive model, from `index` on. @returns the next free index. */
function play(table: SessionTable, naive: NaiveSessions, actions: readonly Action[], index: number): number {
  for (const step of actions) {
    index += 1;
    if (step.open) {
      const most = step.most ?? limits.sessionsMax;
      expect(table.open(index, most)).to.deep.equal(naive.open(index, most));
      continue;
    }
    const session = naive.opened[step.pick % Math.max(1, naive.opened.length)];
    if (session === undefined) continue;
    const sequence = (naive.lastSequence(session) ?? 0) + 1;
    expect(table.record(session, sequence, index)).to.equal(naive.record(session, sequence, index));
  }
  return index;
}

function compare(table: SessionTable, naive: NaiveSessions): void {
  expect([...table.ids()]).to.deep.equal(naive.idsByLastUse());
  expect(table.size).to.equal(naive.idsByLastUse().length);
  for (const session of [...naive.opened, 999_999]) {
    const last = naive.lastSequence(session) ?? 0;
    for (let s = 0; s <= last + 2; s++) {
      expect(table.admit(session, s), `${session}/${s}`).to.deep.equal(naive.admit(session, s));
    }
  }
}

/** The remaining records of a snapshot, ordered by last use. */
function rest(snapshot: Iterator<SessionRecord, undefined>): SessionRecord[] {
  const records: SessionRecord[] = [];
  for (let next = snapshot.next(); next.done !== true; next = snapshot.next()) records.push(next.value);
  return records.sort((a, b) => a.lastIndex - b.lastIndex);
}

describe("session table", () => {
  it("behaves like a naive model that keeps everything, over any history", async () => {
    await fc.assert(
      fc.property(fc.array(action, { maxLength: 80 }), (actions) => {
        const table = new SessionTable(limits);
        const naive = new NaiveSessions(limits);
        play(table, naive, actions, 0);
        compare(table, naive);
      }),
    );
  });

  it("returns a clone that is independent of the original", async () => {
    await fc.assert(
      fc.property(
        fc.array(action, { maxLength: 40 }),
        fc.array(action, { maxLength: 40 }),
        fc.array(action, { maxLength: 40 }),
        (before, left, right) => {
          const table = new SessionTable(limits);
          const naive = new NaiveSessions(limits);
          const index = play(table, naive, before, 0);
          const clone = table.clone();
          const second = clone.clone();
          const naiveClone = naive.clone();
          const untouched = naive.clone();
          play(table, naive, left, index);
          play(clone, naiveClone, right, index);
          compare(table, naive);
          compare(clone, naiveClone);
          compare(second, untouched);
        },
      ),
    );
  });

  it("evicts the session whose last entry is the oldest when a new session exceeds the limit", () => {
    const table = new SessionTable({ inFlightMax: 4 });
    expect(table.open(1, 2)).to.deep.equal([]);
    expect(table.open(2, 2)).to.deep.equal([]);
    table.record(1, 1, 3);
    expect(table.open(4, 2)).to.deep.equal([2]);
    expect(table.admit(2, 1)).to.deep.equal({ kind: "refused", code: "session-expired" });
    expect(table.record(2, 1, 5)).to.equal(false);
    expect(table.open(6, 2)).to.deep.equal([1]);
    expect([...table.ids()]).to.deep.equal([4, 6]);
  });

  it("evicts down to a lower limit when the next session opens, and not before", () => {
    const table = new SessionTable({ inFlightMax: 4 });
    for (let id = 1; id <= 5; id++) table.open(id, 5);
    table.record(2, 1, 6);
    expect(table.open(7, 2)).to.deep.equal([1, 3, 4, 5]);
    expect(table.open(8, 1)).to.deep.equal([2, 7]);
    expect(table.open(9, 4)).to.deep.equal([]);
    expect([...table.ids()]).to.deep.equal([8, 9]);
  });

  it("does not count a retry as use: only entries of the log decide what is evicted", () => {
    const table = new SessionTable({ inFlightMax: 4 });
    table.open(1, 2);
    table.record(1, 1, 2);
    table.open(3, 2);
    expect(table.admit(1, 1)).to.deep.equal({ kind: "duplicate", index: 2 });
    expect(table.open(4, 2)).to.deep.equal([1]);
  });

  it("returns the original index for a retry of any of the last inFlightMax sequences, and rejects older ones", () => {
    const table = new SessionTable({ inFlightMax: 1_024 });
    table.open(1, 2);
    for (let s = 1; s <= 3_000; s++) table.record(1, s, 10 + s * 2);
    for (let s = 3_000 - 1_023; s <= 3_000; s++) {
      expect(table.admit(1, s)).to.deep.equal({ kind: "duplicate", index: 10 + s * 2 });
    }
    expect(table.admit(1, 3_000 - 1_024)).to.deep.equal({ kind: "refused", code: "sequence-too-old" });
    expect(table.admit(1, 3_001)).to.deep.equal({ kind: "fresh" });
    expect(table.admit(1, 3_002)).to.deep.equal({ kind: "refused", code: "sequence-gap" });
  });

  it("never assigns the id 0, which means no session, and never evicts the session that it is opening", () => {
    expect(() => new SessionTable(limits).open(0, 2)).to.throw("a session's id is at least 1");
    expect(() => new SessionTable(limits).open(1, 0)).to.throw("session limit is at least 1");
  });

  it("is restored unchanged from its snapshot, and behaves the same afterwards", async () => {
    await fc.assert(
      fc.property(
        fc.array(action, { maxLength: 60 }),
        fc.array(action, { maxLength: 30 }),
        (before, after) => {
          const table = new SessionTable(limits);
          const naive = new NaiveSessions(limits);
          const index = play(table, naive, before, 0);
          const copy = SessionTable.from(limits, rest(table.snapshot()));
          compare(copy, naive);
          play(copy, naive, after, index);
          compare(copy, naive);
        },
      ),
    );
  });

  it("snapshots every session as it was when the snapshot began, whatever changes meanwhile", async () => {
    const history = fc.array(action, { maxLength: 40 });
    await fc.assert(
      fc.property(history, fc.array(fc.tuple(fc.nat(3), history), { maxLength: 6 }), (before, meanwhile) => {
        const table = new SessionTable(limits);
        const naive = new NaiveSessions(limits);
        let index = play(table, naive, before, 0);
        const whole = rest(table.snapshot());
        const snapshot = table.snapshot();
        const given: SessionRecord[] = [];
        for (const [steps, actions] of meanwhile) {
          for (let n = 0; n < steps; n++)
            given.push(...[snapshot.next().value].filter((one) => one !== undefined));
          index = play(table, naive, actions, index);
        }
        given.push(...rest(snapshot));
        expect(given.sort((a, b) => a.lastIndex - b.lastIndex)).to.deep.equal(whole);
        compare(table, naive);
      }),
    );
  });

  it("is restored under any limit, and reports sequences that were not retained as too old", () => {
    const table = new SessionTable({ inFlightMax: 8 });
    table.open(1, 2);
    for (let s = 1; s <= 20; s++) table.record(1, s, 10 + s);
    const records = rest(table.snapshot());
    for (const inFlightMax of [1, 5, 8, 13, 64]) {
      const copy = SessionTable.from({ inFlightMax }, records);
      for (let s = 21; s <= 40; s++) copy.record(1, s, 10 + s);
      for (let s = 1; s <= 40; s++) {
        const known = s > 40 - inFlightMax && s > 12;
        const duplicate = { kind: "duplicate", index: 10 + s };
        const tooOld = { kind: "refused", code: "sequence-too-old" };
        expect(copy.admit(1, s), `${inFlightMax}/${s}`).to.deep.equal(known ? duplicate : tooOld);
      }
    }
  });

  it("rejects sessions that no log can produce", () => {
    const record = { id: 3, lastSequence: 2, lastIndex: 7, indexes: [5, 7] };
    const refused = (...records: SessionRecord[]): void => {
      expect(() => SessionTable.from(limits, records))
        .to.throw(LogError)
        .with.property("code", "damaged");
    };
    SessionTable.from(limits, [record]);
    refused({ ...record, id: 0 });
    refused({ ...record, lastIndex: 8 });
    refused({ ...record, indexes: [7, 5] });
    refused({ ...record, indexes: [3, 7] });
    refused({ ...record, indexes: [] });
    refused({ ...record, indexes: [4, 5, 7] });
    refused(record, { ...record, id: 4 });
    refused(record, { ...record, lastIndex: 9, indexes: [5, 9] });
  });
});
