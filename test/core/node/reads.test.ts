import { expect } from "chai";
import { bodyOf, type Entry } from "#core/base/entry";
import type { Clock } from "#core/io/clock";
import { Reads, type Staleness, type TailResponse } from "#core/node/reads";
import { makeLog } from "../../support/raft-machine.ts";

/** Three applied entries. The test controls the clock and the majority's confirmations. */
class Bench {
  readonly log = makeLog([1, 1, 1, 1]);
  readonly confirming: number[] = [];
  readonly answers: (TailResponse | string)[] = [];
  applied = 2;
  windowFirst = 0;
  readonly onDisk: (readonly number[])[] = [];
  now = 0;
  behind: Staleness | undefined;
  private readonly timers: { readonly at: number; readonly act: () => void }[] = [];
  readonly reads: Reads;

  constructor() {
    const clock = {
      monotonic: () => this.now,
      at: (at: number, act: () => void) => {
        const timer = { at, act };
        this.timers.push(timer);
        return { cancel: () => void this.timers.splice(this.timers.indexOf(timer), 1) };
      },
    } as unknown as Clock;
    const bench = this;
    this.reads = new Reads({
      clock,
      firstIndex: 0,
      lastDeletedDataIndex: -1,
      tailsMax: 2,
      readsMax: 2,
      staleness: () => this.behind,
      onPeakTails: (count) => void count,
      get appliedIndex() {
        return bench.applied;
      },
      confirm: (request) => void this.confirming.push(request),
      fromWindow: (first) => (first < this.windowFirst ? undefined : this.log.slice(first)),
      fromDisk: () => undefined,
      manyFromDisk: (indexes, _, done) => {
        this.onDisk.push(indexes);
        done(
          undefined,
          indexes.map((index) => (index === 0 ? new Error("corrupt") : (this.log[index] as Entry))),
        );
      },
    });
  }

  tail(from: number, wait: number, linearizable: boolean): void {
    this.reads.tail({ from, entriesMax: 9, bytesMax: 999, wait, linearizable }, (error, answer) =>
      this.answers.push(error === undefined ? answer : ((error as { code?: string }).code ?? error.message)),
    );
  }

  advance(to: number): void {
    this.now = to;
    for (const timer of [...this.timers])
      if (timer.at <= to) {
        this.timers.splice(this.timers.indexOf(timer), 1);
        timer.act();
      }
  }
}

