import { expect } from "chai";
import fc from "fast-check";
import { crc32, provideCrc32 } from "#core/base/crc32";
import { useNativeCrc32 } from "#prod/ports/native-crc32";

describe("the host's CRC32", () => {
  after(() => provideCrc32(undefined));

  it("matches core's implementation for any range of any bytes", () => {
    const parts = fc.record({
      bytes: fc.uint8Array({ maxLength: 2_000, size: "max" }),
      from: fc.nat(300),
      seed: fc.integer({ min: 0, max: 0xffffffff }),
    });
    fc.assert(
      fc.property(parts, ({ bytes, from, seed }) => {
        const start = Math.min(from, bytes.length);
        provideCrc32(undefined);
        const own = [crc32(bytes), crc32(bytes, start, bytes.length, seed)];
        useNativeCrc32();
        expect([crc32(bytes), crc32(bytes, start, bytes.length, seed)]).to.deep.equal(own);
      }),
    );
  });
});
