import { expect } from "chai";
import { JobChecker } from "#soak/queue/job-checker";
import { attempts, fails, keyOf } from "#soak/queue/plan";

describe("the checker of the soak test queue", () => {
  const all = Array.from({ length: 400 }, (_, job) => job);
  /** Runs each job until it is finished. Jobs 0 and 200 always fail, and 7 precedes 357 in its key. */
  const check = (order: readonly number[], dead = [0, 200], idOf = (job: number) => `id-${job}`) => {
    const checker = new JobChecker(all.length);
    for (const job of all) checker.identify(job, `id-${job}`);
    for (const job of order)
      for (let attempt = 1; attempt <= attempts; attempt++) {
        const run = { job, attempt, id: idOf(job), key: keyOf(job) };
        checker.observe({ kind: "started", ...run });
        checker.observe({ kind: fails(job, attempt) ? "failed" : "completed", ...run });
        if (!fails(job, attempt)) break;
      }
    return { ...checker.counts, violations: checker.verdict(new Set(dead)) };
  };
  const without = (job: number) => all.filter((other) => other !== job);

  it("accepts repeats, and counts them", () => {
    expect(check([...all, 7])).to.deep.include({ violations: [], completed: 398, repeats: 1, failedRuns: 8 });
  });

  it("reports a lost job, a wrong dead letter, a changed id and a broken order", () => {
    const lost = "1 jobs were neither completed nor dead-lettered";
    expect(check(without(5)).violations).to.deep.equal([{ what: lost, jobs: [5] }]);
    expect(check(all, [0]).violations).to.deep.equal([{ what: lost, jobs: [200] }]);
    expect(check(all, [0, 100, 200]).violations[0].jobs).to.deep.equal([100]);
    expect(check(all, [0, 200], (job) => `id-${job || "new"}`).violations).to.deep.equal([
      { what: "1 jobs changed their id", jobs: [0] },
    ]);
    expect(check([...without(7), 7]).violations).to.deep.equal([
      { what: "1 jobs started before their key's predecessor finished", jobs: [357] },
    ]);
  });
});
