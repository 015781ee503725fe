import { expect } from "chai";
import * as fc from "fast-check";
import { searchOrder, Trial, type TrialOutcome } from "#mutants/trial";

const unnoticed: TrialOutcome = { kind: "unnoticed", checker: "", verdict: "pass" };
const detected: TrialOutcome = {
  kind: "detected",
  checker: "log-matching",
  verdict: "safety",
  message: "two logs differ",
};
const hung: TrialOutcome = { kind: "hung", checker: "", verdict: "hung" };

/** Takes and records runs one by one until the trial is decided. @returns the runs as text. */
function carryOut(trial: Trial, outcomeOf: (run: string) => TrialOutcome): string[] {
  const runs: string[] = [];
  for (let taken = trial.take(); taken !== undefined; taken = trial.take()) {
    const { scenario, seed, assertions } = taken.run;
    const run = `${scenario} ${seed}${assertions ? " asserting" : ""}`;
    runs.push(run);
    trial.record(taken.number, outcomeOf(run));
  }
  return runs;
}

function wideTrial(scenarios: string[], scenario: string | undefined, seeds: number): Trial {
  return new Trial(searchOrder({ scenario }, { isWide: true, scenarios, seeds }));
}

describe("a mutant's trial", () => {
  it("counts a detection only within its budget of CPU time, whatever its seeds", () => {
    const found = [29, 30].map((cpuSeconds) => {
      const trial = new Trial(searchOrder({ scenario: "a" }, { scenarios: ["a"], cpuSeconds }), cpuSeconds);
      carryOut(trial, (run) => ({ ...(run === "a 15" ? detected : unnoticed), cpuSeconds: 2 }));
      return trial.detection?.runs;
    });
    expect(found).to.deep.equal([undefined, 15]);
  });

  it("runs seed 1 of every scenario, then seed 2, and all again with assertions on", () => {
    const trial = wideTrial(["a", "b", "c"], undefined, 2);
    expect(carryOut(trial, () => unnoticed)).to.deep.equal([
      ...["a 1", "b 1", "c 1", "a 2", "b 2", "c 2"],
      ...["a 1", "b 1", "c 1", "a 2", "b 2", "c 2"].map((run) => `${run} asserting`),
    ]);
    expect(trial.decided).to.equal(true);
    expect(trial.detection).to.equal(undefined);
    expect(trial.runs).to.equal(12);
  });

  it("runs twelve seeds of the mutant's own scenario for every one of the others, and none twice", () => {
    const trial = wideTrial(["a", "b", "c"], "b", 13);
    const runs = carryOut(trial, () => unnoticed);
    const ownFirst = Array.from({ length: 12 }, (_, n) => `b ${n + 1}`);
    expect(runs.slice(0, 19)).to.deep.equal([
      ...[...ownFirst, "a 1", "c 1"],
      ...["b 13", "a 2", "c 2"],
      ...["a 3", "c 3"],
    ]);
    expect(runs).to.have.length(78);
    expect(new Set(runs).size).to.equal(78);
  });

  it("runs only the mutant's scenario, and ends with its budget", () => {
    const runs = (mutant: object, seeds?: number): string[] =>
      carryOut(
        new Trial(searchOrder(mutant, { isWide: false, scenarios: ["a", "b"], seeds })),
        () => unnoticed,
      );
    const seedsOfB = (length: number): string[] => Array.from({ length }, (_, n) => `b ${n + 1}`);
    expect(runs({ scenario: "b" })).to.deep.equal(seedsOfB(500));
    expect(runs({ scenario: "b", seeds: 30 })).to.deep.equal(seedsOfB(30));
    expect(runs({ scenario: "b", seeds: 30 }, 2)).to.deep.equal(seedsOfB(2));
    expect(runs({ scenario: "b", seeds: 1, assertions: true })).to.deep.equal(["b 1 asserting"]);
    expect(runs({ seeds: 1 })).to.deep.equal(["a 1", "b 1", "a 1 asserting", "b 1 asserting"]);
  });

  it("ignores an own scenario that is not in the list", () => {
    expect(carryOut(wideTrial(["a"], "b", 1), () => unnoticed)).to.deep.equal(["a 1", "a 1 asserting"]);
  });

  it("ends at the first detection and counts the runs up to it", () => {
    const trial = wideTrial(["a", "b"], undefined, 5);
    expect(carryOut(trial, (run) => (run === "b 2" ? detected : unnoticed))).to.deep.equal([
      "a 1",
      "b 1",
      "a 2",
      "b 2",
    ]);
    expect(trial.detection).to.deep.equal({
      run: { scenario: "b", seed: 2, assertions: false },
      runs: 4,
      checker: "log-matching",
      verdict: "safety",
      message: "two logs differ",
    });
  });

  it("gives up on a program that hangs three times, and does not count that as a detection", () => {
    const trial = wideTrial(["a"], undefined, 500);
    expect(carryOut(trial, () => hung)).to.have.length(3);
    expect(trial.givenUp).to.equal("hung");
    expect(trial.detection).to.equal(undefined);
  });

  it("finds the same detection after the same number of runs, for any worker count and completion order", async () => {
    await fc.assert(
      fc.property(
        fc.uniqueArray(fc.nat(39), { maxLength: 4 }),
        fc.array(fc.nat(), { minLength: 200, maxLength: 200 }),
        fc.integer({ min: 1, max: 8 }),
        (detections, picks, workers) => {
          const trial = wideTrial(["a", "b"], undefined, 10);
          const inFlight: number[] = [];
          for (const pick of picks) {
            while (inFlight.length < workers) {
              const taken = trial.take();
              if (taken === undefined) break;
              inFlight.push(taken.number);
            }
            if (inFlight.length === 0) break;
            const [number] = inFlight.splice(pick % inFlight.length, 1);
            trial.record(number as number, detections.includes(number as number) ? detected : unnoticed);
          }
          expect(trial.decided).to.equal(true);
          expect(trial.runs).to.equal(detections.length === 0 ? 40 : Math.min(...detections) + 1);
        },
      ),
    );
  });
});
