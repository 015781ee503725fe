import { expect } from "chai";
import { LogError } from "#core/base/errors";
import { Scrubber } from "#core/node/repair/scrubber";

/** The scrubber's first read finds entry 1 corrupt. The entries up to `trimmedUpTo` are trimmed meanwhile. */
function scrub(trimmedUpTo: number) {
  const [timers, reads, reported] = [[], [], []];
  const clock = { monotonic: () => 0, at: (_, act) => timers.push(act) };
  const health = { readFailed: (index) => reported.push(index) };
  let startIndex = 0;
  const store = {
    start: { index: 0 },
    writer: { corruptRanges: { all: [], ignored: [] } },
    backfill: { ranges: [] },
    gaps: [],
    read: (first, _, done) => reads.push({ first, done }),
  };
  new Scrubber(
    clock,
    health,
    { store, recovered: { start: store.start, readFrom: { index: 9 } } },
    () => startIndex,
  );
  timers.shift()();
  startIndex = trimmedUpTo;
  reads[0].done(new LogError("damaged", "records 1 to 1 cannot be read"));
  timers.shift()();
  return { reported, continuesAt: reads[1].first };
}

describe("the scrubber", () => {
  it("reports a corrupt record that the log needs", () => {
    expect(scrub(0).reported).to.deep.equal([1]);
  });

  it("ignores a corrupt record that was trimmed during its read, and continues with the retained ones", () => {
    expect(scrub(1)).to.deep.equal({ reported: [], continuesAt: 2 });
  });
});
