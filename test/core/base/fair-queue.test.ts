import { expect } from "chai";
import fc from "fast-check";
import { FairQueue } from "#core/base/fair-queue";

describe("a fair queue", () => {
  it("returns every item once, in the order of its source", () => {
    const step = fc.record({
      kind: fc.constantFrom("push", "push", "push", "shift", "shift", "remove"),
      source: fc.nat(3),
      bytes: fc.integer({ min: 1, max: 50_000 }),
    });
    fc.assert(
      fc.property(fc.array(step, { maxLength: 200, size: "max" }), (steps) => {
        const queue = new FairQueue();
        const expected = [[], [], [], []];
        for (const item of steps) {
          if (item.kind === "push") {
            queue.push(item.source, item);
            expected[item.source].push(item);
          } else if (item.kind === "remove") {
            expect(queue.remove(item.source)).to.deep.equal(expected[item.source].splice(0));
          } else {
            const next = queue.shift();
            expect(next).to.equal(next === undefined ? expected.flat()[0] : expected[next.source].shift());
          }
          expect(queue.size).to.equal(expected.flat().length);
          expect(queue.bytes).to.equal(expected.flat().reduce((sum, { bytes }) => sum + bytes, 0));
        }
      }),
    );
  });

  it("gives sources equal shares in bytes, whatever the sizes of their items", () => {
    const queue = new FairQueue();
    for (let n = 0; n < 100; n++) queue.push("large", { source: "large", bytes: 40_000 });
    for (let n = 0; n < 4_000; n++) queue.push("small", { source: "small", bytes: 1_000 });
    while (queue.bytes > 4_000_000) queue.shift();
    expect(queue.bytesOf("large")).to.be.closeTo(queue.bytesOf("small"), 100_000);
  });
});
