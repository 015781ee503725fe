import { setTimeout as pause } from "node:timers/promises";
import type { Mutant } from "../../sim/mutant/mutant.ts";
import type { MutantResult, ShrunkResult } from "../../sim/mutant/result.ts";
import { shrunkText } from "../../sim/mutant/result.ts";
import type { TrialOutcome, TrialRun } from "../../sim/mutant/trial.ts";
import { Trial } from "../../sim/mutant/trial.ts";
import { UsageError } from "../command/usage-error.ts";
import { Runner } from "./runner.ts";
import { Scratch } from "./scratch.ts";
import { MutantShrinker } from "./shrink.ts";

export interface PoolOptions {
  readonly repository: string;
  readonly scenarios: readonly string[];
  readonly seedMax: number;
  readonly jobs: number;
  /** Keeps the scratch copy of each mutant that was found, for inspection. */
  readonly keep: boolean;
  /** Shrinks the run that found a mutant. */
  readonly shrink: boolean;
  /** Prints one line of progress. */
  readonly log: (line: string) => void;
}

const idleMs = 50;

/** A mutant that has been injected and is being tested. Several workers may run its seeds in parallel. */
interface Active {
  readonly mutant: Mutant;
  readonly scratch: Scratch;
  readonly trial: Trial;
  readonly startedAt: number;
  workers: number;
}

/**
 * Tests many mutants, `jobs` runs at a time. Each worker starts a new mutant, or joins an active one if none
 * is left.
 */
export class MutantPool {
  private readonly options: PoolOptions;
  private readonly results = new Map<string, MutantResult>();
  private readonly active: Active[] = [];
  private readonly runners = new Set<{ stop(): void }>();
  private readonly scratches = new Set<Scratch>();
  /** Whether the unmutated program passes each run that detected something. */
  private readonly baselineResults = new Map<string, Promise<boolean>>();
  private base: Scratch | undefined;
  private baseRunner: Runner | undefined;
  private waiting: Mutant[] = [];
  private stopped = false;
  /** Mutants that are being injected. An idle worker waits for them. */
  private preparing = 0;

  constructor(options: PoolOptions) {
    this.options = options;
  }

  /** @returns a result for each mutant, by name. */
  async run(mutants: readonly Mutant[]): Promise<ReadonlyMap<string, MutantResult>> {
    if (mutants.length === 0) return this.results;
    this.waiting = [...mutants];
    try {
      this.base = await this.scratchOf(this.options.repository);
      const flaw = await this.base.compile();
      if (flaw !== undefined) throw new UsageError(`the program without a mutant does not compile: ${flaw}`);
      this.baseRunner = this.newRunner(this.base);
      await Promise.all(Array.from({ length: this.options.jobs }, () => this.work()));
    } finally {
      for (const runner of this.runners) runner.stop();
      await Promise.all([...this.scratches].map((scratch) => scratch.remove()));
    }
    return this.results;
  }

  /** Stops every run in progress. `run` then returns the results so far. */
  stop(): void {
    this.stopped = true;
    for (const runner of this.runners) runner.stop();
  }

  private async work(): Promise<void> {
    while (!this.stopped) {
      const mutant = this.waiting.shift();
      const task = mutant === undefined ? this.leastStaffed() : await this.begin(mutant);
      if (task !== undefined) await this.runTrial(task);
      else if (mutant === undefined && this.preparing === 0) return;
      else if (mutant === undefined) await pause(idleMs);
    }
  }

  /** Of the trials with unassigned runs, the one with the fewest workers. */
  private leastStaffed(): Active | undefined {
    const open = this.active.filter(({ trial }) => trial.canTake);
    return open.sort((a, b) => a.workers - b.workers)[0];
  }

  private async begin(mutant: Mutant): Promise<Active | undefined> {
    this.preparing += 1;
    try {
      return await this.prepare(mutant);
    } finally {
      this.preparing -= 1;
    }
  }

  private async prepare(mutant: Mutant): Promise<Active | undefined> {
    const startedAt = performance.now();
    const scratch = await this.scratchOf((this.base as Scratch).root);
    const flaw = await scratch.inject(mutant);
    // An interrupt also kills the compiler, so its failure means nothing about the mutant.
    if (this.stopped) {
      await this.discard(scratch);
      return undefined;
    }
    if (flaw !== undefined) {
      this.options.log(`${mutant.name}: invalid: ${flaw}`);
      this.conclude(mutant, startedAt, {
        found: false,
        scenario: null,
        seeds: 0,
        checker: null,
        verdict: "invalid",
      });
      await this.discard(scratch);
      return undefined;
    }
    const trial = new Trial(this.options.scenarios, mutant.scenario, this.options.seedMax);
    const task: Active = { mutant, scratch, trial, startedAt, workers: 0 };
    this.active.push(task);
    return task;
  }

