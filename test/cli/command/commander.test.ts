import { expect } from "chai";
import { durationMs } from "#cli/command/commander";

describe("a duration on the command line", () => {
  it("has a unit, or is in milliseconds", () => {
    expect(["250", "500ms", "1.5s", "2m", "24h"].map(durationMs)).to.deep.equal([
      250, 500, 1_500, 120_000, 86_400_000,
    ]);
  });

  it("is refused outside 1ms to 24h", () => {
    for (const text of ["0", "10us", "25h", "1d", "-1s", ""])
      expect(() => durationMs(text), text).to.throw("from 1ms to 24h");
  });
});
