import { expect } from "chai";
import { shortSettings } from "#soak/bit-flips";
import { classify } from "#soak/flips/classify";
import { ChangeTally, changed, everyFlip, everyTruncation } from "#soak/flips/every-change";
import { makeFlipLog, type Region, regions } from "#soak/flips/flip-log";

describe("bit flips, the short form of the soak @slow", () => {
  const last = makeFlipLog(false);
  const rolled = makeFlipLog(true);

  it("in a segment are harmless, a torn tail or repairable corruption, depending on the byte's position", () => {
    const tally = new ChangeTally();
    for (const _ of everyFlip(last, shortSettings, tally));
    expect(tally.failures).to.deep.equal([]);
    expect([...tally.byRegion.keys()]).to.have.members(regions);
    const only = (region: Region): string[] => [...(tally.byRegion.get(region)?.keys() ?? [])];
    for (const region of ["batch header", "record header", "body"] as const)
      expect(only(region), region).to.deep.equal(["corrupt"]);
    for (const region of ["segment header", "padding"] as const)
      expect(only(region), region).to.deep.equal(["harmless"]);
    expect(only("unproven batch")).to.deep.equal(["torn"]);
    expect(only("behind")).to.deep.equal(["cleared"]);
    expect(tally.mended).to.equal(tally.count("corrupt"));
  });

  it("and truncations never return an unwritten entry, and lose none unless the directory is refused", () => {
    const cut = new ChangeTally();
    for (const _ of everyTruncation(last, shortSettings, cut));
    const corrupt = new ChangeTally();
    for (const _ of everyTruncation(rolled, shortSettings, corrupt));
    expect([...cut.failures, ...corrupt.failures]).to.deep.equal([]);
    expect(cut.count("torn")).to.equal(0);
    expect(cut.count("refused")).to.be.greaterThan(30);
    expect(cut.count("harmless", "behind")).to.be.greaterThan(5);
    expect(corrupt.count("refused")).to.equal(0);
    expect(corrupt.count("corrupt")).to.be.greaterThan(30);
    expect(corrupt.count("torn")).to.equal(0);
    expect(corrupt.mended).to.equal(corrupt.count("corrupt"));
  });

  it("in a recycled segment have the same outcomes, whatever follows the end of the log", () => {
    const again = makeFlipLog(false, true);
    const flips = new ChangeTally();
    for (const _ of everyFlip(again, { flips: 6, truncations: 0 }, flips));
    const cut = new ChangeTally();
    for (const _ of everyTruncation(again, { flips: 0, truncations: 4 }, cut));
    expect([...flips.failures, ...cut.failures]).to.deep.equal([]);
    const only = (region: Region): string[] => [...(flips.byRegion.get(region)?.keys() ?? [])];
    for (const region of ["batch header", "record header", "body"] as const)
      expect(only(region), region).to.deep.equal(["corrupt"]);
    expect(only("unproven batch")).to.deep.equal(["torn"]);
    expect(only("behind")).to.deep.equal(["harmless"]);
    expect(flips.mended).to.equal(flips.count("corrupt"));
    expect(cut.count("torn")).to.equal(0);
    expect(cut.count("refused")).to.be.greaterThan(10);
    expect(cut.count("harmless", "behind")).to.be.greaterThan(2);
  });

  it("detect a store that returns data that was not written", () => {
    const other = { ...last, entries: [...last.entries.slice(0, -1), ...last.entries.slice(0, 1)] };
    const disk = changed(last, { kind: "flip", offset: 65_535, bit: 0 });
    expect(() => classify(other, disk, false)).to.throw(/written/);
  });
});
