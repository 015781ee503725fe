import { expect } from "chai";
import * as fc from "fast-check";
import { borrowingUtf8, utf8 } from "#core/base/utf8";

describe("borrowingUtf8", () => {
  it("encodes text of any length as TextEncoder does", async () => {
    const encode = borrowingUtf8();
    const unit = fc.constantFrom("a", "\u007f", "\u0080", "€", "😀", "\ud800");
    const padding = fc.oneof(fc.nat(60), fc.integer({ min: 4_080, max: 4_110 }));
    await fc.assert(
      fc.property(padding, fc.string({ unit, maxLength: 4 }), (length, end) => {
        for (const text of ["a".repeat(length) + end, "€".repeat(length) + end])
          expect(Buffer.compare(encode(text), new TextEncoder().encode(text))).to.equal(0);
      }),
    );
  });
});

describe("utf8", () => {
  it("encodes any text as TextEncoder does", async () => {
    const texts = fc.oneof(fc.string({ maxLength: 80, size: "max" }), fc.string({ unit: "binary" }));
    await fc.assert(
      fc.property(texts, fc.constantFrom("", "\x7f", "\x80", "\ud800"), (text, end) => {
        expect(utf8(text + end)).to.deep.equal(new TextEncoder().encode(text + end));
      }),
    );
  });
});