describe("reads of a replica", () => {
  it("return the bodies of applied entries that fit, and use the disk only for those not in memory", () => {
    const bench = new Bench();
    bench.windowFirst = 2;
    const [, one, two] = bench.log.map(bodyOf);
    const results: unknown[] = [];
    bench.reads.readMany([-1, 0, 1, 2, 3, 1], 999, (bodies) => results.push(bodies));
    bench.reads.readMany([2, 1], 0, (bodies) => results.push(bodies));
    expect(results).to.deep.equal([[undefined, undefined, one, two, undefined, one], [two]]);
    expect(bench.onDisk).to.deep.equal([[0, 1], [1]]);
  });

  for (const wait of [0, 50]) {
    it(`return "nothing yet" after ${wait} us only once a majority has confirmed it`, () => {
      const bench = new Bench();
      bench.tail(3, wait, true);
      bench.advance(50);
      expect(bench.answers).to.deep.equal([]);
      expect(bench.confirming).to.deep.equal([1]);
      bench.reads.ready(1, 2);
      expect(bench.answers).to.deep.equal([{ next: 3, commitIndex: 2, entries: [] }]);
    });

    it(`return the entries that the confirmation revealed, after ${wait} us`, () => {
      const bench = new Bench();
      bench.tail(3, wait, true);
      bench.advance(50);
      bench.reads.ready(1, 3);
      expect(bench.answers).to.deep.equal([]);
      bench.applied = 3;
      bench.reads.applied(3);
      expect(bench.answers).to.have.length(1);
      expect(bench.answers[0]).to.deep.include({ next: 4, commitIndex: 3 });
    });

    it(`return this node's own state after ${wait} us if the read is not linearizable`, () => {
      const bench = new Bench();
      bench.tail(3, wait, false);
      bench.advance(50);
      expect(bench.confirming).to.deep.equal([]);
      expect(bench.answers).to.deep.equal([{ next: 3, commitIndex: 2, entries: [] }]);
    });
  }

  for (const wait of [0, 50]) {
    it(`do not return "nothing yet" after ${wait} us while the node receives no new entries`, () => {
      const bench = new Bench();
      bench.behind = { why: "it knows no leader", permanent: false };
      bench.tail(3, wait, false);
      if (wait > 0) expect(bench.answers, "a leader may be known by then").to.deep.equal([]);
      bench.advance(50);
      expect(bench.answers).to.deep.equal(["unavailable"]);
      expect(bench.confirming).to.deep.equal([]);
    });
  }

  it('return "nothing yet" if a leader is known again by the end of the wait', () => {
    const bench = new Bench();
    bench.behind = { why: "it knows no leader", permanent: false };
    bench.tail(3, 50, false);
    bench.behind = undefined;
    bench.advance(50);
    expect(bench.answers).to.deep.equal([{ next: 3, commitIndex: 2, entries: [] }]);
  });

  it("do not wait if no more entries will arrive, but return existing ones", () => {
    const bench = new Bench();
    bench.behind = { why: "the node is failed (write failed)", permanent: true };
    bench.tail(3, 50, false);
    expect(bench.answers).to.deep.equal(["unavailable"]);
    bench.tail(1, 50, false);
    expect(bench.answers[1]).to.deep.include({ next: 3, commitIndex: 2 });
  });

  it("let the majority decide whether there is nothing yet if the read is linearizable", () => {
    const bench = new Bench();
    bench.behind = { why: "the node is failed (write failed)", permanent: true };
    bench.tail(3, 50, true);
    bench.advance(50);
    expect(bench.confirming).to.deep.equal([1]);
    bench.reads.failed(1, "unavailable");
    expect(bench.answers).to.deep.equal(["unavailable"]);
  });

  it("are bounded, including those that are confirmed and wait to be applied", () => {
    const bench = new Bench();
    const reported: (number | string)[] = [];
    const read = (): void =>
      bench.reads.readIndex((error, index) =>
        reported.push((error as { code?: string } | undefined)?.code ?? index),
      );
    read();
    read();
    bench.reads.ready(1, 3);
    bench.reads.ready(2, 4);
    read();
    expect(reported).to.deep.equal(["pending-full"]);
    expect(bench.confirming, "Raft is not asked").to.deep.equal([1, 2]);
    bench.applied = 3;
    bench.reads.applied(3);
    read();
    expect(reported).to.deep.equal(["pending-full", 3]);
    expect(bench.reads.pending).to.equal(2);
  });

  it("reject tails beyond the limit, and fail all waiting ones when the node stops", () => {
    const bench = new Bench();
    for (let n = 0; n < 3; n++) bench.tail(3, 50, true);
    expect(bench.answers).to.deep.equal(["pending-full"]);
    bench.reads.stop();
    expect(bench.answers).to.deep.equal(["pending-full", "stopping", "stopping"]);
  });

  it("cancel a waiting tail when its caller is gone", () => {
    const bench = new Bench();
    const reported: (string | undefined)[] = [];
    const request = { from: 3, entriesMax: 9, bytesMax: 999, wait: 50, linearizable: false };
    const done = (error: Error | undefined): void =>
      void reported.push((error as { code?: string } | undefined)?.code);
    bench.reads.tail(request, done);
    bench.reads.tail(request, () => reported.push("the other"));
    bench.reads.cancelTail(done);
    bench.reads.cancelTail(done);
    expect([reported, bench.reads.waitingTails]).to.deep.equal([["cancelled"], 1]);
    bench.advance(50);
    expect([reported, bench.reads.waitingTails]).to.deep.equal([["cancelled", "the other"], 0]);
  });

  it("fail at once if they wait for entries that a failed node will not apply", () => {
    const bench = new Bench();
    const readIndex = (): void => bench.reads.readIndex((error) => bench.answers.push(error?.code));
    readIndex();
    readIndex();
    bench.reads.ready(1, 3);
    bench.tail(3, 1_000, false);
    bench.behind = { why: "the node is failed", permanent: true };
    bench.reads.nodeFailed();
    bench.reads.ready(2, 3);
    expect(bench.answers).to.deep.equal(["unavailable", "unavailable", "unavailable"]);
  });
});
