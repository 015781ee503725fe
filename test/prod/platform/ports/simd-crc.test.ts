import { spawnSync } from "node:child_process";
import { expect } from "chai";
import * as fc from "fast-check";
import { providedCrcBytesMin } from "#core/base/crc-common";
import { crc32, provideCrc32 } from "#core/base/crc32";
import { crc32c, provideCrc32c } from "#core/base/crc32c";
import { loadSimdCrc } from "#prod/platform/ports/simd-crc";
import { needsLinux } from "../../../support/skip.ts";
import { projectRoot } from "../../../support/sources.ts";

const pieceBytes = 32_768;

/** Bytes of a xorshift generator, which are cheaper than those of fast-check. */
function noise(length: number, seed: number): Uint8Array {
  let x = seed | 1;
  return new Uint8Array(length).map(() => {
    x ^= x << 13;
    x ^= x >>> 17;
    x ^= x << 5;
    return x;
  });
}

for (const [name, crc, provide] of [
  ["crc32", crc32, provideCrc32],
  ["crc32c", crc32c, provideCrc32c],
] as const)
  describe(`${name} in WebAssembly`, () => {
    const update = loadSimdCrc()[name];
    const simd = (bytes, start, end, seed) => ~update(~seed, bytes, start, end) >>> 0;
    // `crc` is the reference, so it must run in JavaScript.
    beforeEach(() => provide(undefined));
    after(() => provide(update));

    it("equals JavaScript at every length and alignment, also around the ends of its pieces", () => {
      const bytes = noise(2 * pieceBytes + 500, 7);
      const range = (from, to) => Array.from({ length: to - from }, (_, n) => from + n);
      const wrong = [];
      for (const [lengths, starts] of [
        [range(0, 1_200), range(0, 16)],
        [range(pieceBytes - 40, pieceBytes + 400), [3]],
        [range(2 * pieceBytes - 20, 2 * pieceBytes + 20), [0, 9]],
      ])
        for (const length of lengths)
          for (const start of starts) {
            const args = [bytes, start, start + length, length];
            if (simd(...args) !== crc(...args)) wrong.push({ length, start });
          }
      expect(wrong).to.deep.equal([]);
    });

    it("equals JavaScript for any view, range and seed, and leaves the input unchanged", async () => {
      const cases = fc.record({
        contents: fc.integer(),
        length: fc.oneof(fc.nat(2_000), fc.nat(4 * pieceBytes)),
        margins: fc.tuple(fc.nat(20), fc.nat(20), fc.nat(20)),
        seed: fc.integer({ min: 0, max: 0xffff_ffff }),
      });
      await fc.assert(
        fc.property(cases, ({ contents, length, margins: [offset, start, rest], seed }) => {
          const bytes = noise(offset + start + length + rest, contents).subarray(offset);
          const expected = [crc(bytes, start, start + length, seed), crc(bytes)];
          const found = [simd(bytes, start, start + length, seed), simd(bytes, 0, bytes.length, 0)];
          expect([found, crc(bytes)]).to.deep.equal([expected, expected[1]]);
        }),
      );
    });

    it("does not read beyond a view", () => {
      const bytes = noise(2_000, 1).subarray(0, 1_000);
      expect(simd(bytes, 0, 1_500, 0)).to.equal(crc(bytes));
    });

    it("is called for long inputs only", () => {
      const bytes = noise(providedCrcBytesMin, 1);
      const expected = [crc(bytes, 1), crc(bytes, 0, bytes.length, 5)];
      const lengths = [];
      provide((register, input, start, end) => {
        lengths.push(end - start);
        return update(register, input, start, end);
      });
      expect([crc(bytes, 1), crc(bytes, 0, bytes.length, 5)]).to.deep.equal(expected);
      expect(lengths).to.deep.equal([providedCrcBytesMin]);
    });
  });

describe("the WebAssembly module for checksums", () => {
  const run = (program, args) => spawnSync(program, args, { cwd: projectRoot, encoding: "utf8" });
  const script = `import { crc32c } from "#core/base/crc32c";
    import { loadSimdCrc, useSimdCrc } from "#prod/platform/ports/simd-crc";
    useSimdCrc();
    console.log(loadSimdCrc() === undefined ? "JavaScript" : "WebAssembly", crc32c(new Uint8Array(5000).fill(7)));`;
  const args = ["--input-type=module", "--eval", script];
  const checksum = crc32c(new Uint8Array(5_000).fill(7));

  it("was assembled from crc.wat (after an edit, run scripts/assemble-crc.mjs)", () => {
    const { status, stderr } = run(process.execPath, ["scripts/assemble-crc.mjs", "--check"]);
    expect(status, stderr).to.equal(0);
  });

  it("is replaced by JavaScript in a process without WebAssembly", () => {
    expect(run(process.execPath, args).stdout).to.equal(`WebAssembly ${checksum}\n`);
    expect(run(process.execPath, ["--jitless", ...args]).stdout).to.equal(`JavaScript ${checksum}\n`);
  });

  it("does not fail a process whose virtual memory is limited", function () {
    needsLinux(this, "ulimit -v");
    const { stdout, stderr } = run("sh", [
      "-c",
      'ulimit -v 4000000; exec "$@"',
      "sh",
      process.execPath,
      ...args,
    ]);
    // Newer versions of Node.js then create an instance without guard regions.
    expect(stdout, stderr).to.be.oneOf([`JavaScript ${checksum}\n`, `WebAssembly ${checksum}\n`]);
  });
});
