import { backlogKey, isHealthy, type KeyEvent } from "./plan.ts";

/** Checks that no job starts before all earlier ones of its key are completed. */
export class KeyChecker {
  readonly counts = { healthy: 0, backlog: 0, failedRuns: 0, repeats: 0 };
  /** The keys whose order was broken. */
  readonly reordered: Set<string> = new Set();
  /** By key, the first job that is not completed. */
  private readonly next = new Map<string, number>();

  /** Events must come in the order in which they occurred. */
  observe({ kind, key, position }: KeyEvent): void {
    const { counts } = this;
    const next = this.next.get(key) ?? 0;
    if (position > next) this.reordered.add(key);
    if (kind === "failed") counts.failedRuns += 1;
    if (kind !== "completed") return;
    if (position < next) counts.repeats += 1;
    else if (key === backlogKey) counts.backlog += 1;
    else if (isHealthy(key)) counts.healthy += 1;
    this.next.set(key, Math.max(next, position + 1));
  }
}
