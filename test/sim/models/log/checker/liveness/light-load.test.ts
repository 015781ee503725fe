import { expect } from "chai";
import { runSeed } from "#sim/run-seed";
import { calm, second } from "../../../../support/calm.ts";

describe("the check of progress after healing", () => {
  it("passes although the load is too light to append before the deadline", () => {
    const workload = { ...calm.workload, appendsPerSecond: 0.001 };
    const result = runSeed({ ...calm, duration: second, workload }, 1);
    expect([result.verdict, result.acked]).to.deep.equal(["pass", workload.clients]);
  });
});
