import { expect } from "chai";
import * as fc from "fast-check";
import { generationsOf, withoutExpired } from "#core/backup/generations";

const hour = 3_600_000;
const day = 24 * hour;

/** Takes a backup at each date. @returns the generations that remain after each. */
function history(dates: readonly number[], retention = {}): number[][] {
  let earlier = [];
  return dates.map((startedAtMs, at) => {
    earlier = generationsOf(withoutExpired({ generation: at + 1, startedAtMs, earlier, retention }));
    return earlier.map(({ generation }) => generation);
  });
}

const every = (interval: number, count: number) => Array.from({ length: count }, (_, n) => n * interval);

describe("the generations of a backup", () => {
  it("cover seven days, and little more, on a schedule", () => {
    expect(history(every(6 * hour, 100)).at(-1)).to.have.length(30);
    expect(history(every(day, 100)).at(-1)).to.have.length(9);
  });

  it("are at least three, however rare backups are", () => {
    expect(history(every(100 * day, 9)).at(-1)).to.deep.equal([7, 8, 9]);
  });

  it("follow the retention that the user has set", () => {
    expect(history(every(hour, 9), { countMin: 1, ageMsMin: 0 }).at(-1)).to.deep.equal([9]);
    expect(history(every(100 * day, 9), { countMin: 5 }).at(-1)).to.deep.equal([5, 6, 7, 8, 9]);
    expect(history(every(day, 40), { ageMsMin: 30 * day }).at(-1)).to.have.length(32);
  });

  it("include all of the last seven days, whenever and by however much one clock is wrong", async () => {
    const backups = fc.array(fc.record({ hours: fc.integer({ min: 0, max: 60 }), isWrong: fc.boolean() }), {
      maxLength: 60,
      size: "max",
    });
    const errors = fc.oneof(fc.integer({ min: -100, max: 100 }), fc.integer({ min: -1e6, max: 1e6 }));
    await fc.assert(
      fc.property(backups, errors, (all, errorHours) => {
        let now = 0;
        const times = all.map(({ hours }) => (now += hours * hour));
        const dates = times.map((time, at) => time + (all[at].isWrong ? errorHours * hour : 0));
        for (const [last, kept] of history(dates).entries())
          for (let at = 0; at <= last; at++)
            if (times[last] - times[at] < 7 * day || at > last - 3) expect(kept).to.include(at + 1);
      }),
    );
  });

  it("expire again after a clock was set back by years", () => {
    const dates = every(day, 40).map((date, at) => (at < 5 ? date + 3_000 * day : date));
    expect(history(dates).at(-1)).to.have.length(9);
  });
});
