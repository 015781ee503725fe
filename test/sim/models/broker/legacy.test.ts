import { expect } from "chai";
import { BrokerState } from "#core/broker/state/broker-state";
import { Dice } from "#sim/engine/dice";
import { importMaster } from "#sim/models/broker/legacy/import";
import { LegacyMaster } from "#sim/models/broker/legacy/master";
import { ReplicaModel } from "#sim/models/broker/monitor/replica";
import { drawSetup } from "#sim/models/broker/setup";

/** The differences between the imported state and the one that the generated master expects. */
function problemsOfImport(
  seed: number,
  tamper: (state: BrokerState) => void = () => undefined,
): readonly string[] {
  let random = seed;
  const draw = (): number => {
    random = (Math.imul(random, 1_664_525) + 1_013_904_223) >>> 0;
    return random >>> 8;
  };
  const dice = new Dice(draw);
  const setup = { ...drawSetup(dice), legacy: dice.pick(["plain", "dledger"]) };
  const master = new LegacyMaster(dice, setup.legacy === "dledger", 1_700_000_000_000);
  const problems: string[] = [];
  const state = new BrokerState(master.end, setup.capacity);
  state.restore(
    importMaster(master, setup, dice, { now: () => 0, fail: ({ message }) => void problems.push(message) })
      .snapshot,
  );
  tamper(state);
  const history = { initialModel: () => master.expectedState(setup.capacity) };
  new ReplicaModel(
    state,
    history as never,
    (_, about, problem) => void problems.push(`${about}: ${problem}`),
    {} as never,
  ).compare();
  return problems;
}

describe("a generated RocketMQ master", () => {
  it("is imported into the state that it predicts, in both commit log formats", () => {
    for (let seed = 1; seed <= 20; seed++) expect(problemsOfImport(seed), `seed ${seed}`).to.deep.equal([]);
  });

  it("reports a state that differs, and names the object", () => {
    const [problem] = problemsOfImport(1, (state) => state.topics.delete("recent"));
    expect(problem).to.match(/^topic recent: /);
  });
});
