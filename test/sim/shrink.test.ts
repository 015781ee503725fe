import { expect } from "chai";
import * as fc from "fast-check";
import { second } from "#core/base/units";
import { calmSettings } from "#sim/faults/settings";
import { type Attempt, type Candidate, type Failure, shrink } from "#sim/shrink/shrink";
import type { Decision } from "#sim/world/decisions";

const strike = (n: number): Decision => ({ kind: "crash-node", key: `crash-node#${n}`, value: "n1 kill" });
const noise = (n: number): Decision => ({ kind: "loss", key: `n0>n1/peer-bulk#${n}` });
const found: Candidate = {
  seed: 7,
  nodes: 5,
  roles: { bookie: 5, reader: 4, clock: 1 },
  duration: 60 * second,
  settings: { ...calmSettings(), "network.latencyMax": 9_000 },
  decisions: [...Array(40).keys()].flatMap((n) => [strike(n), noise(n)]),
};
const room = { seeds: [1, 2, 3, 4, 5, 6, 7, 8], nodes: [3, 5, 7], rolesMin: { bookie: 3, reader: 1 } };

/** Shrinks using a predicate that decides whether a run fails. */
function shrunk(
  fails: (candidate: Attempt) => boolean,
  at = 20 * second,
  runsMax = Number.POSITIVE_INFINITY,
) {
  const trying = shrink(found, at, { ...room, runsMax });
  let runs = 0;
  let broke: Failure | undefined;
  for (;;) {
    const step = trying.next(broke);
    if (step.done === true) return { ...step.value, runs };
    runs += 1;
    const { duration, faultKinds } = step.value;
    // New faults: one per second.
    const decisions = faultKinds
      ? Array.from({ length: duration / second }, (_, n) => strike(n))
      : step.value.decisions;
    broke = fails({ ...step.value, decisions }) ? { at: Math.min(at, duration), decisions } : undefined;
  }
}

describe("shrinking", () => {
  it("leaves exactly the faults that the failure needs, whichever these are", async () => {
    await fc.assert(
      fc.property(fc.uniqueArray(fc.nat({ max: found.decisions.length - 1 }), { maxLength: 4 }), (places) => {
        const needed = places.map((place) => found.decisions[place]);
        const { smallest, minimal } = shrunk(({ decisions }) =>
          needed.every((one) => one !== undefined && decisions.includes(one)),
        );
        expect(smallest.decisions).to.have.members(needed);
        expect(minimal).to.equal(true);
      }),
      { numRuns: 60 },
    );
  });

  it("picks the fewest nodes that the scenario allows, one client and fault-free settings", () => {
    const { smallest } = shrunk(({ nodes }) => nodes >= 2);
    expect(smallest.nodes).to.equal(3);
    expect(smallest.settings).to.deep.equal({ ...calmSettings(), "load.clients": 1 });
  });

  it("picks the fewest machines with which a service works and the failure reproduces", () => {
    const { smallest } = shrunk(({ roles }) => (roles.reader ?? 0) >= 2);
    expect(smallest.roles).to.deep.equal({ bookie: 3, reader: 2, clock: 1 });
  });

  it("keeps what the failure needs besides faults", () => {
    const { smallest } = shrunk(
      ({ nodes, settings }) =>
        nodes === 5 && settings["network.latencyMax"] === 9_000 && settings["load.clients"] !== 1,
    );
    expect(smallest.nodes).to.equal(5);
    expect(smallest.settings).to.include({ "network.latencyMax": 9_000, "load.clients": 2 });
  });

  it("switches to another seed when the first one passes with fewer faults", () => {
    const { smallest } = shrunk(({ seed, decisions }) => decisions.length === 80 || seed === 3);
    expect(smallest).to.include({ seed: 3 }).and.to.have.deep.property("decisions", []);
  });

  it("searches short runs with new faults when no fault can be removed from the first run", () => {
    const { smallest } = shrunk(
      ({ seed, decisions }) =>
        (seed === 7 && decisions.length === 80) || (seed === 5 && decisions.length === 4),
    );
    expect(smallest).to.include({ seed: 5, duration: 4 * second });
    expect(smallest).to.not.have.property("faultKinds");
  });

  it("stops when its budget of runs is spent, and then does not claim a minimal result", () => {
    const needsAll = ({ decisions, duration }) => decisions.length === 80 && duration === 60 * second;
    const { minimal, runs } = shrunk(needsAll, 60 * second, 3);
    expect(minimal).to.equal(false);
    // Most of these runs are shorter than the original.
    expect(runs).to.be.within(3, 8);
    expect(shrunk(needsAll, 60 * second).minimal).to.equal(true);
  });

  it("terminates with its input when nothing can be removed", () => {
    const { smallest, runs } = shrunk(
      (candidate) => candidate.decisions.length === 80 && candidate.seed === 7 && candidate.nodes === 5,
    );
    expect(smallest.decisions).to.deep.equal(found.decisions);
    expect(runs).to.be.lessThan(2_000);
  });
});
