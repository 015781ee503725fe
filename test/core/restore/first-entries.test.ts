import { expect } from "chai";
import { firstTerm } from "#core/restore/first-entries";

const termAt = (atMs: number, lastTerm: number) => firstTerm({ service: "log", atMs }, lastTerm);

describe("the first term of a restored log", () => {
  const now = Date.UTC(2030, 0);

  it("is above those of a group that was restored from the same backup a minute earlier", () => {
    expect(termAt(now, 7)).to.be.above(termAt(now - 60_000, 7) + 50);
  });

  it("skips the elections of the former group although the clock is behind", () => {
    for (const lastTerm of [7, termAt(now, 7)]) expect(termAt(0, lastTerm)).to.be.above(lastTerm + 1_000_000);
  });
});
