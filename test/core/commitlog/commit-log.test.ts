import { expect } from "chai";
import * as fc from "fast-check";
import { AssertionError } from "#core/base/assert";
import { LogError } from "#core/base/errors";
import { snapshotChunkBytesMax } from "#core/commitlog/application";
import { CommitLog } from "#core/commitlog/commit-log";
import { Program } from "#core/program/program";
import { bytes, data, LogBuilder, noOp, opening } from "./log-builder.ts";

const limits = { sessionsMax: 3, inFlightMax: 4 };

/** A log of sessions and appends in which every session entry is the next sequence of a live session. */
function plausibleLog(picks: readonly number[]): LogBuilder {
  const log = new LogBuilder();
  const machine = new CommitLog(limits);
  const add = (entries: ReturnType<LogBuilder["append"]>): void => machine.apply(entries);
  add(log.append(1, [noOp]));
  for (const pick of picks) {
    const live = [...machine.sessions.ids()];
    const session = live[pick % (live.length + 2)];
    if (session !== undefined) {
      const sequence = (machine.sessions.lastSequence(session) ?? 0) + 1;
      add(log.append(1, [data(`s${session}.${sequence}`, session, sequence)]));
    } else add(log.append(1, [pick % 2 === 0 ? opening : data("loose")]));
  }
  return log;
}

/** Stores a value under each command. The value fills a large part of a snapshot chunk. */
class LargeValues extends Program<string, boolean> {
  readonly values = this.map<string>("values");

  check(input: unknown): string {
    return String(input);
  }

  execute(key: string): boolean {
    this.values.set(key, "x".repeat(snapshotChunkBytesMax / 4));
    return true;
  }
}

function snapshotOf(machine: CommitLog): Uint8Array[] {
  return [...machine.snapshot()];
}

