import * as fs from "node:fs";
import { Session } from "node:inspector/promises";
import { fileURLToPath } from "node:url";
import { type Coverage, coverageOf, hasSourceMap } from "./file-coverage.ts";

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
await import("./sim-worker.ts");

async function takeCoverage(): Promise<Coverage> {
  const { result } = await session.post("Profiler.takePreciseCoverage");
  return new Map(
    result
      .filter(({ url }) => url.startsWith(core.href))
      .map((script) => {
        const [file, name] = [fileURLToPath(script.url), script.url.slice(core.href.length)];
        return [hasSourceMap(file) ? name.replace(/\.js$/, ".ts") : name, coverageOf(file, script)];
      }),
  );
}

process.on("message", async (request) => {
  if (request === "coverage") process.send?.(await takeCoverage());
});
