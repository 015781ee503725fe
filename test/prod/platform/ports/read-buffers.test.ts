import { expect } from "chai";
import * as fc from "fast-check";
import { ReadBuffers } from "#prod/platform/ports/read-buffers";

const [kibibyte, mebibyte] = [1_024, 1_024 * 1_024];

describe("the buffers of file reads", () => {
  for (const length of [128 * kibibyte, mebibyte])
    it(`scan a preallocated segment with one buffer of ${length} bytes, and one result`, () => {
      const buffers = new ReadBuffers();
      const allocated = new Set<ArrayBufferLike>();
      for (let read = 0; read < 8; read++) {
        const buffer = buffers.take(length).fill(0);
        allocated.add(buffer.buffer).add(buffers.finish(buffer, length).buffer);
      }
      expect(allocated.size).to.equal(2);
    });

  it("return what was read, and never change a result, however reads overlap", async () => {
    const read = fc.record({
      length: fc.constantFrom(0, 512, 64 * kibibyte, 64 * kibibyte, mebibyte, mebibyte + 1),
      /** The position of the only non-zero byte, as a fraction of the length. */
      mark: fc.constantFrom(undefined, undefined, 0, 0.5, 1),
      isShort: fc.constantFrom(false, false, false, true),
    });
    const rounds = fc.array(fc.array(read, { maxLength: 2 }), { maxLength: 8 });
    await fc.assert(
      fc.property(rounds, (all) => {
        const buffers = new ReadBuffers();
        const results = all.flatMap((concurrent) => {
          const inFlight = concurrent.map(({ length, mark, isShort }) => {
            const content = new Uint8Array(isShort ? length >> 1 : length);
            if (mark !== undefined) content[Math.floor(mark * (content.length - 1))] = 1;
            const buffer = buffers.take(length).fill(0xff);
            buffer.set(content);
            return { buffer, content };
          });
          return inFlight.map(({ buffer, content }) => [buffers.finish(buffer, content.length), content]);
        });
        return results.every(([result, content]) => Buffer.compare(result, content) === 0);
      }),
    );
  });
});
