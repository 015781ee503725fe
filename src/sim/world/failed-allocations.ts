/**
 * How far a process has got in rolling back a file that could not grow. It acts on the disk being full only
 * after the rollback.
 */
type Stage = "told" | "removed" | "taken back";

/** The files of one disk that could not grow for lack of space, by path. */
export class FailedAllocations {
  private readonly stages = new Map<string, Stage>();
  /** Directory syncs in flight. Any of them may complete the rollback of a file. */
  private syncing = 0;

  grew(path: string, hadSpace: boolean): void {
    if (hadSpace) this.stages.delete(path);
    else if (!this.stages.has(path)) this.stages.set(path, "told");
  }

  removed(path: string): void {
    if (this.stages.get(path) === "told") this.stages.set(path, "removed");
    // After a truncation, the process creates an earlier segment again, and forgets the failure.
    else if (/\/segment-\d+$/.test(path)) this.onSpaceFreed();
  }

  syncs(): void {
    this.syncing += 1;
  }

  synced(directory: string, failed: boolean): void {
    this.syncing -= 1;
    if (failed) return;
    for (const [path, stage] of this.stages)
      if (stage === "removed" && path.startsWith(`${directory}/`)) this.stages.set(path, "taken back");
  }

  get isEmpty(): boolean {
    return this.stages.size === 0;
  }

  /** Whether the process knows by now that there is no space for this file. */
  isKnown(path: string): boolean {
    return this.syncing === 0 && this.stages.get(path) === "taken back";
  }

  /** The failed allocations would now succeed, so the process need not act on them. */
  onSpaceFreed(): void {
    this.stages.clear();
  }

  onProcessExit(): void {
    this.stages.clear();
    this.syncing = 0;
  }
}
