import { expect } from "chai";
import * as fc from "fast-check";
import { SnapshotMap } from "#core/commitlog/snapshot-map";

const key = fc.integer({ min: 0, max: 12 }).map((n) => `k${n}`);
const step = fc.oneof(
  fc.record({ do: fc.constant("set" as const), key, value: fc.nat() }),
  fc.record({ do: fc.constant("delete" as const), key, value: fc.constant(0) }),
  fc.record({ do: fc.constant("next" as const), key, value: fc.constant(0) }),
);

describe("a map that changes during its snapshot", () => {
  it("yields exactly the remaining keys after adjacent ones are deleted", () => {
    const map = new SnapshotMap<number>();
    for (const name of "abcde") map.set(name, 0);
    for (const name of "bc") map.delete(name);
    // Bounded, so that a cycle among the keys fails the test instead of hanging it.
    const keys = map.keys();
    const first = Array.from({ length: 4 }, () => keys.next().value);
    expect(first).to.deep.equal(["a", "d", "e", undefined]);
    for (const name of "de") map.delete(name);
    map.set("f", 0);
    expect([...map.snapshot()].map(([name]) => name)).to.deep.equal(["a", "f"]);
  });

  it("yields its contents at the start of the snapshot, each key once, whatever changes meanwhile", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.tuple(key, fc.nat())),
        fc.array(step),
        fc.array(step),
        (first, during, after) => {
          const map = new SnapshotMap<number>();
          const model = new Map<string, number>(first);
          for (const [name, value] of first) map.set(name, value);
          for (const steps of [during, after]) {
            const before = new Map(model);
            const snapshot = map.snapshot();
            const given: [string, number][] = [];
            const take = (): boolean => {
              const next = snapshot.next();
              if (next.done !== true) given.push(next.value);
              return next.done !== true;
            };
            for (const { do: what, key: name, value } of steps) {
              if (what === "next") take();
              else if (what === "set") {
                map.set(name, value);
                model.set(name, value);
              } else expect(map.delete(name)).to.equal(model.delete(name));
            }
            while (take());
            expect(given).to.have.length(before.size);
            expect(new Map(given)).to.deep.equal(before);
            expect(new Map(map.entries())).to.deep.equal(model);
          }
        },
      ),
    );
  });

  it("iterates over thousands of keys in insertion order while some are deleted", () => {
    const map = new SnapshotMap<number>();
    const model = new Map<string, number>();
    const set = (n: number): void => {
      map.set(`key ${n}`, n);
      model.set(`key ${n}`, n);
    };
    for (let n = 0; n < 9_000; n++) set((n * 7_919) % 10_007);
    for (let n = 0; n < 10_007; n += 3) expect(map.delete(`key ${n}`)).to.equal(model.delete(`key ${n}`));
    for (let n = 0; n < 300; n++) set(n);
    expect(map.size).to.equal(model.size);
    expect([...map.entries()]).to.deep.equal([...model]);
    let turn = 0;
    const left: string[] = [];
    for (const key of map.keys()) {
      turn += 1;
      if (turn % 2 === 0) left.push(key);
      else map.delete(key);
    }
    expect([...map.keys()]).to.deep.equal(left);
    expect(map.get(left[7] as string)).to.equal(model.get(left[7] as string));
  });

  it("yields the old values of keys that changed before the snapshot reached them, however many there are", () => {
    const map = new SnapshotMap<number>();
    for (let n = 0; n < 1_000; n++) map.set(`${n}`, n);
    const snapshot = map.snapshot();
    for (let n = 0; n < 999; n++) map.set(`${n}`, -n);
    for (let n = 1_000; n < 1_500; n++) map.set(`${n}`, n);
    const given = [...snapshot];
    expect(given.map(([, value]) => value).sort((a, b) => a - b)).to.deep.equal([...new Array(1_000).keys()]);
  });

  it("allows another snapshot after one is abandoned, even before its first value", () => {
    const map = new SnapshotMap<number>();
    map.set("a", 1);
    map.snapshot().return?.();
    for (const [name] of map.snapshot()) {
      expect(name).to.equal("a");
      break;
    }
    expect([...map.snapshot()]).to.deep.equal([["a", 1]]);
  });
});