describe("commit log", () => {
  const picks = fc.array(fc.nat(20), { maxLength: 60 });

  it("has the same state however the log is split into batches", async () => {
    await fc.assert(
      fc.property(picks, fc.integer({ min: 1, max: 7 }), (chosen, size) => {
        const { entries } = plausibleLog(chosen);
        const whole = new CommitLog(limits);
        whole.apply(entries);
        const parts = new CommitLog(limits);
        for (let i = 0; i < entries.length; i += size) parts.apply(entries.slice(i, i + size));
        expect(parts.appliedEnd).to.deep.equal(whole.appliedEnd);
        expect(snapshotOf(parts)).to.deep.equal(snapshotOf(whole));
      }),
    );
  });

  it("resumes from a snapshot as if it had applied the log itself", async () => {
    await fc.assert(
      fc.property(picks, fc.double({ min: 0, max: 1, noNaN: true }), (chosen, share) => {
        const { entries } = plausibleLog(chosen);
        const cut = Math.floor(entries.length * share);
        const whole = new CommitLog(limits);
        whole.apply(entries.slice(0, cut));
        const restored = new CommitLog(limits);
        restored.restore(snapshotOf(whole));
        expect(restored.appliedEnd).to.deep.equal(whole.appliedEnd);
        whole.apply(entries.slice(cut));
        restored.apply(entries.slice(cut));
        expect(snapshotOf(restored)).to.deep.equal(snapshotOf(whole));
      }),
    );
  });

  it("splits a large table into bounded chunks and reassembles them", () => {
    const large = { sessionsMax: 10_000, inFlightMax: 1_024 };
    const machine = new CommitLog(large);
    const log = new LogBuilder();
    machine.apply(log.append(1, [noOp, ...new Array(5_000).fill(opening)]));
    const session = 7;
    machine.apply(
      log.append(
        1,
        Array.from({ length: 2_000 }, (_, i) => data("x", session, i + 1)),
      ),
    );
    const chunks = snapshotOf(machine);
    expect(chunks.length).to.be.greaterThan(3);
    for (const chunk of chunks) expect(chunk.length).to.be.at.most(64 * 1_024 + 9 * 1_024);
    const restored = new CommitLog(large);
    restored.restore(chunks);
    expect(snapshotOf(restored)).to.deep.equal(chunks);
    expect(restored.sessions.admit(session, 2_000)).to.deep.equal({ kind: "duplicate", index: 7_000 });
  });

  it("keeps the last configuration, and a snapshot carries it", () => {
    const log = new LogBuilder();
    const machine = new CommitLog(limits);
    expect(machine.configuration).to.equal(undefined);
    const body = bytes("n0 n1 n2");
    machine.apply(log.append(1, [{ kind: "configuration", body, session: 0, sequence: 0 }, noOp]));
    expect(machine.configuration).to.deep.equal(body);
    const restored = new CommitLog(limits);
    restored.restore(snapshotOf(machine));
    expect(restored.configuration).to.deep.equal(body);
    expect(restored.appliedIndex).to.equal(1);
  });

  it("rejects a snapshot with any byte changed or any chunk missing, and keeps its state", () => {
    const machine = new CommitLog(limits);
    machine.apply(plausibleLog([5, 5, 0, 0, 1, 2]).entries);
    const chunks = snapshotOf(machine);
    const target = new CommitLog(limits);
    const before = snapshotOf(target);
    const refused = (chunks: Uint8Array[]): void => {
      expect(() => target.restore(chunks))
        .to.throw(LogError)
        .with.property("code", "damaged");
      expect(snapshotOf(target)).to.deep.equal(before);
    };
    for (const [n, chunk] of chunks.entries()) {
      for (let at = 0; at < chunk.length; at++) {
        const bad = chunk.slice();
        bad[at] = (bad[at] as number) ^ 1;
        refused(chunks.with(n, bad));
      }
      for (let length = 0; length < chunk.length; length++) refused(chunks.with(n, chunk.slice(0, length)));
      refused(chunks.toSpliced(n, 1));
      refused(chunks.toSpliced(n, 0, chunk));
      refused(chunks.slice(0, n));
    }
    refused([...chunks, ...chunks]);
  });

  it("snapshots the state at the snapshot marker, whatever is applied while it is written", async () => {
    await fc.assert(
      fc.property(picks, picks, (before, after) => {
        const log = plausibleLog([...before, ...after]);
        const at = before.length + 1;
        const machine = new CommitLog(limits);
        machine.apply(log.entries.slice(0, at));
        const whole = snapshotOf(machine);
        const restored = new CommitLog(limits);
        const chunks = machine.snapshot();
        const written: Uint8Array[] = [];
        for (const entry of log.entries.slice(at)) {
          const next = chunks.next();
          if (next.done !== true) written.push(next.value);
          machine.apply([entry]);
        }
        restored.restore([...written, ...chunks]);
        expect(snapshotOf(restored)).to.deep.equal(whole);
      }),
    );
  });

  it("takes a complete snapshot of its program after one was abandoned at any chunk", () => {
    const log = new LogBuilder();
    const machine = new CommitLog(limits, undefined, new LargeValues());
    machine.apply(log.append(1, [noOp, opening, data('"a"'), data('"b"'), data('"c"')]));
    const whole = snapshotOf(machine);
    const large = whole.filter(({ length }) => length > snapshotChunkBytesMax / 4);
    expect(large.length, "the program's state spans several chunks").to.be.above(1);
    for (let taken = 0; taken < whole.length; taken++) {
      const abandoned = machine.snapshot();
      for (let n = 0; n < taken; n++) abandoned.next();
      abandoned.return?.();
      const isSame = Buffer.concat(snapshotOf(machine)).equals(Buffer.concat(whole));
      expect(isSame, `abandoned after ${taken} chunks`).to.equal(true);
    }
  });

  it("asserts that entries come in log order, each once", () => {
    const { entries } = plausibleLog([0, 1, 2]);
    const machine = new CommitLog(limits);
    machine.apply(entries.slice(0, 2));
    expect(() => machine.apply(entries.slice(1, 2))).to.throw(AssertionError, "log order");
    expect(() => machine.apply(entries.slice(3))).to.throw(AssertionError, "log order");
  });

  it("asserts that an entry of a session is the next sequence of a live session", () => {
    for (const bad of [data("again", 1, 1), data("gap", 1, 3), data("nobody", 9, 1)]) {
      const log = new LogBuilder();
      const machine = new CommitLog(limits);
      machine.apply(log.append(1, [noOp, opening, data("a", 1, 1)]));
      expect(() => machine.apply(log.append(1, [bad]))).to.throw(
        AssertionError,
        "next sequence of a live session",
      );
    }
  });

  it("reports opened and evicted sessions", () => {
    const reported: string[] = [];
    const machine = new CommitLog(limits, { session: (id, change) => reported.push(`${id} ${change}`) });
    const log = new LogBuilder();
    machine.apply(log.append(1, [noOp, opening, opening, opening, opening]));
    expect(reported).to.deep.equal(["1 opened", "2 opened", "3 opened", "4 opened", "1 evicted"]);
  });
});
