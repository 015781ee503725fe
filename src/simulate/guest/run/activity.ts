import type { Micros } from "../../../core/base/units.ts";
import type { Decision } from "../../../sim/world/decisions.ts";
import type { Coverage } from "../protocol.ts";

/** These decisions shape another fault, or are made in every run. */
const notFaults: readonly string[] = ["split-segment", "unsynced-survives", "half-open"];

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
  /** Answers to requests and queries. */
  readonly answers: Successes = new Successes();
  /** Operations of histories. */
  readonly operations: Successes = new Successes();
  /** When the client has injected a fault itself. */
  readonly scriptedFaults: Micros[] = [];
  private hasLoops = false;

  /** Earlier answers, such as those to a health check, are not part of the workload. */
  beginLoops(): void {
    if (!this.hasLoops) this.answers.firstAt = undefined;
    this.hasLoops = true;
  }

  coverage(decisions: readonly Decision[]): Pick<Coverage, "operations" | "faultsUnderLoad" | "hasLoops"> {
    const { answers, operations, scriptedFaults, hasLoops } = this;
    const from = operations.firstAt ?? answers.firstAt ?? Number.POSITIVE_INFINITY;
    // Loops send until the faults end, also if a fault lets nothing succeed any more.
    const to = hasLoops ? Number.POSITIVE_INFINITY : Math.max(answers.lastAt, operations.lastAt);
    const injected = decisions.filter(
      (decision) => !notFaults.includes(decision.kind) && decision.value !== "",
    );
    const times = [...injected.map(({ at = 0 }) => at), ...scriptedFaults];
    return {
      operations: Math.max(answers.count, operations.count),
      faultsUnderLoad: times.filter((at) => at >= from && at <= to).length,
      hasLoops,
    };
  }
}
