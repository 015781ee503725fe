import { attempts, failsAlways, type HandlerEvent, keyOf, predecessorOf } from "./plan.ts";

const examplesMax = 10;

/** Checks what the sender, the handlers and a reader of the dead letters have observed. */
export class JobChecker {
  /** Jobs that a handler has started. */
  readonly started: Set<number> = new Set();
  /** Jobs that were completed, or that have failed at their last attempt. */
  readonly finished: Set<number> = new Set();
  readonly counts = {
    runs: 0,
    completed: 0,
    failedRuns: 0,
    /** Completions of a job beyond its first. */
    repeats: 0,
    /** Runs that neither completed nor failed. */
    interruptedRuns: 0,
    orderChecks: 0,
  };
  private readonly jobs: number;
  private readonly ids = new Map<number, string>();
  private readonly violations = new Map<string, Set<number>>();

  constructor(jobs: number) {
    this.jobs = jobs;
  }

  /** A job's id as a send, a handler or a dead letter has it. */
  identify(job: number, id: string): void {
    if (!(job >= 0 && job < this.jobs)) this.violate("were never sent", job);
    if ((this.ids.get(job) ?? id) !== id) this.violate("changed their id", job);
    this.ids.set(job, id);
  }

  /** Events must come in the order in which they occurred. */
  observe({ kind, job, attempt, id, key }: HandlerEvent): void {
    const { counts } = this;
    counts.interruptedRuns += kind === "started" ? 1 : -1;
    if (kind === "started") {
      counts.runs += 1;
      this.identify(job, id);
      if (key !== keyOf(job)) this.violate("changed their key", job);
      if (!this.started.has(job)) this.checkOrder(job);
      this.started.add(job);
    } else if (kind === "failed") {
      counts.failedRuns += 1;
      if (attempt >= attempts) this.finished.add(job);
    } else {
      counts[this.finished.has(job) ? "repeats" : "completed"] += 1;
      this.finished.add(job);
    }
  }

  private checkOrder(job: number): void {
    const predecessor = predecessorOf(job);
    if (predecessor === undefined) return;
    this.counts.orderChecks += 1;
    if (!this.finished.has(predecessor)) this.violate("started before their key's predecessor finished", job);
  }

  /** @param dead the jobs that are dead letters at the end. @returns the violations, each with some of its jobs. */
  verdict(dead: ReadonlySet<number>): { readonly what: string; readonly jobs: readonly number[] }[] {
    for (let job = 0; job < this.jobs; job++) {
      if (!dead.has(job)) {
        if (failsAlways(job) || !this.finished.has(job))
          this.violate("were neither completed nor dead-lettered", job);
      } else if (!failsAlways(job) || !this.finished.has(job))
        this.violate("became dead letters without failing at their last attempt", job);
    }
    return [...this.violations].map(([what, jobs]) => ({
      what: `${jobs.size} jobs ${what}`,
      jobs: [...jobs].slice(0, examplesMax),
    }));
  }

  private violate(what: string, job: number): void {
    this.violations.set(what, (this.violations.get(what) ?? new Set<number>()).add(job));
  }
}
