import { expect } from "chai";
import { mostSerious, replayCommand, verdictExitCodes } from "#cli/sim/sim-report";
import { parseDecisionFile } from "#explain/decision-file";
import { nearest } from "#prod/platform/process/suggest";
import { calmSettings } from "#sim/faults/settings";

describe("verdicts", () => {
  it("have the exit codes of the manual", () => {
    expect(verdictExitCodes).to.deep.equal({
      pass: 0,
      safety: 1,
      liveness: 3,
      nondeterminism: 4,
      crash: 5,
      untested: 6,
    });
  });

  it("are ranked by severity: safety, crash, nondeterminism, liveness", () => {
    expect(mostSerious([])).to.equal("pass");
    expect(mostSerious(["pass", "liveness", "pass"])).to.equal("liveness");
    expect(mostSerious(["liveness", "nondeterminism"])).to.equal("nondeterminism");
    expect(mostSerious(["nondeterminism", "crash", "liveness"])).to.equal("crash");
    expect(mostSerious(["crash", "safety"])).to.equal("safety");
  });
});

describe("replay command", () => {
  const plan = {
    scenario: "failover",
    nodes: undefined,
    duration: undefined,
    overrides: {},
    checkDeterminism: false,
    assertions: true,
  };

  it("holds everything that shaped the run", () => {
    expect(replayCommand(plan, 7)).to.equal("npm run sim -- --seed 7 --scenario failover");
    const shaped = { ...plan, nodes: 5, duration: 2_500_000, overrides: { "network.loss": "0.1" } };
    expect(replayCommand(shaped, 7)).to.equal(
      "npm run sim -- --seed 7 --scenario failover --nodes 5 --duration 2500ms --override network.loss=0.1",
    );
    expect(replayCommand({ ...plan, assertions: false }, 7)).to.match(/ --no-assertions$/);
    expect(replayCommand(plan, 7, "fewer.json")).to.equal(
      "npm run sim -- --seed 7 --scenario failover --replay fewer.json",
    );
  });
});

describe("did you mean", () => {
  const names = ["network.loss", "network.latencyMax", "disk.slow"];

  it("matches a typo, a last segment and a prefix, and nothing else", () => {
    expect(nearest("netwrok.loss", names)).to.equal("network.loss");
    expect(nearest("loss", names)).to.equal("network.loss");
    expect(nearest("disk", names)).to.equal("disk.slow");
    expect(nearest("zzz", names)).to.equal(undefined);
  });
});

describe("decision file", () => {
  it("reports what is wrong with it", () => {
    expect(parseDecisionFile("{")).to.match(/not JSON/);
    expect(parseDecisionFile("[]")).to.match(/format/);
    expect(parseDecisionFile('{"format":1}')).to.equal("scenario is missing");
    const head = '"format":1,"scenario":"x","seed":1,"nodes":3,"durationMicros":1';
    expect(parseDecisionFile(`{${head}}`)).to.equal("decisions is missing");
    expect(parseDecisionFile(`{${head},"decisions":[{"kind":1}]}`)).to.match(/a kind and a key/);
    expect(parseDecisionFile(`{${head},"decisions":[],"settings":{"disk.slow":"x"}}`)).to.match(
      /disk.slow is not a number/,
    );
  });

  it("uses the fault-free value for a setting that is newer than the file", () => {
    const text =
      '{"format":1,"scenario":"x","seed":1,"nodes":3,"durationMicros":1,"decisions":[],"settings":{"disk.slow":0.5}}';
    expect(parseDecisionFile(text)).to.have.deep.property("settings", {
      ...calmSettings(),
      "disk.slow": 0.5,
    });
  });
});
