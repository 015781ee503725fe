import { expect } from "chai";
import * as fc from "fast-check";
import { SortedList } from "#core/base/sorted-list";
import "../../support/seeds.ts";

describe("a sorted list", () => {
  it("holds, finds and counts what a sorted array does", async () => {
    const step = fc.record({ item: fc.nat(40), probe: fc.nat(41), isBulk: fc.nat(20).map((n) => n === 0) });
    await fc.assert(
      fc.property(
        fc.array(step, { maxLength: 200, size: "max" }),
        fc.uniqueArray(fc.nat(40)),
        (steps, initial) => {
          const list = new SortedList<number>((a, b) => a - b, 4);
          list.fill([...initial]);
          let items = [...initial].sort((a, b) => a - b);
          for (const { item, probe, isBulk } of steps) {
            const isDeleted = (other: number) => (isBulk ? other % 3 === item % 3 : other === item);
            if (isBulk) list.deleteAll(isDeleted);
            else if (items.includes(item)) list.delete(item);
            else list.add(item);
            items =
              isBulk || items.includes(item)
                ? items.filter((other) => !isDeleted(other))
                : [...items, item].sort((a, b) => a - b);
            const isBefore = (other: number) => other < probe;
            const rest = items.filter((other) => !isBefore(other));
            expect(
              [list.size, list.count(isBefore), list.first(isBefore), ...list.from(isBefore)].join(),
            ).to.equal([items.length, items.length - rest.length, rest[0], ...rest].join());
          }
        },
      ),
      { numRuns: 40 },
    );
  });
});
