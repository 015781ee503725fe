import { expect } from "chai";
import { millisecond, second } from "#core/base/units";
import { ledger } from "#scenarios/ledger";
import { standardLoad } from "#sim/models/log/workload/loads";
import { runSeed } from "#sim/run-seed";
import { calm } from "../support/calm.ts";

const scenario = {
  ...calm,
  name: "interleaved",
  summary: "only single steps are faulty",
  duration: 4 * second,
  workload: { ...standardLoad, clients: 1, appendsPerSecond: 10 },
  disturbances: { interleave: { min: 100 * millisecond, max: 300 * millisecond } },
};

/** The events while one step is held, one second or more into the run. */
function eventsDuring(value, base = scenario, seed = 1) {
  const events = [];
  const decisions = [{ kind: "interleave", key: "interleave#8", value }];
  const { violation } = runSeed(base, seed, { decisions, listener: ({ event }) => events.push(event) });
  expect(violation).to.equal(undefined);
  const [from, to] = ["hold", "release"].map((name) => events.findIndex(({ fault }) => fault === name));
  expect(from).to.be.within(0, to);
  return events.slice(from, to);
}

const choices = ({ decisions }) =>
  decisions.filter(({ kind }) => kind === "interleave").map(({ value }) => value);

describe("the fault interleave", function () {
  this.timeout(120_000);

  it("replays from its decisions", () => {
    const recorded = runSeed(scenario, 1, { decisions: "record" });
    expect(choices(recorded)).to.have.length.above(2);
    expect(runSeed(scenario, 1, { decisions: recorded.decisions }).traceHash).to.equal(recorded.traceHash);
  });

  it("tries no pair of site and interference twice in consecutive seeds @slow", () => {
    const pairs = [1, 2, 3].flatMap((seed) => choices(runSeed(scenario, seed, { decisions: "record" })));
    expect(new Set(pairs).size).to.equal(pairs.length).and.to.be.above(10);
  });

  it("holds a message while the leader changes and changes back, whatever the timing @slow", () => {
    for (const seed of [1, 2]) {
      const events = eventsDuring("change-leader-and-back: send heartbeat", scenario, seed);
      const leaders = events.filter(({ role }) => role === "leader").map(({ node }) => node);
      expect(leaders[0]).not.to.equal(events[0].node);
      expect(leaders.at(-1)).to.equal(events[0].node);
    }
  });

  it("holds a writer's request while another client works on its ledger @slow", () => {
    const { disturbances, duration } = scenario;
    const events = eventsDuring("compete: send bookkeeper after it creates", {
      ...ledger,
      regimes: [],
      disturbances,
      duration,
    });
    const actions = events.filter(({ node }) => /^c/.test(node)).map(({ action }) => action);
    expect(actions.join()).to.match(/starts to recover|deletes/);
  });
});
