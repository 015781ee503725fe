import { runTask } from "../../base/task.ts";
import { type RunFile, RunRetired } from "./run-file.ts";

/** Steps to skip between two passes. */
const restSteps = 60;

/**
 * Reads the index files in the background. A follower has no other reason to read them, and would find
 * corruption only once it is the leader.
 */
export class IndexScrubber {
  private run: RunFile | undefined;
  private page = 0;
  /** The commit log offset at which the next file starts, at the earliest. */
  private next = 0;
  private rest = 0;
  private isBusy = false;

  /** Call once per second. A corrupt file reports itself. */
  step(files: readonly RunFile[]): void {
    if (this.isBusy || this.rest-- > 0) return;
    this.run ??= files.find(({ from }) => from >= this.next);
    const { run } = this;
    this.next = run === undefined ? 0 : run.to + 1;
    this.rest = run === undefined && files.length > 0 ? restSteps : 0;
    if (run === undefined) return;
    this.isBusy = true;
    runTask(run.verify(this.page), (error, page) => {
      if (error !== undefined && !(error instanceof RunRetired)) throw error;
      this.isBusy = false;
      this.page = page ?? 0;
      if (page === undefined) this.run = undefined;
    });
  }
}
