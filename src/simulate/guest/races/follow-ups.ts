/** The further pairs that the serial runs of a pair call for. */
import type { Examination } from "./examination.ts";
import type { Gaps } from "./gaps.ts";
import type { SerialRun } from "./outcome.ts";
import { labelOf, type Pair } from "./pair.ts";
import type { PairPlan } from "./pairs.ts";
import { isSuccess } from "./service.ts";
import type { Step } from "./steps.ts";

export class FollowUps {
  private readonly gaps: Gaps;
  /** By request and kind of work, the requests that do something else while that work is waiting. */
  private readonly sensitive = new Map<string, Set<number>>();

  constructor(gaps: Gaps) {
    this.gaps = gaps;
  }

  of(plan: PairPlan, pair: Pair, examination: Examination): PairPlan[] {
    const { a, b, work } = plan;
    const [early, late] = (["B", "A"] as const).map((side) =>
      examination.serial.find(({ first }) => first === side),
    );
    if (early === undefined || late === undefined || (work !== undefined && work.role !== "side")) return [];
    // B may need what the script did before it.
    const isPremature =
      !isSuccess(early.answers.B.status) ||
      tablesWritten(early.traces.B.steps) !== tablesWritten(pair.recorded.B.steps);
    // From B's state, A is a repetition.
    if (work === undefined) return plan.from !== b && isPremature ? [{ ...plan, from: b }] : [];
    const needsReplay = b > a + 1 && !work.replays && isPremature;
    if (!needsReplay && b > a && isSuccess(pair.recorded.B.status) && !examination.hasEffect("B"))
      this.gaps.add(
        `${labelOf(pair, "A")} with ${labelOf(pair, "B")}`,
        "The request succeeded in the script, but was refused when it was sent with that work.",
      );
    const replays = needsReplay ? [{ ...plan, work: { ...work, replays: true } }] : [];
    if (!isSuccess(early.answers.B.status) || behaviourOf(early) === behaviourOf(late)) return replays;
    // Such a request may also race with others only while the work is waiting.
    const sensitive = this.sensitive.getOrInsert(`${work.of} ${work.kind}`, new Set()).add(b);
    const pending = Array.from(sensitive, (other): PairPlan => {
      const [first, second] = [Math.min(other, b), Math.max(other, b)];
      return { a: first, b: second, from: first, work: { ...work, role: "pending" } };
    });
    return [...replays, ...pending];
  }
}

function tablesWritten(steps: readonly Step[]): number {
  return new Set(steps.flatMap(({ writes }) => writes)).size;
}

function behaviourOf({ answers, traces }: SerialRun): string {
  return [isSuccess(answers.B.status), ...new Set(traces.B.steps.map(({ shape }) => shape))].join("\n");
}
