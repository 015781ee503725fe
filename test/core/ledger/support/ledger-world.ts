import { runTask, type Task } from "#core/base/task";
import { calmSettings, type FaultSettings } from "#sim/faults/settings";
import type { SimProcess } from "#sim/world/process";
import { World } from "#sim/world/world";
import { MemoryMetadata, MemoryTree } from "./memory-metadata.ts";

const patience = 600_000_000;

/** A simulated world with a tree of znodes that its machines share. */
export class LedgerWorld {
  readonly world: World;
  readonly tree = new MemoryTree();

  /** @param settings network faults. The default is none. */
  constructor(seed = 1, settings: Partial<FaultSettings> = {}) {
    this.world = new World({ seed, settings: { ...calmSettings(), ...settings } });
  }

  /** No faults from here on. */
  calm(): void {
    Object.assign(this.world.settings, calmSettings());
  }

  machine(id: string): SimProcess {
    const machine = this.world.process(id);
    this.world.begin(machine);
    return machine;
  }

  metadata(machine: SimProcess): MemoryMetadata {
    return new MemoryMetadata(this.tree, this.world.clock(machine));
  }

  /** Lets time pass until `done` holds. */
  until(done: () => boolean, what = "what the test waits for"): void {
    const limit = this.world.scheduler.now + patience;
    while (!done()) {
      if (this.world.scheduler.run(limit, 1) !== "slice" && !done())
        throw new Error(`never happened: ${what}`);
    }
  }

  pass(micros: number): void {
    this.world.scheduler.run(this.world.scheduler.now + micros);
  }

  /** Runs a task to completion. */
  run<T>(task: Task<T>): T {
    const end: { outcome?: { error: Error | undefined; value: T | undefined } } = {};
    runTask(task, (error, value) => {
      end.outcome = { error, value };
    });
    this.until(() => end.outcome !== undefined, "the end of a task");
    if (end.outcome?.error !== undefined) throw end.outcome.error;
    return end.outcome?.value as T;
  }
}
