import { expect } from "chai";
import * as fc from "fast-check";
import { second } from "#core/base/units";
import { AgeRecord, decodeAges, encodeAges, reportOf } from "#core/io/age-record";
import { ageAt, provenAges } from "#core/io/proven-age";

const epoch = 1_800_000_000 * second;

/** A server that restarts, with a clock that is wrong by `error`. */
class Server {
  error = 0;
  private readonly time: { now: number };
  record: AgeRecord;

  constructor(time: { now: number }) {
    this.time = time;
    this.record = this.boot();
  }

  private boot(): AgeRecord {
    const origin = this.time.now;
    return new AgeRecord({
      monotonic: () => this.time.now - origin,
      wall: () => epoch + this.time.now + this.error,
    });
  }

  restart(error: number): void {
    const saved = encodeAges("owner", this.record.current);
    this.error = error;
    this.record = this.boot();
    this.record.resume(decodeAges("owner", saved));
  }
}

describe("proven age", () => {
  it("never exceeds the true age while a minority of the clocks, or a single one, is wrong in any way", async () => {
    const step = fc.record({
      pause: fc.nat(1_000 * second),
      server: fc.nat(),
      error: fc.integer({ min: -epoch, max: epoch }),
      restarts: fc.boolean(),
    });
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 5 }), fc.array(step, { maxLength: 40 }), (count, steps) => {
        const time = { now: 0 };
        const servers = Array.from({ length: count }, () => new Server(time));
        const createdAt: number[] = [];
        for (const { pause, server, error, restarts } of steps) {
          createdAt.push(time.now);
          for (const { record } of servers) record.mark(createdAt.length - 1);
          time.now += pause;
          const wrong = servers[server % Math.max(1, (count - 1) >> 1)];
          if (restarts) wrong.restart(error);
          else wrong.error = error;
          const reports = servers.map(({ record }) => reportOf(record.current));
          wrong.record.adopt(reports.at(-1).observed);
          const ages = provenAges(
            reportOf(wrong.record.current).observed,
            reports.map(({ shown }) => shown),
            count,
          );
          for (const [position, at] of createdAt.entries())
            expect(ageAt(ages, position)).to.be.within(0.95 * (time.now - at), time.now - at);
          expect(ageAt(ages, createdAt.length)).to.equal(0);
        }
      }),
      { numRuns: 40 },
    );
  });

  it("needs a majority of all clocks, including those that have not reported", () => {
    const shown = [100, 50, 7].map((age) => [{ position: 1, age }]);
    const ages = [3, 4, 5, 6].map((clocks) => ageAt(provenAges([], shown, clocks), 1));
    expect(ages).to.deep.equal([50, 7, 7, 0]);
  });

  it("is kept in a record that stays small, and precise to a few percent", () => {
    const time = { now: 0 };
    const { record } = new Server(time);
    const count = 2_000;
    for (let position = 0; position < count; position++) {
      record.mark(position);
      time.now += second;
    }
    const { observed } = record.current;
    expect(observed.length).to.be.below(300);
    for (let position = 0; position < count; position++)
      expect(ageAt(observed, position) / second).to.be.within(0.96 * (count - position), count - position);
  });

  it("ignores a record that is corrupt, truncated, or of another owner", () => {
    const { record } = new Server({ now: 0 });
    record.mark(5);
    const bytes = encodeAges("owner", record.current);
    expect(decodeAges("owner", bytes)).to.deep.equal(record.current);
    expect(decodeAges("other", bytes)).to.equal(undefined);
    for (let at = 0; at < bytes.length; at++) {
      expect(decodeAges("owner", bytes.with(at, bytes[at] ^ 1))).to.equal(undefined);
      expect(decodeAges("owner", bytes.subarray(0, at))).to.equal(undefined);
    }
  });
});
