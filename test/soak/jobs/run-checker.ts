import type { JobEvent } from "./plan.ts";

/** Checks the workers' journal. A job may run again after its worker was killed, but only as another start. */
export class RunChecker {
  readonly problems: Set<string> = new Set();
  /** The latest iteration of each scheduler. */
  readonly iterations: Map<string, number> = new Map();
  /** The producer's jobs that have run. */
  ran = 0;
  scheduledRuns = 0;
  repeats = 0;
  private readonly byLabel = new Map<string, { readonly id: string; start: number; isCompleted: boolean }>();
  private readonly scheduledIds = new Set<string>();

  observe({ kind, id, label, start }: JobEvent): void {
    if (kind === "wrong") return void this.problems.add(label);
    const known = this.byLabel.get(label);
    if (known === undefined) return this.first(id, label, start);
    known.isCompleted ||= kind === "completed";
    if (kind === "completed") return;
    if (known.id !== id || start === known.start) this.problems.add(`job ${label} was added twice`);
    else if (known.isCompleted) this.problems.add(`job ${label} ran after its completion was acknowledged`);
    known.start = start;
    this.repeats += 1;
  }

  private first(id: string, label: string, start: number): void {
    this.byLabel.set(label, { id, start, isCompleted: false });
    const [scheduler = "", iteration] = label.split(" ");
    if (iteration === undefined) {
      this.ran += 1;
      return;
    }
    if (this.scheduledIds.has(id)) this.problems.add(`the run ${id} was added twice`);
    this.scheduledIds.add(id);
    this.scheduledRuns += 1;
    this.iterations.set(scheduler, Math.max(Number(iteration), this.iterations.get(scheduler) ?? 0));
  }
}
