import { expect } from "chai";
import { Untested } from "#cli/sim/untested";

function warningsOf(overrides, ...runs): string {
  const untested = new Untested(overrides);
  const settings = { "nemesis.staleTermResponses": 1, "nemesis.crashNode": 1 };
  for (const run of runs)
    untested.add({
      verdict: "pass",
      acked: 9,
      nodes: 3,
      machines: 3,
      disturbances: {},
      faults: { loss: 1 },
      settings,
      ...run,
    });
  const { write } = process.stderr;
  let printed = "";
  process.stderr.write = (text) => {
    printed += text;
    return true;
  };
  try {
    untested.warn(true);
  } finally {
    process.stderr.write = write;
  }
  return printed;
}

describe("a simulation that passes without testing what was asked", () => {
  it("warns of a requested fault that cannot apply, or that no run has injected", () => {
    expect(warningsOf({ "nemesis.staleTermResponses": "2s" }, {})).to.include("cannot apply");
    expect(warningsOf({ "nemesis.crashNode": "2s" }, {})).to.include("crashNode was never injected");
    expect(warningsOf({ "nemesis.crashNode": "2s" }, {}, { disturbances: { crashNode: 1 } })).to.equal("");
    expect(warningsOf({ "nemesis.crashNode": "0" }, {})).to.equal("");
  });

  it("warns if most runs end before any fault", () => {
    expect(warningsOf({}, {}, { faults: {} }, { faults: {} })).to.include("no fault occurred in 2 of 3");
  });

  it("warns of runs in which no operation succeeded", () => {
    expect(warningsOf({}, {}, { acked: 0 })).to.match(/^Warning: .* in 1 of 2 passing runs/);
    expect(warningsOf({}, { acked: 0 })).to.match(/^Untested: /);
  });
});
