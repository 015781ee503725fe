import type { ShrunkResult } from "./result.ts";
import { runNode } from "./run-node.ts";
import type { TrialRun } from "./trial.ts";

/** The fields of `quorumlog sim --json` that are used here. */
interface SimOutput {
  readonly violation?: { readonly checker: string } | null;
  readonly shrunk?: {
    readonly faults: number;
    readonly machines: number;
    readonly minimal: boolean;
    readonly decisions: string;
    readonly seconds: number;
  };
}

/**
 * Shrinks the run that found a mutant and replays the result, through the command line of the mutant's copy.
 * @returns null if the run could not be shrunk, or the shrunk run does not fail on replay.
 */
export async function shrinkInCopy(
  root: string,
  { scenario, seed, assertions }: TrialRun,
  signal: AbortSignal,
): Promise<ShrunkResult | null> {
  const command = ["dist/cli/quorumlog.js", "sim", "--json", ...(assertions ? [] : ["--no-assertions"])];
  const sim = async (...args: string[]): Promise<SimOutput> => {
    const { stdout } = await runNode([...command, ...args], root, { signal });
    return stdout.endsWith("}\n") ? JSON.parse(stdout) : {};
  };
  const { shrunk } = await sim("--scenario", scenario, "--seed", String(seed), "--shrink");
  if (shrunk === undefined) return null;
  const { decisions, faults, machines, minimal, seconds } = shrunk;
  const { violation } = await sim("--replay", decisions);
  return violation ? { faults, machines, minimal, seconds, checker: violation.checker } : null;
}
