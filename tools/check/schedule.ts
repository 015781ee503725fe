import { inParallel } from "#prod/platform/process/worker-pool";
import { Runner, type RunnerOptions } from "./runner.ts";
import { groupName, type Outcome, type Step } from "./step.ts";

/** Tests have this many ranges of ports; see tools/harness/free-ports.ts. */
export const jobsMax = 4;
const mutantsPerBatch = 12;

/**
 * Removes from the queue what a runner should do next: one step, several mutants, or nothing.
 * @param isBackground it takes only simulations, which have no limits on real time.
 */
export function takeNext(queue: Step[], running: readonly Step[], isBackground: boolean): Step[] {
  // These tests share Maven's downloads and compiled classes, and several JVMs keep a machine busy.
  const usesJava = (step: Step): boolean => groupName(step).startsWith("interop");
  const at = queue.findIndex((step) =>
    isBackground
      ? ["scenario", "mutant"].includes(step.action.type)
      : !(usesJava(step) && running.some(usesJava)),
  );
  if (at < 0) return [];
  let mutants = 0;
  while (mutants < mutantsPerBatch && queue[at + mutants]?.action.type === "mutant") mutants += 1;
  return queue.splice(at, Math.max(1, mutants));
}

/** Runs the steps on `jobs` runners. If there are several, one more uses the time in which tests wait. */
export async function runSteps(
  steps: readonly Step[],
  { jobs, ...options }: Omit<RunnerOptions, "number"> & { readonly jobs: number },
  onOutcome: (step: Step, outcome: Outcome, seconds: number) => void,
): Promise<void> {
  const queue = [...steps];
  const running: Step[][] = [];
  await inParallel(jobs > 1 ? jobs + 1 : 1, async (number) => {
    const isBackground = number === jobs;
    const runner = new Runner({ ...options, number, isBackground });
    try {
      while (!options.signal.aborted) {
        running[number] = [];
        const batch = takeNext(queue, running.flat(), isBackground);
        if (batch[0] === undefined) return;
        running[number] = batch;
        const startedAt = performance.now();
        const mutants = batch.flatMap(({ action }) => (action.type === "mutant" ? action.mutant : []));
        const outcomes = mutants.length > 0 ? await runner.runMutants(mutants) : [await runner.run(batch[0])];
        const seconds = (performance.now() - startedAt) / 1_000 / batch.length;
        for (const [at, outcome] of outcomes.entries()) {
          // An interrupted step has neither passed nor failed, but a mutant that was found stays found.
          const isKnown = !options.signal.aborted || (mutants.length > 0 && outcome.failed === 0);
          if (isKnown) onOutcome(batch[at] as Step, outcome, seconds);
        }
      }
    } finally {
      await runner.close();
    }
  });
}
