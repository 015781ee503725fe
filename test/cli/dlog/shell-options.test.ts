import { expect } from "chai";
import * as fc from "fast-check";
import { readDashOptions } from "#cli/command/options";
import { ledgerIdOf, ledgerIdText } from "#cli/dlog/bk-command";
import { parseDlsn } from "#cli/dlog/tool-command";
import { dlsnText } from "#core/stream/dlsn";

const formats = ["long", "hex", "uuid"] as const;

describe("options of the shells", () => {
  it("a ledger id round-trips through each of BookKeeper's formats", async () => {
    expect(ledgerIdText(123456789012n, "hex")).to.equal("1cbe991a14");
    expect(ledgerIdText(123456789012n, "uuid")).to.equal("00000000-0000-0000-0000-001cbe991a14");
    await fc.assert(
      fc.property(fc.bigInt(0n, 2n ** 63n - 1n), fc.constantFrom(...formats), (id, format) => {
        expect(ledgerIdOf(ledgerIdText(id, format), format)).to.equal(id);
      }),
    );
    for (const bad of ["", "-1", "zz", "1.5", "9223372036854775808"])
      expect(() => ledgerIdOf(bad, "long"), bad).to.throw("-l is");
  });

  it("a stream position is parsed both as typed and as printed", () => {
    const place = { segment: 3, entryId: 14, slot: 1 };
    for (const text of ["3,14,1", "3, 14, 1", dlsnText(place)])
      expect(parseDlsn(text, "-dlsn"), text).to.deep.equal(place);
    for (const bad of ["", "x", "1,2", "1,2,3,4", "1,-2,3", "1,2,1e3"])
      expect(() => parseDlsn(bad, "-dlsn"), bad).to.throw("-dlsn is");
  });

  it("accepts short and long names, with one dash or two, and refuses others", () => {
    const known = [
      { short: "fe", long: "firstEntryId", value: "number", about: "" },
      { short: "m", long: "msg", about: "" },
    ];
    for (const spelling of ["-fe 7 -m", "--firstentryid=7 --msg", "-firstEntryId 7 -msg"]) {
      const { options, rest } = readDashOptions(known, [...spelling.split(" "), "more"]);
      expect([...options], spelling).to.deep.equal([
        ["fe", "7"],
        ["m", ""],
      ]);
      expect(rest).to.deep.equal(["more"]);
    }
    // Lines that the guide ends with two backslashes: first joined by the user who pasted them, then alone.
    expect(readDashOptions(known, ["\\", "-m", "\\", "more"]).rest).to.deep.equal(["more"]);
    expect(() => readDashOptions(known, ["\\"])).to.throw("this line ends in two backslashes");
    expect(() => readDashOptions(known, ["-x"])).to.throw("unknown option -x");
    expect(() => readDashOptions(known, ["-fe"])).to.throw("takes a value");
  });
});
