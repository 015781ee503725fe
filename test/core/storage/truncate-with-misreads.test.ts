import { expect } from "chai";
import * as fc from "fast-check";
import { emptyLogEnd } from "#core/base/entry";
import { endOfAll, makeEntries, recordOf, TestLog } from "#soak/storage/log-script";
import { options } from "./corrupt-log.ts";
import { type Misread, made, misread, misreads, places } from "./misread.ts";

/**
 * A misread during a truncation's first reads, around the record at this distance from the truncation point.
 */
interface During {
  readonly away: number;
  readonly before: number;
  readonly behind: number;
}

const during = fc.option(
  fc.record<During>({
    away: fc.integer({ min: -3, max: 3 }),
    before: fc.nat(300),
    behind: fc.nat(500),
  }),
);

/** Truncates the log at `from`. Its reads return wrong bytes until the truncation first writes. */
function cut(log: TestLog, from: number, misled: During | null): void {
  const kept = made.all.slice(0, from);
  let honest = (): void => undefined;
  if (misled !== null) {
    const { away, before, behind } = misled;
    const at = Math.min(made.all.length - 1, Math.max(0, from + away));
    const { name, offset } = places[at] as (typeof places)[number];
    const good = log.disk.content(name);
    const given = good.slice();
    given.fill(0x5a, Math.max(4_096, offset - before), offset + behind);
    log.disk.overwrite(name, given);
    honest = (): void => {
      log.disk.overwrite(name, good);
      log.disk.fault = () => undefined;
    };
    log.disk.fault = ({ kind }) => {
      if (kind !== "read") honest();
      return undefined;
    };
  }
  log.store.truncate(from, endOfAll(kept, emptyLogEnd));
  log.disk.run();
  log.disk.fault = () => undefined;
}

describe("a truncation on a disk that misreads", () => {
  it("happens at the right position, and later appends survive, whatever the disk returned before and during it @slow", async () => {
    const property = fc.property(misreads, fc.nat(6), during, (all, ahead, misled) => {
      const log = new TestLog(
        made.disk.crashed(() => 0),
        options,
      );
      for (const one of all) misread(log, one);
      const near = (all[0] as Misread).index;
      const from = Math.min(made.all.length - 1, Math.max(1, near - 2 + ahead));
      const kept = made.all.slice(0, from);
      cut(log, from, misled);
      expect(log.failures).to.deep.equal([]);
      expect(log.store.end).to.deep.equal(endOfAll(kept, emptyLogEnd));
      const more = makeEntries(endOfAll(kept, emptyLogEnd), 99, [10, 20, 30], 5);
      log.store.append(more);
      log.disk.run();
      const wanted = [...kept, ...more];
      for (let turn = 0; log.store.corruptIndexes().length > 0; turn++) {
        expect(turn, "mending ends").to.be.lessThan(9);
        const [range] = log.store.corruptIndexes();
        if (range !== undefined) expect(log.repair(wanted.slice(range.first, range.last + 1))).to.equal(true);
      }
      expect(log.readAll().map(recordOf)).to.deep.equal(wanted.map(recordOf));
      const again = new TestLog(
        log.disk.crashed(() => 0),
        options,
      );
      expect(again.recovered.corruptIndexes).to.deep.equal([]);
      expect(again.readAll().map(recordOf)).to.deep.equal(wanted.map(recordOf));
    });
    await fc.assert(property, { numRuns: 400 });
  });
});
