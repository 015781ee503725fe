import { expect } from "chai";
import * as fc from "fast-check";
import { LogError } from "#core/base/errors";
import { type Application, type Command, snapshotChunkBytesMax } from "#core/commitlog/application";
import { CommitLog } from "#core/commitlog/commit-log";
import { outcomeBytesMax } from "#core/commitlog/limits";
import { Outcomes } from "#core/commitlog/outcomes";
import { bytes, data, LogBuilder, noOp } from "./log-builder.ts";

const limits = { keptOutcomesMax: 32, keptOutcomeBytesMax: 8 * outcomeBytesMax };

/** Returns each command followed by its ordinal number. */
class Counter implements Application {
  count = 0;
  appliedIndex = -1;

  apply({ body }: Command): Uint8Array {
    this.count += 1;
    return bytes(`${String.fromCharCode(...body)}${this.count}`);
  }

  *snapshot(): Iterator<Uint8Array> {
    yield bytes(String(this.count));
  }

  restore(chunks: Iterable<Uint8Array>): void {
    for (const chunk of chunks) this.count = Number(String.fromCharCode(...chunk));
  }
}

function textsOf(log: CommitLog, indexes: readonly number[]): (string | undefined)[] | undefined {
  return log.outcomesOf(indexes)?.map((outcome) => outcome && String.fromCharCode(...outcome));
}

describe("outcomes", () => {
  /** The length of each outcome, and the index gap between commands. */
  const plans = fc.array(
    fc.record({
      gap: fc.integer({ min: 1, max: 3 }),
      length: fc.oneof(fc.nat(40), fc.constantFrom(0, outcomeBytesMax, outcomeBytesMax + 1)),
    }),
    { maxLength: 80 },
  );

  it("are returned as they were stored, and evicted oldest first", async () => {
    await fc.assert(
      fc.property(plans, fc.nat(80), (plan, cut) => {
        const outcomes = new Outcomes(limits);
        const kept = new Map<number, Uint8Array>();
        let written: Iterator<Uint8Array> = outcomes.snapshot();
        let known = new Map<number, Uint8Array | undefined>();
        let index = 0;
        for (const [n, { gap, length }] of plan.entries()) {
          index += gap;
          const outcome = new Uint8Array(length).fill(n + 1);
          outcomes.keep(index, outcome);
          kept.set(index, outcome);
          if (n !== cut) continue;
          written = outcomes.snapshot();
          known = new Map([...kept.keys()].map((at) => [at, outcomes.at(at)?.slice()]));
        }
        let forgotten = true;
        for (const [at, outcome] of kept) {
          const found = outcomes.at(at);
          if (found === undefined && outcome.length <= outcomeBytesMax) expect(forgotten).to.equal(true);
          else forgotten &&= found === undefined;
          if (found !== undefined) expect(found).to.deep.equal(outcome);
        }
        const latest = [...kept].filter(([, { length }]) => length <= outcomeBytesMax).slice(-4);
        for (const [at, outcome] of latest) expect(outcomes.at(at)).to.deep.equal(outcome);
        const pieces: Uint8Array[] = [];
        for (let next = written.next(); next.done !== true; next = written.next()) pieces.push(next.value);
        const restored = Outcomes.from(limits, pieces);
        for (const [at, outcome] of known) expect(restored.at(at)).to.deep.equal(outcome);
      }),
      { numRuns: 60 },
    );
  });

  it("are restored from a snapshot, for retried commands", () => {
    const log = new LogBuilder();
    log.append(1, [noOp, data("a"), data("b"), data("c")]);
    const first = new CommitLog({ sessionsMax: 3, inFlightMax: 4 }, undefined, new Counter());
    first.apply(log.entries);
    expect(textsOf(first, [1, 3])).to.deep.equal(["a1", "c3"]);
    const counter = new Counter();
    const second = new CommitLog({ sessionsMax: 3, inFlightMax: 4 }, undefined, counter);
    second.restore([...first.snapshot()]);
    expect(counter.count).to.equal(3);
    second.apply(log.append(2, [data("d")]));
    expect(textsOf(second, [1, 2, 3, 4])).to.deep.equal(["a1", "b2", "c3", "d4"]);
  });

  it("are unknown for commands that the application has persisted itself, which are not applied again", () => {
    const log = new LogBuilder();
    log.append(1, [noOp, data("a"), data("b"), data("c")]);
    const counter = new Counter();
    counter.count = 2;
    counter.appliedIndex = 2;
    const machine = new CommitLog({ sessionsMax: 3, inFlightMax: 4 }, undefined, counter);
    machine.apply(log.entries);
    expect(textsOf(machine, [1, 2, 3])).to.deep.equal([undefined, undefined, "c3"]);
    const ahead = new Counter();
    ahead.count = 4;
    ahead.appliedIndex = 4;
    new CommitLog({ sessionsMax: 3, inFlightMax: 4 }, undefined, ahead).restore([...machine.snapshot()]);
    expect(ahead.count, "an older snapshot does not replace the program's own state").to.equal(4);
  });

  it("are not written to a snapshot that would be unreadable: the application fails instead", () => {
    const log = new LogBuilder();
    log.append(1, [noOp, data("a")]);
    const large = Object.assign(new Counter(), {
      *snapshot(): Iterator<Uint8Array> {
        yield new Uint8Array(10);
        yield new Uint8Array(snapshotChunkBytesMax + 1);
      },
    });
    const machine = new CommitLog({ sessionsMax: 3, inFlightMax: 4 }, undefined, large);
    machine.apply(log.entries);
    const failed = "the program failed as it wrote its snapshot: RangeError: a chunk of 262145 bytes";
    expect(() => [...machine.snapshot()]).to.throw(LogError, failed);
    expect(() => machine.apply(log.append(1, [data("b")]))).to.throw(LogError, failed);
  });

  it("do not exist for a command that the application fails on: the error names it, and nothing more is applied", () => {
    const log = new LogBuilder();
    log.append(1, [noOp, data("a"), data("b")]);
    const heard: number[] = [];
    const broken: Application = {
      apply({ index }) {
        heard.push(index);
        throw new RangeError("no such account");
      },
      snapshot: () => [][Symbol.iterator](),
      restore: () => undefined,
    };
    const machine = new CommitLog({ sessionsMax: 3, inFlightMax: 4 }, undefined, broken);
    const failing = (from: number, to: number): void => {
      expect(() => machine.apply(log.entries.slice(from, to)))
        .to.throw(LogError, "the program failed at entry 1: RangeError: no such account")
        .with.property("code", "program-failed");
    };
    failing(0, 2);
    failing(2, 3);
    expect(heard).to.deep.equal([1]);
  });
});
