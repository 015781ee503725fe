import { expect } from "chai";
import * as fc from "fast-check";
import { sameBytes } from "#core/base/bytes";
import { PartialFrame } from "#core/wire/partial-frame";
import { allocationsOf } from "../../support/allocations.ts";

class Meter {
  taken = 0;
  bytesMax = Number.POSITIVE_INFINITY;

  take(bytes: number): boolean {
    if (this.taken + bytes > this.bytesMax) return false;
    this.taken += bytes;
    return true;
  }

  release(bytes: number): void {
    this.taken -= bytes;
  }
}

describe("a partial frame", () => {
  it("is complete after exactly its bytes, in chunks of any size, and is charged in proportion to them", async () => {
    const cases = fc.record({
      frameBytes: fc.oneof(fc.integer({ min: 1, max: 9_000 }), fc.integer({ min: 1, max: 200_000 })),
      before: fc.oneof(fc.nat(8), fc.nat(65_000)),
      sizes: fc.array(fc.oneof(fc.nat(30), fc.nat(9_000)), { minLength: 1, maxLength: 8 }),
    });
    await fc.assert(
      fc.property(cases, ({ frameBytes, before, sizes }) => {
        // Other frames precede and follow it.
        const input = new Uint8Array(before + frameBytes + 100).map((_, n) => n % 251);
        const meter = new Meter();
        const partial = new PartialFrame(frameBytes, meter);
        let received = 0;
        for (let n = 0, from = 0; partial.complete === undefined; n++) {
          const at = n === 0 ? before : 0;
          const chunk = input.subarray(from, from + at + 1 + sizes[n % sizes.length]);
          received += partial.add(chunk, at) - at;
          from += chunk.length;
          if (meter.taken < received || meter.taken > 4 * received + 4_096)
            expect.fail(`${meter.taken} bytes are charged for ${received}`);
        }
        expect(received).to.equal(frameBytes);
        expect(sameBytes(partial.complete, input.subarray(before, before + frameBytes))).to.equal(true);
        expect([partial.complete.buffer.byteLength, meter.taken]).to.deep.equal([frameBytes, frameBytes]);
        partial.release();
        expect(meter.taken).to.equal(0);
      }),
    );
  });

  it("allocates one buffer for large chunks, once a quarter of the frame has arrived", () => {
    const chunk = new Uint8Array(65_536);
    const partial = new PartialFrame(16 * chunk.length, undefined);
    const allocations = Array.from({ length: 16 }, () => allocationsOf(() => partial.add(chunk, 0)));
    expect(allocations[3]).to.deep.equal([16 * chunk.length]);
    expect(allocations.flat()).to.have.length(1);
  });

  it("collects single bytes in blocks", () => {
    const byte = Uint8Array.of(1);
    const partial = new PartialFrame(1_048_576, undefined);
    const allocations = allocationsOf(() => {
      for (let n = 0; n < 8_000; n++) partial.add(byte, 0);
    });
    expect(allocations).to.deep.equal([4_096, 4_096]);
  });

  for (const [what, chunkBytes] of [
    ["a block", 100],
    ["a chunk", 10_000],
    ["its buffer", 30_000],
  ] as const)
    it(`fails if the budget has no space for ${what}, and then releases all that it took`, () => {
      const meter = new Meter();
      const partial = new PartialFrame(100_000, meter);
      expect(partial.add(new Uint8Array(5_000), 0)).to.equal(5_000);
      meter.bytesMax = meter.taken;
      expect([partial.add(new Uint8Array(chunkBytes), 0), partial.complete]).to.deep.equal([-1, undefined]);
      partial.release();
      expect(meter.taken).to.equal(0);
    });
});
