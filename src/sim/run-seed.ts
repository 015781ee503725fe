import type { RunOptions, RunResult, Scenario } from "./engine/scenario.ts";
import { SimRun } from "./run.ts";

/**
 * Simulates one scenario with one seed, from start to verdict. Pure: the same arguments give the same result,
 * whatever ran before.
 * @throws SettingError for an unknown or invalid override.
 * @throws TypeError if a custom service uses promises, which would resolve only after the run is over.
 */
export function runSeed(scenario: Scenario, seed: number, options: RunOptions = {}): RunResult {
  const run = new SimRun(scenario, seed, options);
  const promises = new PromiseWatch();
  try {
    run.advance();
  } finally {
    promises.stop();
  }
  if (promises.created)
    throw new TypeError(
      `${scenario.name}: the service uses promises, and runSeed does not wait for them. Use new SimRun(scenario, seed, options) and let them resolve after each run.advance(1), as docs/simulate/scenarios.md shows.`,
    );
  return run.result();
}

interface AsyncHooks {
  createHook(callbacks: { init(id: number, type: string): void }): { enable(): void; disable(): void };
}

/** Detects whether any promise is created. Works only in Node.js. */
class PromiseWatch {
  created = false;
  private readonly hook: ReturnType<AsyncHooks["createHook"]> | undefined;

  constructor() {
    const { process } = globalThis as { process?: { getBuiltinModule?(name: string): unknown } };
    const hooks = process?.getBuiltinModule?.("node:async_hooks") as AsyncHooks | undefined;
    this.hook = hooks?.createHook({
      init: (_, type) => {
        if (type === "PROMISE") this.created = true;
      },
    });
    this.hook?.enable();
  }

  stop(): void {
    this.hook?.disable();
  }
}
