import { expect } from "chai";
import * as fc from "fast-check";
import { NotYet, snapshotChunkBytesMax } from "#core/commitlog/application";
import { answerBytesMax, outcomeBytesMax } from "#core/commitlog/limits";
import { CallTexts, encodeCall, encodeCommand } from "#core/jobs/format/command";
import { decodeResults, isResults } from "#core/jobs/format/results";
import { JobStore } from "#core/jobs/job-store";
import { Refusal } from "#core/program/json-outcome";
import { anyRead, anyWrite, encode, spoiled, writes } from "./any-calls.ts";
import { checkStore, describeStore } from "./store-invariants.ts";

const numRuns = 15;

/** A program, and the log that it applies. */
class Replica {
  readonly program = new JobStore();
  readonly log: { index: number; term: number; body: Uint8Array }[] = [];
  nowMs = 0;
  term = 1;

  get store() {
    return this.program["store"];
  }

  append(body: Uint8Array): Uint8Array {
    const stamped = this.program.stampCommand(body, { wallMs: this.nowMs, monotonicMs: this.nowMs });
    const command = { index: this.log.length, term: this.term, body: stamped };
    this.log.push(command);
    const outcome = this.program.apply(command);
    expect(outcome.length).to.be.at.most(outcomeBytesMax);
    return outcome;
  }

  run({ calls, passedMs, isNewTerm, carries }): Uint8Array {
    this.nowMs += passedMs;
    if (isNewTerm) this.term += 1;
    if (carries) this.carry();
    return this.append(encode(calls, this.nowMs, this.store));
  }

  /** Copies the oldest payload forward, as a leader does. */
  private carry(): void {
    const { index, offset, length } = this.store.payloads.firstFrom(0)?.slice ?? {};
    if (index === undefined) return;
    const texts = new CallTexts();
    texts.add(this.log[index].body.subarray(offset, offset + length));
    this.append(encodeCommand("other", 0, [encodeCall("carry", "", { places: [[index, offset]] }, texts)]));
  }
}

const stepOf = (call, maxLength = 8) =>
  fc.record({
    calls: fc.array(call, { minLength: 1, maxLength, size: "max" }),
    passedMs: fc.constantFrom(0, 0, 1, 10, 600),
    isNewTerm: fc.constantFrom(false, false, true),
    carries: fc.boolean(),
  });
const many = (item, maxLength: number) => fc.array(item, { maxLength, size: "max" });
const history = many(stepOf(anyWrite, 4), 100);

