import { expect } from "chai";
import * as fc from "fast-check";
import { areSharedZeros } from "#core/io/shared-zeros";
import { endOfData } from "#core/storage/scanner";
import { ReadBuffers } from "#prod/platform/ports/read-buffers";

describe("the end of data among zeros", () => {
  it("follows the last non-zero byte, at any offset in the buffer", async () => {
    const sparse = fc.array(fc.oneof({ weight: 9, arbitrary: fc.constant(0) }, fc.nat(255)), {
      maxLength: 60,
    });
    await fc.assert(
      fc.property(sparse, fc.nat(9), fc.nat(60), fc.nat(60), (values, offset, a, b) => {
        const buffer = new Uint8Array(offset + values.length).fill(7);
        const bytes = buffer.subarray(offset);
        bytes.set(values);
        const [from = 0, to = 0] = [a, b].map((n) => Math.min(n, values.length)).sort((x, y) => x - y);
        let expected = to;
        while (expected > from && values[expected - 1] === 0) expected -= 1;
        expect(endOfData(bytes, from, to)).to.equal(expected);
      }),
      { numRuns: 2_000 },
    );
  });

  it("is not searched again in a read of zeros, but in any read with one other byte", async () => {
    const length = 65_536;
    const buffers = new ReadBuffers();
    const zeros = buffers.finish(buffers.take(length).fill(0), length);
    expect([areSharedZeros(zeros), endOfData(zeros, 5, length)]).to.deep.equal([true, 5]);
    await fc.assert(
      fc.property(fc.nat(length - 1), (at) => {
        const buffer = buffers.take(length).fill(0);
        buffer[at] = 1;
        expect(endOfData(buffers.finish(buffer, length), 0, length)).to.equal(at + 1);
      }),
    );
  });
});
