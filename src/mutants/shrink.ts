import { spawn } from "node:child_process";
import type { ShrunkResult } from "./result.ts";
import type { TrialRun } from "./trial.ts";

/** The fields of `quorumlog sim --json` that are used here. */
interface SimOutput {
  readonly violation?: { readonly checker: string };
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
 */
export class MutantShrinker {
  private readonly root: string;
  private readonly stopped = new AbortController();

  constructor(root: string) {
    this.root = root;
  }

  stop(): void {
    this.stopped.abort();
  }

  /** @returns undefined if the run could not be shrunk, or the shrunk run does not fail on replay. */
  async run({ scenario, seed, assertions }: TrialRun): Promise<ShrunkResult | undefined> {
    const always = ["--json", ...(assertions ? [] : ["--no-assertions"])];
    const found = await this.sim(["--scenario", scenario, "--seed", String(seed), "--shrink", ...always]);
    if (found?.shrunk === undefined) return undefined;
    const { decisions, faults, machines, minimal, seconds } = found.shrunk;
    const again = await this.sim(["--replay", decisions, ...always]);
    if (again?.violation === undefined) return undefined;
    return { faults, machines, minimal, seconds, checker: again.violation.checker };
  }

  private sim(args: readonly string[]): Promise<SimOutput | undefined> {
    return new Promise((resolve) => {
      const child = spawn(process.execPath, ["dist/cli/quorumlog.js", "sim", ...args], {
        cwd: this.root,
        stdio: ["ignore", "pipe", "ignore"],
        signal: this.stopped.signal,
      });
      let output = "";
      child.stdout.on("data", (chunk: Buffer) => {
        output += chunk.toString("utf8");
      });
      child.once("error", () => resolve(undefined));
      child.once("close", () => resolve(parsed(output)));
    });
  }
}

function parsed(output: string): SimOutput | undefined {
  try {
    return JSON.parse(output) as SimOutput;
  } catch {
    return undefined;
  }
}