  /** One worker's share of a trial: executes runs until none is left. */
  private async runTrial(task: Active): Promise<void> {
    const { trial, scratch } = task;
    const runner = this.newRunner(scratch);
    task.workers += 1;
    try {
      for (let taken = trial.take(); taken !== undefined && !this.stopped; taken = trial.take()) {
        const outcome = await runner.run(taken.run);
        if (!this.stopped) trial.record(taken.number, await this.confirm(task, taken.run, outcome));
      }
    } finally {
      runner.stop();
      this.runners.delete(runner);
      task.workers -= 1;
    }
    if (task.workers === 0 && trial.decided) await this.finish(task);
  }

  /** A detection counts only if the unmutated program passes the same run. */
  private async confirm(task: Active, run: TrialRun, outcome: TrialOutcome): Promise<TrialOutcome> {
    if (outcome.kind !== "detected" || (await this.passesUnmutated(run))) return outcome;
    this.options.log(
      `${task.mutant.name}: ${run.scenario} seed ${run.seed} fails without the mutant too, so ${outcome.checker} is not counted`,
    );
    return { ...outcome, kind: "unnoticed" };
  }

  private passesUnmutated(run: TrialRun): Promise<boolean> {
    const key = `${run.scenario} ${run.seed} ${run.assertions}`;
    const known = this.baselineResults.get(key);
    if (known !== undefined) return known;
    const runner = this.baseRunner as Runner;
    const before = this.lastBaselineRun;
    const answer = before.then(() => runner.run(run)).then(({ verdict }) => verdict === "pass");
    this.lastBaselineRun = answer;
    this.baselineResults.set(key, answer);
    return answer;
  }
  /** The unmutated program has one process, so its runs are serialized. */
  private lastBaselineRun: Promise<boolean> = Promise.resolve(true);

  private async finish(task: Active): Promise<void> {
    const { mutant, trial, startedAt, scratch } = task;
    this.active.splice(this.active.indexOf(task), 1);
    const { detection, runs } = trial;
    if (detection === undefined) {
      const verdict = trial.givenUp === "" ? "survived" : trial.givenUp;
      this.options.log(`${mutant.name}: ${verdict} after ${runs} runs`);
      this.conclude(mutant, startedAt, { found: false, scenario: null, seeds: runs, checker: null, verdict });
    } else {
      const { run, checker, verdict, message } = detection;
      const assertions = run.assertions ? ", with core's assertions on" : "";
      this.options.log(
        `${mutant.name}: ${checker} in ${run.scenario} seed ${run.seed}, run ${runs}${assertions}\n  ${message}`,
      );
      this.conclude(mutant, startedAt, {
        found: true,
        scenario: run.scenario,
        seeds: runs,
        checker,
        verdict,
        ...(this.options.shrink ? { shrunk: await this.shrunk(scratch, run) } : {}),
      });
      if (this.options.keep) return this.keepCopy(scratch, run);
    }
    await this.discard(scratch);
  }

  private async shrunk(scratch: Scratch, run: TrialRun): Promise<ShrunkResult | null> {
    const shrinker = new MutantShrinker(scratch.root);
    this.runners.add(shrinker);
    try {
      const shrunk = (await shrinker.run(run)) ?? null;
      this.options.log(shrunk === null ? "  shrinking failed" : `  shrunk: ${shrunkText(shrunk)}`);
      return shrunk;
    } finally {
      this.runners.delete(shrinker);
    }
  }

  private conclude(mutant: Mutant, startedAt: number, result: Omit<MutantResult, "name" | "seconds">): void {
    const seconds = Math.round((performance.now() - startedAt) / 10) / 100;
    this.results.set(mutant.name, { name: mutant.name, ...result, seconds });
  }

  private newRunner(scratch: Scratch): Runner {
    const runner = new Runner(scratch.root);
    this.runners.add(runner);
    return runner;
  }

  private async scratchOf(root: string): Promise<Scratch> {
    const scratch = await Scratch.copyOf(root);
    this.scratches.add(scratch);
    return scratch;
  }

  private keepCopy(scratch: Scratch, { scenario, seed, assertions }: TrialRun): void {
    this.scratches.delete(scratch);
    const command = `node dist/cli/quorumlog.js sim --seed ${seed} --scenario ${scenario}${assertions ? "" : " --no-assertions"}`;
    this.options.log(`  its copy is kept in ${scratch.root}; to repeat the run there: ${command}`);
  }

  private async discard(scratch: Scratch): Promise<void> {
    this.scratches.delete(scratch);
    await scratch.remove();
  }
}
