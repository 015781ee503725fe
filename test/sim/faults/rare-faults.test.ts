import { expect } from "chai";
import { formatDecisionFile, parseDecisionFile } from "#explain/decision-file";
import { noWorkload, runSeed, SettingError, second } from "#sim/index";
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

describe("a fault's name", () => {
  it("is refused if it is unknown, so that the run cannot pass without the fault", () => {
    for (const wrong of [{ disturbances: { rot: interval } }, { faults: { "nemesis.rot": second } }])
      expect(() => runSeed({ ...calm, ...wrong }, 1)).to.throw(SettingError, "unknown setting nemesis.rot");
  });

  it("may be that of release 0.3 in a saved run", () => {
    const result = runSeed({ ...calm, faults: { "nemesis.gracefulRestart": second } }, 1);
    const saved = formatDecisionFile(result, { scenario: "calm", durationMicros: calm.duration });
    const { settings } = parseDecisionFile(saved.replace("gracefulRestart", "orderlyRestart"));
    expect(settings["nemesis.gracefulRestart"]).to.equal(second);
  });
});

describe("the faults that only swarm uses @slow", () => {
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
