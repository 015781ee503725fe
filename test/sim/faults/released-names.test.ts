import { expect } from "chai";
import { formatDecisionFile, parseDecisionFile } from "#explain/decision-file";
import { propertyOf } from "#explain/story/properties";
import { parseOverrides } from "#sim/faults/overrides";
import { checkerAliases, faultAliases } from "#sim/faults/released-names";
import { checkerName, knobs, noWorkload, runSeed, second } from "#sim/index";
import { standardLoad } from "#sim/models/log/workload/loads";

const calm = {
  name: "calm",
  summary: "",
  nodes: [3],
  duration: 5 * second,
  budget: "recoverable",
  workload: noWorkload,
  faults: {},
};
const interval = { min: second, max: second };

describe("the names that faults and checkers had in 0.3", () => {
  it("are accepted by overrides, and name the same knobs", () => {
    for (const [alias, name] of Object.entries(faultAliases)) {
      expect(parseOverrides({ [`nemesis.${alias}`]: "2s" })).to.deep.equal({
        [`nemesis.${name}`]: 2 * second,
      });
      expect(knobs[`nemesis.${alias}`].about).to.equal(knobs[`nemesis.${name}`].about);
    }
  });

  it("give the same run in a scenario, and can be read from its result", () => {
    const released = runSeed({ ...calm, disturbances: { orderlyRestart: interval } }, 1);
    const standard = runSeed({ ...calm, disturbances: { gracefulRestart: interval } }, 1);
    expect(released.traceHash).to.equal(standard.traceHash);
    expect(released.disturbances.orderlyRestart).to.be.greaterThan(0);
    expect(released.settings["nemesis.orderlyRestart"]).to.equal(second);
    expect(Object.keys(released.disturbances)).to.deep.equal(["gracefulRestart"]);
  });

  it("are accepted among the settings of a scenario and of a saved run", () => {
    const result = runSeed({ ...calm, faults: { "nemesis.orderlyRestart": second } }, 1);
    const saved = formatDecisionFile(result, { scenario: "calm", durationMicros: calm.duration });
    const { settings } = parseDecisionFile(
      saved.replace("nemesis.gracefulRestart", "nemesis.orderlyRestart"),
    );
    expect(settings["nemesis.gracefulRestart"]).to.equal(second);
  });

  it("stay in the violations that programs receive", () => {
    const createService = () => ({
      roles: {},
      acked: 0,
      start() {},
      finish() {},
      waitingFor: () => "a reply",
    });
    const { violation } = runSeed({ ...calm, nodes: [], createService }, 1);
    expect(violation.checker).to.equal("service-rests");
    expect(checkerName(violation)).to.equal("service-quiesces");
    expect(propertyOf(violation)).to.equal(propertyOf({ checker: "service-quiesces", message: "" }));
  });

  it("belong to checkers that exist", () => {
    for (const checker of checkerAliases.keys())
      expect(propertyOf({ checker, message: "" }).sentence).to.not.equal(checker);
  });
});

describe("the released faults that only swarm uses @slow", () => {
  const often = { min: second / 2, max: second };
  const situations = {
    lateTransfer: {},
    isolateTransferee: {},
    firstEntriesLag: {},
    crashDuringTruncation: { partition: { ...often, kinds: ["old-leader"] } },
    repairError: { corruptLog: often },
    loseRepair: { corruptLog: often },
  };
  for (const [name, others] of Object.entries(situations))
    it(`${name} is injected`, () => {
      const disturbances = { ...others, [name]: often };
      const workload = { ...standardLoad, transferEvery: 2 * second };
      const result = runSeed({ ...calm, duration: 20 * second, workload, disturbances }, 1);
      expect(result.violation).to.equal(undefined);
      expect(result.disturbances[name]).to.be.greaterThan(0);
    });
});
