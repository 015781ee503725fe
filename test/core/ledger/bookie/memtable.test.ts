import { expect } from "chai";
import * as fc from "fast-check";
import { Memtable } from "#core/ledger/bookie/store/memtable";

describe("a memtable", () => {
  it("returns the last record of each entry, sorted, in whatever order the entries arrive", async () => {
    const adds = fc.array(fc.tuple(fc.bigInt(0n, 2n), fc.nat(20), fc.nat(100)), {
      maxLength: 60,
      size: "max",
    });
    await fc.assert(
      fc.property(adds, fc.boolean(), (given, isAscending) => {
        const memtable = new Memtable();
        const model = new Map<string, unknown[]>();
        const sizes = new Map<string, number>();
        const inOrder = isAscending ? given.toSorted((a, b) => a[1] - b[1]) : given;
        for (const [index, [ledgerId, entryId, size]] of inOrder.entries()) {
          const record = { index, size, block: Uint8Array.of(index), offset: 2 * index };
          const key = `${ledgerId} ${String(entryId).padStart(2, "0")}`;
          expect(memtable.get(ledgerId, entryId)).to.deep.equal(model.get(key)?.[2]);
          memtable.add(ledgerId, entryId, record);
          model.set(key, [ledgerId, entryId, record]);
          sizes.set(key, size);
        }
        memtable.forget(2n);
        const kept = [...model.keys()].filter((key) => !key.startsWith("2")).sort();
        const found = [...memtable.sorted()].flatMap(({ ledgerId, entries }) =>
          [...entries].map((entry) => [ledgerId, ...entry]),
        );
        expect(found).to.deep.equal(kept.map((key) => model.get(key)));
        expect(memtable.bytes).to.equal(kept.reduce((sum, key) => sum + (sizes.get(key) ?? 0), 0));
      }),
    );
  });
});
