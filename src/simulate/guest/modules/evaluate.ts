/** The order in which linked modules run: ECMA-262, "Cyclic Module Records", Evaluate and its operations. */
import { type Guest, terminated } from "../guest.ts";
import type { ModuleRecord } from "./record.ts";

export interface Outcome {
  fulfilled(): void;
  rejected(error: unknown): void;
}

interface Progress {
  readonly record: ModuleRecord;
  readonly index: number;
  ancestorIndex: number;
  cycleRoot?: Progress;
  failure?: { readonly error: unknown };
  /** Set while the module waits for its dependencies or for its own `await`. */
  asyncOrder?: number | undefined;
  pendingDependencies: number;
  readonly asyncParents: Progress[];
  readonly waiting: Outcome[];
}

export class Evaluator {
  readonly #guest: Guest;
  readonly #progress = new Map<ModuleRecord, Progress>();
  #asyncCount = 0;

  constructor(guest: Guest) {
    this.#guest = guest;
  }

  /** Reports to `outcome` at once, unless the graph has to wait for a top-level `await`. */
  evaluate(record: ModuleRecord, outcome: Outcome): void {
    const stack: Progress[] = [];
    let root: Progress;
    try {
      const visited = this.#visit(record, stack);
      root = visited.cycleRoot ?? visited;
    } catch (error) {
      for (const module of stack) {
        module.record.status = "evaluated";
        module.failure = { error };
      }
      return outcome.rejected(error);
    }
    if (root.failure !== undefined) outcome.rejected(root.failure.error);
    else if (root.asyncOrder === undefined) outcome.fulfilled();
    else root.waiting.push(outcome);
  }

  /** InnerModuleEvaluation. */
  #visit(record: ModuleRecord, stack: Progress[]): Progress {
    const known = this.#progress.get(record);
    if (known?.failure !== undefined) throw known.failure.error;
    if (known !== undefined) return known;
    const index = this.#progress.size;
    const module: Progress = {
      record,
      index,
      ancestorIndex: index,
      pendingDependencies: 0,
      asyncParents: [],
      waiting: [],
    };
    this.#progress.set(record, module);
    // Built-in modules are evaluated from the start.
    if (record.status === "evaluated") return module;
    record.status = "evaluating";
    stack.push(module);
    for (const requested of record.requested) {
      let dependency = this.#visit(requested, stack);
      if (requested.status === "evaluating") {
        module.ancestorIndex = Math.min(module.ancestorIndex, dependency.ancestorIndex);
      } else {
        dependency = dependency.cycleRoot ?? dependency;
        if (dependency.failure !== undefined) throw dependency.failure.error;
      }
      if (dependency.asyncOrder !== undefined) {
        module.pendingDependencies++;
        dependency.asyncParents.push(module);
      }
    }
    if (module.pendingDependencies > 0 || record.hasAwait) module.asyncOrder = this.#asyncCount++;
    if (module.pendingDependencies === 0) this.#execute(module);
    if (module.ancestorIndex === index) {
      for (const member of stack.splice(stack.lastIndexOf(module))) {
        member.record.status = member.asyncOrder === undefined ? "evaluated" : "evaluating-async";
        member.cycleRoot = module;
      }
    }
    return module;
  }

  #execute(module: Progress): void {
    if (!this.#guest.alive) throw terminated;
    this.#guest.noteProgress();
    const result = module.record.execute();
    if (!module.record.hasAwait) return module.record.completed();
    this.#guest.realm.when(
      result,
      () => this.#fulfilled(module),
      (error) => this.#rejected(module, error),
    );
  }

  /** AsyncModuleExecutionFulfilled. */
  #fulfilled(module: Progress): void {
    if (module.failure !== undefined) return;
    module.record.completed();
    this.#finish(module);
    // GatherAvailableAncestors. The loop also visits the modules that it appends.
    const available = [module];
    for (const child of available) {
      if (child !== module && child.record.hasAwait) continue;
      for (const parent of child.asyncParents) {
        if (parent.failure !== undefined || parent.cycleRoot?.failure !== undefined) continue;
        if (--parent.pendingDependencies === 0) available.push(parent);
      }
    }
    for (const parent of available.slice(1).sort((a, b) => (a.asyncOrder ?? 0) - (b.asyncOrder ?? 0))) {
      if (parent.failure !== undefined) continue;
      try {
        this.#execute(parent);
        if (!parent.record.hasAwait) this.#finish(parent);
      } catch (error) {
        this.#rejected(parent, error);
      }
    }
  }

  #finish(module: Progress): void {
    module.asyncOrder = undefined;
    module.record.status = "evaluated";
    for (const outcome of module.waiting.splice(0)) outcome.fulfilled();
  }

  /** AsyncModuleExecutionRejected. */
  #rejected(module: Progress, error: unknown): void {
    if (module.record.status === "evaluated") return;
    module.failure = { error };
    module.record.status = "evaluated";
    for (const parent of module.asyncParents) this.#rejected(parent, error);
    for (const outcome of module.waiting.splice(0)) outcome.rejected(error);
  }
}
