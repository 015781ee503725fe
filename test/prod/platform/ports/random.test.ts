import { expect } from "chai";
import * as fc from "fast-check";
import { HostRandom } from "#prod/platform/ports/random";

describe("the production random source", () => {
  it("returns the same number for the same seed, stream and key, regardless of other draws", async () => {
    await fc.assert(
      fc.property(
        fc.uint8Array({ minLength: 16, maxLength: 16 }),
        fc.string(),
        fc.maxSafeNat(),
        (seed, stream, key) => {
          const first = new HostRandom(seed);
          const second = new HostRandom(seed);
          second.draw("another", key);
          second.draw(stream, key + 1 > Number.MAX_SAFE_INTEGER ? 0 : key + 1);
          const drawn = first.draw(stream, key);
          expect(second.draw(stream, key)).to.equal(drawn);
          expect(Number.isInteger(drawn) && drawn >= 0 && drawn < 2 ** 32).to.equal(true);
        },
      ),
    );
  });

  it("differs between seeds, streams and keys, including keys above 32 bits", () => {
    const one = new HostRandom();
    const seen = new Set<number>();
    for (let key = 0; key < 1_000; key++) {
      seen.add(one.draw("a", key));
      seen.add(one.draw("b", key));
      seen.add(one.draw("a", key + 2 ** 32));
      seen.add(new HostRandom().draw("a", 0));
    }
    expect(seen.size).to.be.above(3_980);
  });

  it("is uniformly distributed", () => {
    const random = new HostRandom();
    const counts = new Array<number>(16).fill(0);
    const draws = 16_000;
    for (let key = 0; key < draws; key++) {
      const at = random.draw("spread", key) % 16;
      counts[at] = (counts[at] as number) + 1;
    }
    // Seven standard deviations: a fair source fails once in 10^11 runs.
    for (const count of counts) expect(Math.abs(count - 1_000)).to.be.below(220);
  });
});
