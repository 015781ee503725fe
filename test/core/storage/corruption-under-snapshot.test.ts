import { expect } from "chai";
import { emptyLogEnd, endOf } from "#core/base/entry";
import { LogError } from "#core/base/errors";
import { runTask } from "#core/base/task";
import { batchHeaderBytes, segmentHeaderBytes } from "#core/storage/format/format";
import { identity, recordOf, TestLog } from "#soak/storage/log-script";
import { entriesOf, logOf, options, reopened, segmentsOf } from "./corrupt-log.ts";

describe("corruption that a snapshot covers", () => {
  it("hides no later record, whichever batch it is in", () => {
    for (let bad = 0; bad < 7; bad++) {
      for (let held = bad; held < 7; held++) {
        const { disk, all } = logOf([[[1, [40, 60, 0, 17, 300, 5, 80, 9]]], [[2, [10, 20]]]]);
        const name = segmentsOf(disk)[0] as string;
        const content = disk.content(name);
        // The offset of the record's header. Without it, the start of the next record is unknown.
        const at = segmentHeaderBytes + batchHeaderBytes + (all[bad]?.pos ?? 0);
        content.fill(255, at, at + 8);
        disk.putFile(name, content);
        const log = reopened(disk);
        expect(log.store.corruptIndexes()).to.deep.equal([{ first: bad, last: 7 }]);

        log.store.ignoreCorruptionUpTo(endOf(all[held] as (typeof all)[number]));
        expect(log.store.corruptIndexes()).to.deep.equal([{ first: held + 1, last: 7 }]);
        expect(log.repair(all.slice(held + 1, 8))).to.equal(true);
        for (const entry of all.slice(held + 1))
          expect(log.read(entry.index, 1).entries.map(recordOf)).to.deep.equal([recordOf(entry)]);
        expect(log.store.corruptIndexes(), `${bad} is bad, ${held} is held`).to.deep.equal([]);
      }
    }
  });

  it("is not reported when it is found within a larger corrupt range", () => {
    for (let held = 0; held < 4; held++) {
      const { disk, all } = logOf([[[1, [40, 60, 0, 17, 300]]], [[2, [10, 20]]]]);
      const log = new TestLog(disk, options);
      log.store.ignoreCorruptionUpTo(endOf(all[held] as (typeof all)[number]));
      const name = segmentsOf(disk)[0] as string;
      // Without the batch header, none of the batch's records can be read.
      const content = disk.content(name).fill(255, segmentHeaderBytes, segmentHeaderBytes + batchHeaderBytes);
      disk.overwrite(name, content);
      expect(() => log.read(held + 1, 1))
        .to.throw(LogError)
        .with.property("code", "damaged");
      expect(log.corruptRanges).to.deep.equal([{ first: held + 1, last: 4 }]);
    }
  });

  for (const [which, leaderTerm] of [
    ["matches", 1],
    ["conflicts with", 3],
  ] as const)
    it(`hides the last entry of an interrupted installation's snapshot, which ${which} the log`, () => {
      const leaderLog = entriesOf([[leaderTerm, [40, 60, 0, 17, 300]]], emptyLogEnd);
      for (const end of leaderLog.slice(2).map(endOf)) {
        const { disk, all } = logOf([[[1, [40, 60, 0, 17, 300]]], [[2, [10, 20]]]]);
        const { snapshots } = new TestLog(disk, options).store;
        const written = snapshots.write({ end, at: 0 }, [].values(), (done) => done(undefined, undefined));
        runTask(written, (error) => expect(error).to.equal(undefined));
        disk.run();
        const name = segmentsOf(disk)[0] as string;
        const at = segmentHeaderBytes + batchHeaderBytes + all[2].pos;
        disk.putFile(name, disk.content(name).fill(255, at, at + 8));

        const { recovered } = new TestLog(
          disk.crashed(() => 0),
          options,
          identity,
          () => undefined,
        );
        expect([recovered.start.index, recovered.end.index, recovered.corruptIndexes.length]).to.deep.equal(
          leaderTerm === 1 ? [-1, 6, 1] : [end.index, end.index, 0],
        );
      }
    });

  it("leaves a snapshot unused if it hides whether the log before it is the committed one", () => {
    // The snapshot's term lies between those at the ends of the corrupt range, so either may be true.
    const end = endOf(entriesOf([[3, [40, 60, 0, 17]]], emptyLogEnd)[3]);
    const { disk, all } = logOf([
      [
        [1, [40, 60, 0]],
        [5, [17, 300]],
      ],
      [[5, [10, 20]]],
    ]);
    const { snapshots } = new TestLog(disk, options).store;
    runTask(
      snapshots.write({ end, at: 0 }, [].values(), (done) => done(undefined, undefined)),
      () => undefined,
    );
    disk.run();
    const name = segmentsOf(disk)[0] as string;
    const at = segmentHeaderBytes + batchHeaderBytes + all[2].pos;
    disk.putFile(name, disk.content(name).fill(255, at, at + 8));

    const { recovered } = new TestLog(
      disk.crashed(() => 0),
      options,
      identity,
      () => undefined,
    );
    expect(recovered.corruptIndexes).to.deep.equal([{ first: 2, last: 4 }]);
    expect([recovered.restored.index, recovered.end.index]).to.deep.equal([-1, 6]);
  });
});
