import type { Micros } from "../../../core/base/units.ts";
import type { Decision } from "../../../sim/world/decisions.ts";
import type { Coverage } from "../protocol.ts";

/** These decisions shape another fault, or are made in every run. */
const notFaults: readonly string[] = ["split-segment", "unsynced-survives", "half-open"];

/** Fewer connections and answers than this may be a health check, rather than the workload. */
const attemptsMin = 5;

class Successes {
  count = 0;
  firstAt: Micros | undefined;
  lastAt: Micros = 0;

  add(now: Micros): void {
    this.count += 1;
    this.firstAt ??= now;
    this.lastAt = now;
  }
}

/** What the client has achieved since the setup, to decide whether a run has tested anything. */
export class Activity {
  /** Answers to requests. */
  answers: Successes = new Successes();
  /** Results of `sim.query`. They count only if the client sends next to no requests, since they otherwise observe. */
  queries: Successes = new Successes();
  /** The connections that the client has opened, and the answers of any status that it has received. */
  attempts = 0;
  /** Operations of histories. */
  readonly operations: Successes = new Successes();
  /** The answers and statements of hosts. They are the workload if the client sends nothing, as with workers. */
  readonly ofHosts: Successes = new Successes();
  /** When the client has injected a fault itself. */
  readonly scriptedFaults: Micros[] = [];
  /** Whether a process has evaluated an assertion, or the client has read a stand-in's state or loaded a module. */
  mayHaveChecked = false;
  private hasLoops = false;

  /** Earlier answers, such as those to a health check, are not part of the workload. */
  beginLoops(): void {
    if (this.hasLoops) return;
    this.hasLoops = true;
    this.answers = new Successes();
    this.queries = new Successes();
    this.attempts = 0;
  }

  coverage(
    decisions: readonly Decision[],
  ): Pick<Coverage, "operations" | "faultsInjected" | "faultsUnderLoad" | "hasLoops" | "isEmpty"> {
    const { answers, queries, operations, scriptedFaults, hasLoops } = this;
    const never = Number.POSITIVE_INFINITY;
    const work = this.attempts === 0 && !hasLoops ? this.ofHosts : answers;
    const from = operations.firstAt ?? Math.min(work.firstAt ?? never, queries.firstAt ?? never);
    // Loops send until the faults end, also if a fault lets nothing succeed any more.
    const to = hasLoops ? never : Math.max(work.lastAt, queries.lastAt, operations.lastAt);
    const injected = decisions.filter(
      (decision) => !notFaults.includes(decision.kind) && decision.value !== "",
    );
    const times = [...injected.map(({ at = 0 }) => at), ...scriptedFaults];
    return {
      operations: Math.max(
        answers.count + (this.attempts < attemptsMin ? queries.count : 0),
        operations.count,
      ),
      faultsInjected: times.length,
      faultsUnderLoad: times.filter((at) => at >= from && at <= to).length,
      hasLoops,
      isEmpty:
        !hasLoops &&
        !this.mayHaveChecked &&
        this.attempts + work.count + queries.count + operations.count + times.length === 0,
    };
  }
}
