/** `npm run check -- --same-traces`. It uses only the command line of a build, which every commit has. */
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { UsageError } from "#prod/platform/process/usage-error";
import { inParallel } from "#prod/platform/process/worker-pool";
import { runNode } from "../mutants/run-node.ts";
import type { Cache } from "./cache.ts";
import type { CheckOptions } from "./check.ts";
import type { Input } from "./tree.ts";

const seeds = ["1", "2", "3"];

/** The verdict and the trace hash of each run, by `SCENARIO seed N`. */
type Traces = Readonly<Record<string, string>>;
type Options = Pick<CheckOptions, "root" | "jobs" | "signal">;

/** Whether equal traces count as proof that a change of this input does not affect the steps of a group. */
export function isCoveredByTraces(group: string, input: Input): boolean {
  if (["lint", "api", "quick"].includes(group)) return false;
  // No compared scenario runs the engine without the log, as `quorumlog/simulate` does.
  if (group === "simulate" && input.includes(":src/sim/engine/")) return false;
  return /:(src\/(core|sim)\/|scenarios\/(?!prod\/))/.test(input);
}

/** @returns the runs whose traces differ between `commit` and the working tree, which must be built. */
export async function differingTraces(commit: string, cache: Cache, options: Options): Promise<string[]> {
  const key = `traces ${commit}`;
  const before = cache.read<Traces | undefined>(key, undefined) ?? (await tracesAt(commit, options));
  if (!options.signal.aborted) cache.write(key, before);
  const now = await tracesOf(options);
  return Object.keys({ ...before, ...now })
    .filter((run) => before[run] !== now[run])
    .map((run) => `${run}: ${before[run] ?? "absent"} before, ${now[run] ?? "absent"} now`)
    .sort();
}

/** Builds the commit in a temporary directory, with the packages of the working tree. */
async function tracesAt(commit: string, options: Options): Promise<Traces> {
  const root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-base-"));
  try {
    execFileSync("git", ["archive", "--output", path.join(root, "base.tar"), commit], { cwd: options.root });
    execFileSync("tar", ["-xf", "base.tar"], { cwd: root });
    fs.symlinkSync(path.join(options.root, "node_modules"), path.join(root, "node_modules"), "junction");
    const { code, output } = await runNode(["scripts/build.mjs"], root, options);
    if (code !== 0) throw new UsageError(`commit ${commit} does not build: ${output.trim()}`);
    return await tracesOf({ ...options, root });
  } finally {
    fs.rmSync(root, { recursive: true, force: true, maxRetries: 3 });
  }
}

async function tracesOf({ root, jobs, signal }: Options): Promise<Traces> {
  const sim = async (...args: string[]) => {
    const command = ["dist/cli/quorumlog.js", "sim", "--json", ...args];
    const { stdout, output } = await runNode(command, root, { signal });
    if (stdout.endsWith("}\n")) return JSON.parse(stdout);
    throw new UsageError(`sim ${args.join(" ")} printed no result in ${root}: ${output.trim()}`);
  };
  // The real commands of the `prod-` scenarios have other traces in each build.
  const runs = ((await sim("--list")).scenarios as { name: string }[])
    .filter(({ name }) => !name.startsWith("prod-"))
    .flatMap(({ name }) => seeds.map((seed) => ({ name, seed })));
  console.error(`Tracing ${runs.length} runs in ${root}.`);
  const traces: Record<string, string> = {};
  await inParallel(jobs, async () => {
    for (let run = runs.shift(); run !== undefined; run = runs.shift()) {
      const { verdict, traceHash } = await sim("--scenario", run.name, "--seed", run.seed, "--no-shrink");
      if (traceHash === undefined) throw new UsageError(`scenario ${run.name} has no trace hash in ${root}`);
      traces[`${run.name} seed ${run.seed}`] = `${verdict} ${traceHash}`;
    }
  });
  return traces;
}
