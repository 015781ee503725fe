import { expect } from "chai";
import { type Entry, endOf } from "#core/base/entry";
import { recordOf, type TestLog } from "#soak/storage/log-script";
import { reopened } from "./corrupt-log.ts";
import { flipRecord1, leaders, own, ownDisk } from "./two-logs.ts";

interface Late {
  readonly log: TestLog;
  /** Whether the truncation came after the repair had completed. */
  readonly over: boolean;
  placed: boolean | undefined;
}

/**
 * A peer's copies of a follower's corrupt records arrive. After `calls` disk calls, the leader's conflicting
 * entry arrives. The follower accepts its predecessor as a match, because it knows only bounds of the corrupt
 * records' terms.
 */
function cutAfter(calls: number, whole: boolean): Late {
  const disk = ownDisk();
  flipRecord1(disk);
  const log = reopened(disk);
  log.disk.run();
  expect(log.store.corruptIndexes()).to.deep.equal([{ first: 1, last: 4 }]);
  const copies = own.slice(1, whole ? 5 : 3);
  const late: { placed: boolean | undefined } = { placed: undefined };
  log.store.repair(
    copies,
    (_error, placed) => {
      late.placed = placed;
    },
    whole ? undefined : endOf(copies[copies.length - 1] as Entry),
  );
  for (let call = 0; call < calls; call++) log.disk.step();
  const over = late.placed !== undefined;
  if (!over) {
    log.store.truncate(3, endOf(leaders[2] as Entry));
    log.store.append(leaders.slice(3));
    const reported: Entry[] = [];
    log.store.read(1, { bytesMax: 1_000, last: 2 }, (_error, result) =>
      reported.push(...(result?.entries ?? [])),
    );
    log.disk.run();
    expect(reported, "what is to be the leader's is not read meanwhile").to.deep.equal([]);
  }
  log.disk.run();
  return { log, over, placed: late.placed };
}

describe("copies of corrupt records that a truncation makes obsolete", () => {
  for (const whole of [true, false]) {
    it(`are not installed${whole ? "" : ", even in part"}, however far the repair has progressed`, () => {
      let tried = 0;
      for (; ; tried++) {
        const { log, over, placed } = cutAfter(tried, whole);
        expect(placed).to.equal(over);
        if (over) break;
        expect(log.failures).to.deep.equal([]);
        expect(log.store.corruptIndexes()).to.deep.equal([{ first: 1, last: 2 }]);
        expect(log.repair(leaders.slice(1, 3)), "the leader's records fit").to.equal(true);
        expect(log.readAll().map(recordOf)).to.deep.equal(leaders.map(recordOf));
        const again = reopened(log.disk.crashed(() => 0));
        expect(again.recovered.corruptIndexes).to.deep.equal([]);
        expect(again.readAll().map(recordOf)).to.deep.equal(leaders.map(recordOf));
      }
      expect(tried, "calls that a mending takes").to.be.at.least(3);
    });
  }

  it("are not installed while a truncation that was requested before they arrived is pending", () => {
    for (let calls = 0; ; calls++) {
      const disk = ownDisk();
      flipRecord1(disk);
      const log = reopened(disk);
      log.disk.run();
      log.store.truncate(3, endOf(leaders[2] as Entry));
      log.store.append(leaders.slice(3));
      for (let call = 0; call < calls; call++) log.disk.step();
      if (log.store.corruptIndexes()[0]?.last === 2) break;
      // The rest of the corrupt range could accept the first two of these, if they were the leader's.
      const placed: boolean[] = [];
      log.store.repair([...leaders.slice(1, 3), ...own.slice(3, 5)], (_error, value) => placed.push(value));
      log.disk.run();
      expect(placed).to.deep.equal([false]);
      expect(log.repair(leaders.slice(1, 3))).to.equal(true);
    }
  });
});
