import { simulate } from "quorumlog/simulate";

const seedsMax = 10;

/** Simulates one seed after another until a run has the fault. @returns the summary of that run. */
export async function simulateWithFault(fault, options) {
  for (let seed = 1; seed <= seedsMax; seed++) {
    const summary = await simulate({ ...options, seed, strict: false });
    if (summary.runs[0].faults[fault] > 0) return summary;
  }
  throw new Error(`none of ${seedsMax} seeds had the fault ${fault}`);
}
