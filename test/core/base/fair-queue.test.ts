import { expect } from "chai";
import * as fc from "fast-check";
import { FairQueue } from "#core/base/fair-queue";

describe("a fair queue", () => {
  it("returns every item once, in the order of its source", async () => {
    const step = fc.record({
      kind: fc.constantFrom("push", "push", "push", "shift", "shift", "remove"),
      source: fc.nat(3),
      bytes: fc.oneof(fc.integer({ min: 1, max: 500 }), fc.integer({ min: 1, max: 50_000 })),
    });
    await fc.assert(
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

  it("serves a small item of an idle source before a round of busy ones", () => {
    const queue = new FairQueue();
    for (let n = 0; n < 240; n++) queue.push(n % 24, { bytes: 16_384 });
    for (let n = 0; n < 200; n++) {
      queue.shift();
      const item = { bytes: 200 };
      queue.push("light", item);
      expect(queue.shift()).to.equal(item);
    }
  });

  it("serves the further small items of that source with its first", () => {
    const queue = new FairQueue();
    for (let n = 0; n < 2_400; n++) queue.push(n % 240, { bytes: 16_384 });
    for (let n = 0; n < 200; n++) {
      queue.shift();
      const items = [{ bytes: 200 }, { bytes: 200 }, { bytes: 200 }];
      for (const item of items) queue.push("light", item);
      for (const item of items) expect(queue.shift()).to.equal(item);
    }
  });

  it("keeps an early turn for a light source after another has sent many small items", () => {
    const queue = new FairQueue();
    for (let n = 0; n < 2_400; n++) queue.push(n % 240, { bytes: 16_384 });
    for (let n = 0; n < 64; n++) queue.push("pipelined", { bytes: 128 });
    const item = { bytes: 200 };
    queue.push("light", item);
    expect(queue.shift()).to.equal(item);
  });

  it("lets ten light sources with three small items each go first", () => {
    const queue = new FairQueue();
    for (let n = 0; n < 2_400; n++) queue.push(n % 240, { bytes: 16_384 });
    for (let n = 0; n < 30; n++) queue.push(`light ${n % 10}`, { bytes: 250 });
    for (let n = 0; n < 30; n++) expect(queue.shift().bytes).to.equal(250);
  });

  it("ends the early turn of a source whose small items never stop arriving", () => {
    const queue = new FairQueue();
    for (let n = 0; n < 1_000; n++) queue.push("busy", { bytes: 1_000 });
    queue.push("steady", { bytes: 100 });
    let steadyBytes = 0;
    while (queue.bytesOf("busy") > 0 && steadyBytes < 2_000_000) {
      while (queue.bytesOf("steady") < 200) queue.push("steady", { bytes: 100 });
      if (queue.shift().bytes === 100) steadyBytes += 100;
    }
    expect(steadyBytes).to.be.closeTo(1_000_000, 30_000);
  });

  it("serves a busy source although idle ones never stop arriving", () => {
    const queue = new FairQueue();
    for (let n = 0; n < 10_000; n++) queue.push("busy", { bytes: 1_000 });
    for (let source = 0; source < 8; source++) queue.push(source, { source, bytes: 1_000 });
    for (let n = 0; n < 10_000; n++) {
      const { source } = queue.shift();
      if (source !== undefined) queue.push(source, { source, bytes: 1_000 });
    }
    // In each round, it sends a quantum of eight items, and the others one item each.
    expect(10_000 - queue.bytesOf("busy") / 1_000).to.be.within(4_000, 5_500);
  });
});
