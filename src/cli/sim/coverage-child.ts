import * as fs from "node:fs";
import { Session } from "node:inspector/promises";
import { fileURLToPath } from "node:url";
import { type Coverage, coverageOf } from "../../mutants/coverage/file-coverage.ts";
import type { SimPlan } from "./sim-args.ts";

/** A seed to run, or the request for the coverage of all runs so far. */
export type CoverageRequest = { readonly plan: SimPlan; readonly seed: number } | "coverage";

// The process that runs seeds under V8's coverage. V8 instruments only what it compiles from now on, so the
// simulator is imported afterwards.
const session = new Session();
session.connect();
await session.post("Profiler.enable");
await session.post("Profiler.startPreciseCoverage", { callCount: false, detailed: true });

const core = new URL("../../core/", import.meta.url);
// A file that no scenario imports must count as not executed.
for (const name of fs.readdirSync(core, { recursive: true, encoding: "utf8" }))
  if (name.endsWith(".js")) await import(new URL(name, core).href);
const { runOptionsOf } = await import("./sim-args.ts");
const { simulateSeed } = await import("./sim-seed.ts");
const { findSimulation } = await import("./simulation.ts");

async function takeCoverage(): Promise<Coverage> {
  const { result } = await session.post("Profiler.takePreciseCoverage");
  return new Map(
    result
      .filter(({ url }) => url.startsWith(core.href))
      .map((script) => [
        script.url.slice(core.href.length).replace(/\.js$/, ".ts"),
        coverageOf(fileURLToPath(script.url), script),
      ]),
  );
}

process.on("message", async (request: CoverageRequest) => {
  if (request === "coverage") return void process.send?.(await takeCoverage());
  const { plan, seed } = request;
  const options = { run: runOptionsOf(plan), checkDeterminism: plan.checkDeterminism };
  process.send?.(await simulateSeed(await findSimulation(plan.scenario), seed, options));
});
process.send?.("ready");
