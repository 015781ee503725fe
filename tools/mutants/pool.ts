import { setMaxListeners } from "node:events";
import { UsageError } from "#prod/platform/process/usage-error";
import { inParallel } from "#prod/platform/process/worker-pool";
import { editsOf } from "./edits.ts";
import type { Mutant } from "./mutant.ts";
import { type MutantResult, type ShrunkResult, shrunkText } from "./result.ts";
import { Runner } from "./runner.ts";
import { Scratch } from "./scratch.ts";
import { shrinkInCopy } from "./shrink.ts";
import { type SearchOptions, searchOrder, Trial, type TrialOutcome, type TrialRun } from "./trial.ts";
import type { EditedFile } from "./type-check.ts";

export interface PoolOptions {
  readonly repository: string;
  readonly search: SearchOptions;
  readonly jobs: number;
  /** Runs each mutant in its own process. */
  readonly isolate: boolean;
  /** Keeps the scratch copy of each mutant that was found, for inspection. */
  readonly keep: boolean;
  /** Shrinks the run that found a mutant. */
  readonly shrink: boolean;
  /** Prints one line of progress. */
  readonly log: (line: string) => void;
}

/** A mutant in its own process gets this many runs in a row, because a new process starts slowly. */
const isolatedRunsPerTurn = 12;

/** A mutant that is being tested. Several workers may run its seeds in parallel. */
interface Task {
  readonly edit: EditedFile;
  readonly trial: Trial;
  /** The number of its switch in the shared copy. Undefined if it runs in its own copy. */
  readonly switchNumber: number | undefined;
  ownCopy?: Scratch;
  workers: number;
  elapsedMs: number;
}

/**
 * Tests many mutants, `jobs` runs at a time. Each worker has a process that can switch between the mutants.
 * The mutant with the fewest runs is next, so one that is hard to find does not delay the others.
 */
export class MutantPool {
  private readonly options: PoolOptions;
  private readonly results = new Map<string, MutantResult>();
  private readonly tasks = new Set<Task>();
  private readonly scratches = new Set<Scratch>();
  /** Whether the unmutated program passes each run that detected something. */
  private readonly baselineResults = new Map<string, Promise<boolean>>();
  private readonly stopped = new AbortController();

  constructor(options: PoolOptions) {
    this.options = options;
    setMaxListeners(0, this.stopped.signal);
  }

  /** @returns a result for each mutant, by name. */
  async run(mutants: readonly Mutant[]): Promise<ReadonlyMap<string, MutantResult>> {
    if (mutants.length === 0) return this.results;
    try {
      const shared = await this.prepare(mutants);
      await inParallel(this.options.jobs, () => this.work(shared));
    } catch (error) {
      // An interrupt also kills the child processes, so their failure means nothing.
      if (!this.stopped.signal.aborted) throw error;
    } finally {
      this.stop();
      for (const scratch of this.scratches) scratch.remove();
    }
    return this.results;
  }

  /** Stops every run in progress. `run` then returns the results so far. */
  stop(): void {
    this.stopped.abort();
  }

  /** Creates the tasks. @returns the runner of the shared copy. */
  private async prepare(mutants: readonly Mutant[]): Promise<Runner> {
    const { repository, search, isolate } = this.options;
    const edits: EditedFile[] = [];
    for (const [name, edit] of await editsOf(repository, mutants)) {
      if (typeof edit === "string") this.notFound(name, "invalid", `: ${edit}`);
      else edits.push(edit);
    }
    this.stopped.signal.throwIfAborted();
    const shared = this.newScratch();
    const switched = shared.injectSwitched(repository, isolate ? [] : edits);
    const runner = new Runner(shared.root, this.stopped.signal);
    const reachedAtLoad = await runner.reachedAtLoad();
    if (reachedAtLoad === undefined) throw new UsageError("the program without a mutant does not start");
    // Code that runs while the modules load has had its effect before a switch can be turned on.
    for (const number of reachedAtLoad) switched.delete(number);
    for (const [number, edit] of edits.entries()) {
      const trial = new Trial(
        searchOrder(mutants.find(({ name }) => name === edit.name) ?? {}, search),
        search.cpuSeconds,
      );
      const switchNumber = switched.has(number) ? number : undefined;
      this.tasks.add({ edit, trial, switchNumber, workers: 0, elapsedMs: 0 });
    }
    return runner;
  }

  private async work(shared: Runner): Promise<void> {
    for (
      let task = this.nextTask();
      task !== undefined && !this.stopped.signal.aborted;
      task = this.nextTask()
    ) {
      const startedAt = performance.now();
      task.workers += 1;
      if (task.switchNumber === undefined) await this.runIsolated(task, shared);
      else await this.runOnce(task, shared, shared);
      task.workers -= 1;
      task.elapsedMs += performance.now() - startedAt;
      if (task.workers === 0 && task.trial.decided) await this.finish(task);
    }
  }