describe("the state machine of jobs, for any calls", function () {
  this.timeout(60_000);

  it("keeps its lists, counts, dependencies and payloads consistent", async () => {
    const succeeded = new Set();
    await fc.assert(
      fc.property(history, (steps) => {
        const replica = new Replica();
        for (const step of steps) {
          const { results } = decodeResults(replica.run(step));
          expect(results).to.have.length(step.calls.length);
          for (const [at, result] of results.entries())
            if (result?.denied === undefined) succeeded.add(step.calls[at][0]);
          checkStore(replica.store);
        }
      }),
      { numRuns: 2 * numRuns },
    );
    expect(succeeded.size, "kinds of calls that have succeeded").to.be.above(Object.keys(writes).length - 6);
  });

  it("changes no job in a call that it denies", async () => {
    const jobsOf = ({ store }) =>
      JSON.parse(describeStore(store))[2]
        .map((queue) => queue.slice(4))
        .filter((rest) => rest.flat(3).length > 0);
    await fc.assert(
      fc.property(history, many(anyWrite, 20), (steps, calls) => {
        const replica = new Replica();
        for (const step of steps) replica.run(step);
        // Any command deletes the expired claims of the queues that it opens.
        replica.run({
          calls: [
            ["wake", "q", {}],
            ["wake", "r", {}],
          ],
          passedMs: 0,
        });
        for (const call of calls) {
          const before = jobsOf(replica);
          const [result] = decodeResults(replica.run({ calls: [call], passedMs: 0 })).results;
          if (result?.denied !== undefined) expect(jobsOf(replica)).to.deep.equal(before);
        }
      }),
      { numRuns },
    );
  });

  it("restores the state at the start of a snapshot that was written between commands, and then behaves the same", async () => {
    // Each of these takes several chunks.
    const filler = (queue: string) => [
      "addFlow",
      "",
      {
        jobs: Array.from({ length: 40 }, (_, n) => [
          queue,
          { id: `f${n}`, name: "", data: "\u0001".repeat(256), opts: "", timestamp: 0, delay: 2 ** 40 },
        ]),
      },
    ];
    await fc.assert(
      fc.property(
        history,
        many(many(stepOf(anyWrite), 6), 6),
        fc.boolean(),
        (steps, between, isAbandonedFirst) => {
          const replica = new Replica();
          replica.run({ calls: [filler("q"), filler("r")], passedMs: 0 });
          for (const step of steps) replica.run(step);
          if (isAbandonedFirst) {
            const abandoned = replica.program.snapshot();
            abandoned.next();
            abandoned.return();
          }
          const [before, firstLater] = [describeStore(replica.store), replica.log.length];
          const restored = new JobStore();
          const restorer = restored.restorer();
          const outcomes = new Map();
          let chunks = 0;
          for (const chunk of replica.program.snapshot()) {
            expect(chunk.length).to.be.at.most(snapshotChunkBytesMax);
            restorer.add(chunk);
            for (const step of between[chunks++] ?? []) {
              const outcome = replica.run(step);
              outcomes.set(replica.log.length - 1, outcome);
            }
          }
          restorer.install();
          checkStore(restored["store"]);
          expect(describeStore(restored["store"])).to.equal(before);
          for (const command of replica.log.slice(firstLater)) {
            const outcome = restored.apply(command);
            expect(outcome).to.deep.equal(outcomes.get(command.index) ?? outcome);
          }
          expect(describeStore(restored["store"])).to.equal(describeStore(replica.store));
        },
      ),
      { numRuns },
    );
  });

  it("survives malformed calls, and commands with corrupt bytes", async () => {
    const corruption = fc.record({
      at: fc.oneof(fc.nat(40), fc.nat(2_000)),
      byte: fc.nat(255),
      cut: fc.constantFrom(0, 0, 1, 300),
    });
    const step = fc.tuple(stepOf(fc.oneof(anyWrite, spoiled(anyWrite))), corruption);
    await fc.assert(
      fc.property(many(step, 30), (steps) => {
        const replica = new Replica();
        for (const [one, { at, byte, cut }] of steps) {
          expect(isResults(replica.run(one))).to.equal(true);
          const body = encode(one.calls, replica.nowMs, replica.store);
          body[at % body.length] = byte;
          replica.append(body.subarray(0, Math.max(0, body.length - cut)));
          checkStore(replica.store);
        }
        const restored = new JobStore();
        restored.restore(replica.program.snapshot());
        expect(describeStore(restored["store"])).to.equal(describeStore(replica.store));
      }),
      { numRuns },
    );
  });

  it("answers or refuses any query, without a change", async () => {
    const query = fc.oneof(many(anyRead, 4), many(anyRead, 128), many(spoiled(anyRead), 2), fc.jsonValue());
    await fc.assert(
      fc.property(history, many(query, 12), (steps, queries) => {
        const replica = new Replica();
        for (const step of steps) replica.run(step);
        const before = describeStore(replica.store);
        for (const input of queries) {
          try {
            const answer = replica.program.answerQuery(JSON.parse(JSON.stringify(input)), {
              wallMs: replica.nowMs,
            });
            const bytes = answer instanceof NotYet ? answer.answerAtTimeout : answer;
            expect(bytes.length).to.be.at.most(answerBytesMax);
            expect(decodeResults(bytes).results.length).to.be.within(Math.min(1, input.length), input.length);
          } catch (error) {
            if (!(error instanceof Refusal)) throw error;
          }
        }
        expect(describeStore(replica.store)).to.equal(before);
      }),
      { numRuns },
    );
  });

  it("keeps the outcome of a command with the most calls and the longest names within its limit", async () => {
    await fc.assert(
      fc.property(many(stepOf(anyWrite, 128), 4), (steps) => {
        const replica = new Replica();
        for (const step of steps) replica.run(step);
        checkStore(replica.store);
      }),
      { numRuns },
    );
  });
});

describe("the state machine of jobs, after a removal of many jobs with long logs", () => {
  it("writes chunks within their limit, and deletes the lines in later commands", () => {
    const replica = new Replica();
    const queue = "q".repeat(500);
    const run = (...calls) => replica.run({ calls, passedMs: 0 });
    for (let id = 1; id <= 700; id++) {
      const lines = Array.from({ length: 17 }, () => ["log", queue, { id: String(id), line: "", keep: 0 }]);
      run(["add", queue, { name: "", data: "", opts: "", timestamp: 0 }], ...lines);
    }
    run(["drain", queue, { state: "waiting" }]);
    const chunks = [...replica.program.snapshot()];
    for (const { length } of chunks) expect(length).to.be.at.most(snapshotChunkBytesMax);
    replica.program.restore(chunks);
    checkStore(replica.store);
    expect(replica.store.records).to.be.above(500);
    for (let n = 0; n < 12; n++) run(["wake", queue, {}]);
    expect(replica.store.records).to.equal(1);
  });
});

describe("a command whose takes fill its outcome", () => {
  it("still renews locks", () => {
    const replica = new Replica();
    const run = (calls) => decodeResults(replica.run({ calls, passedMs: 0 })).results;
    const job = { name: "", data: "é".repeat(256), opts: "{}", timestamp: 0 };
    run(Array.from({ length: 128 }, () => ["add", "q", job]));
    const takes = Array.from({ length: 120 }, () => ["take", "q", { token: "t", lockMs: 1_000 }]);
    const locks = Array.from({ length: 256 }, () => ["1", "t"]);
    const results = run([
      ...takes,
      ...Array.from({ length: 8 }, () => ["renew", "q", { locks, lockMs: 1_000 }]),
    ]);
    expect(results[119]).to.deep.equal({ isDeferred: true });
    expect(results.slice(120)).to.deep.equal(new Array(8).fill("1".repeat(256)));
  });
});
