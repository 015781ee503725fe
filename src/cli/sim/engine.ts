import * as v8 from "node:v8";

/** A process that runs more seeds than this may recover the cost of V8's default inlining. */
const shortBatchSeedsMax = 50;

/**
 * Makes V8 inline less in this process, which changes no result. A run uses thousands of
 * functions, none of them dominant, and the optimizing compiler took over 40% of the CPU time of a first run.
 * Later versions of Node.js have other compiler tiers and keep their defaults.
 */
export function tuneCompiler(seeds: number): void {
  if (seeds > shortBatchSeedsMax || !process.versions.v8.startsWith("11.")) return;
  v8.setFlagsFromString("--max-inlined-bytecode-size=100");
  v8.setFlagsFromString("--max-inlined-bytecode-size-cumulative=100");
}
