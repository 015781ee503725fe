import * as fs from "node:fs";
import { SimulationError, simulate } from "#simulate/simulate";
import { createProject } from "../../support/simulate-project.ts";

/** Runs the suite's tests in a temporary project. @returns `simulate` with small defaults. */
export function inProject(files: Readonly<Record<string, string>> = {}) {
  const cwd = process.cwd();
  let root: string;
  before(() => {
    root = createProject(files);
    process.chdir(root);
  });
  after(() => {
    process.chdir(cwd);
    fs.rmSync(root, { recursive: true });
  });
  const run = (options: object) =>
    simulate({
      root,
      hosts: { a: "counter.cjs" },
      client: "client.mjs",
      seeds: 1,
      seconds: 1,
      shrink: false,
      ...options,
    });
  const failing = async (options: object): Promise<SimulationError> => {
    const result = await run(options).catch((error) => error);
    if (result instanceof SimulationError) return result;
    throw result instanceof Error ? result : new Error("the simulation passed");
  };
  return { run, failing };
}