  private nextTask(): Task | undefined {
    const open = [...this.tasks].filter(({ trial }) => trial.canTake);
    return open.sort((a, b) => a.workers - b.workers || a.trial.begun - b.trial.begun)[0];
  }

  private async runIsolated(task: Task, shared: Runner): Promise<void> {
    const runner = new Runner(this.ownCopyOf(task).root, this.stopped.signal);
    for (let n = 0; n < isolatedRunsPerTurn && task.trial.canTake; n++)
      await this.runOnce(task, runner, shared);
    runner.stop();
  }

  /** A detection counts only if the unmutated program passes the same run. */
  private async runOnce({ edit, trial, switchNumber }: Task, runner: Runner, shared: Runner): Promise<void> {
    const { number, run } = trial.take() as { number: number; run: TrialRun };
    let outcome: TrialOutcome = await runner.run(run, switchNumber);
    if (outcome.kind === "detected" && !(await this.passesUnmutated(run, shared))) {
      this.options.log(
        `${edit.name}: ${run.scenario} seed ${run.seed} fails without the mutant too, so ${outcome.checker} is not counted`,
      );
      outcome = { ...outcome, kind: "unnoticed" };
    }
    trial.record(number, outcome);
  }

  private passesUnmutated({ scenario, seed, assertions }: TrialRun, shared: Runner): Promise<boolean> {
    const run = { scenario, seed, assertions };
    return this.baselineResults.getOrInsertComputed(JSON.stringify(run), () =>
      shared.run(run).then(({ verdict }) => verdict === "pass"),
    );
  }

  private async finish(task: Task): Promise<void> {
    const { edit, trial } = task;
    const { name } = edit;
    this.tasks.delete(task);
    const { detection, runs } = trial;
    const seconds = Math.round(task.elapsedMs / 10) / 100;
    const cpuSeconds = Math.round(trial.cpuSeconds * 100) / 100;
    if (detection === undefined) {
      this.notFound(name, trial.givenUp || "survived", ` after ${runs} runs`, {
        seeds: runs,
        seconds,
        cpuSeconds,
      });
    } else {
      const { run, checker, verdict, message } = detection;
      const assertions = run.assertions ? ", with core's assertions on" : "";
      this.options.log(
        `${name}: ${detection.checker} in ${run.scenario} seed ${run.seed}, run ${runs}${assertions}\n  ${message}`,
      );
      const shrunk = this.options.shrink ? { shrunk: await this.shrunk(this.ownCopyOf(task), run) } : {};
      const { scenario } = run;
      this.results.set(name, {
        name,
        found: true,
        scenario,
        seeds: runs,
        checker,
        verdict,
        ...shrunk,
        seconds,
        cpuSeconds,
      });
      if (this.options.keep) return this.keepCopy(this.ownCopyOf(task), run);
    }
    if (task.ownCopy !== undefined && this.scratches.delete(task.ownCopy)) task.ownCopy.remove();
  }

  private notFound(
    name: string,
    verdict: string,
    detail: string,
    cost = { seeds: 0, seconds: 0, cpuSeconds: 0 },
  ): void {
    this.options.log(`${name}: ${verdict}${detail}`);
    this.results.set(name, { name, found: false, scenario: null, checker: null, verdict, ...cost });
  }

  private async shrunk(scratch: Scratch, run: TrialRun): Promise<ShrunkResult | null> {
    const shrunk = await shrinkInCopy(scratch.root, run, this.stopped.signal);
    this.options.log(shrunk === null ? "  shrinking failed" : `  shrunk: ${shrunkText(shrunk)}`);
    return shrunk;
  }

  private newScratch(): Scratch {
    const scratch = new Scratch(this.options.repository);
    this.scratches.add(scratch);
    return scratch;
  }

  private ownCopyOf(task: Task): Scratch {
    if (task.ownCopy === undefined) {
      task.ownCopy = this.newScratch();
      task.ownCopy.inject(task.edit);
    }
    return task.ownCopy;
  }

  private keepCopy(scratch: Scratch, { scenario, seed, assertions }: TrialRun): void {
    this.scratches.delete(scratch);
    const command = `node dist/cli/quorumlog.js sim --seed ${seed} --scenario ${scenario}${assertions ? "" : " --no-assertions"}`;
    this.options.log(`  its copy is kept in ${scratch.root}; to repeat the run there: ${command}`);
  }
}
