import { expect } from "chai";
import { applyMutant, parseMutant } from "#mutants/mutant";
import { costLines, reportOf, rowOf } from "#mutants/result";

const good = { name: "a-b", file: "src/a.ts", find: "x", replace: "$&", breaks: "b", source: "s" };

function parsed(change: Readonly<Record<string, unknown>>): unknown {
  return parseMutant(JSON.stringify({ ...good, ...change }));
}

describe("mutants", () => {
  it("are read with every field checked", () => {
    expect(parsed({})).to.deep.equal(good);
    expect(parsed({ scenario: "failover" })).to.deep.equal({ ...good, scenario: "failover" });
    expect(parseMutant("{")).to.equal("it is not JSON");
    expect(parseMutant("[]")).to.equal("it is not a JSON object");
    for (const key of Object.keys(good))
      expect(parsed({ [key]: 1 }), key).to.contain(`"${key}" must be a string`);
    expect(parsed({ scenario: 1 })).to.contain('"scenario"');
    for (const seeds of [0, 1.5, "10", null]) expect(parsed({ seeds })).to.contain('"seeds"');
    expect(parsed({ assertions: "yes" })).to.contain('"assertions"');
    expect(parsed({ name: "A b" })).to.contain('"name"');
    expect(parsed({ find: "" })).to.contain('"find"');
    for (const file of ["/etc/passwd", "../src/a.ts", "src/../a.ts", "package.json", "src/a.js"])
      expect(parsed({ file }), file).to.contain('"file"');
  });

  it("are applied as plain text, only if their text occurs exactly once", () => {
    expect(applyMutant(good, "a x b")).to.equal("a $& b");
    expect(applyMutant(good, "a b")).to.equal(undefined);
    expect(applyMutant(good, "x x")).to.equal(undefined);
    expect(applyMutant({ ...good, find: "aba" }, "ababa")).to.equal(undefined);
  });

  it("ignore white space, unless their text occurs exactly", () => {
    const call = { ...good, find: "  f(a, b)", replace: "g()" };
    expect(applyMutant(call, "x = f(\n  a,b\n);")).to.equal("x = g();");
    expect(applyMutant(call, "f(a, b);  f(a, b);")).to.equal("f(a, b);g();");
    expect(applyMutant(call, "f(a,b); f( a, b );")).to.equal(undefined);
  });

  it("are reported with their total CPU time and the 20 most expensive", () => {
    const lines = costLines(Array.from({ length: 30 }, (_, n) => ({ name: `m${n}`, cpuSeconds: n })));
    expect(lines[0]).to.contain("435.0 s");
    expect([lines[1], lines.at(-1)]).to.deep.equal(["    29.0 s  m29", "    10.0 s  m10"]);
  });

  it("count as survivors when they are undetected or invalid", () => {
    const found = {
      name: "a",
      found: true,
      scenario: "failover",
      seeds: 3,
      checker: "monotonic",
      verdict: "safety",
      seconds: 1.25,
    };
    const invalid = {
      name: "b",
      found: false,
      scenario: null,
      seeds: 0,
      checker: null,
      verdict: "invalid",
      seconds: 0,
    };
    const report = reportOf([found, invalid]);
    expect(report.found).to.equal(1);
    expect(report.survived).to.equal(1);
    expect(rowOf(found)).to.deep.equal(["a", "failover", "3", "monotonic", "1.3"]);
    expect(rowOf(invalid)).to.deep.equal(["b", "-", "0", "invalid", "0.0"]);
  });
});
