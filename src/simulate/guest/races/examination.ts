/** Everything that is run for one pair: the serial orders, the trials, and the confirmation of what they show. */
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { workStepsOf } from "./aftermath.ts";
import { rebalanced } from "./attribution.ts";
import { filledBy } from "./caches.ts";
import { staleReadOf } from "./cause.ts";
import type { Context } from "./context.ts";
import { tablesOf } from "./data.ts";
import type { Witness } from "./findings.ts";
import { stepNamed } from "./holds.ts";
import { Judge } from "./judge.ts";
import type { Ledger, Verdict } from "./ledger.ts";
import type { Outcome, SerialRun, Trial } from "./outcome.ts";
import { labelOf, type Pair } from "./pair.ts";
import { credentialsOf } from "./pairs.ts";
import { likeliestPoints, memoryPoints, type Point, type Trace } from "./points.ts";
import { type Interruption, Runner, type Timing } from "./runner.ts";
import { isSuccess } from "./service.ts";
import { hasChanged, hasFailed, otherSide, type Side, type Step, sides } from "./steps.ts";
import { sleep, type Task } from "./task.ts";
import { TrialPlan } from "./trial-plan.ts";

/** A trial, and how to repeat it. */
interface Experiment {
  readonly side: Side;
  readonly stall: Micros;
  /** Whether its point is one of `memoryPoints`. */
  readonly isOfMemory: boolean;
  readonly trial: Trial;
  repeat(): Task<Trial>;
}

/** A random choice among few values can look like a race, and is unlikely to do so this often. */
const confirmations = 2;
/** A worker that cannot be held may run in the middle of a trial. */
const attemptsMax = 3;
/** Clocks with a resolution of seconds must differ between equal runs. */
export const clockTick: Micros = second;
export const leaseMsMax = 600_000;
const taskOrdersMax = 4;

export class Examination {
  readonly serial: SerialRun[] = [];
  /** Whether `interleave` has left points for a second examination. */
  hasMorePoints = false;
  private readonly context: Context;
  private readonly pair: Pair;
  private readonly ledger: Ledger;
  private readonly runner: Runner;
  /** The side that goes first in each serial order. The first of them was recorded in this state. */
  private readonly orders: readonly Side[];
  /** That of the serial runs. */
  private readonly timing: Timing;
  private readonly experiments: Experiment[] = [];
  /** The other orders of whole requests and tasks. They are run only once a trial differs from the serial runs. */
  private references: Outcome[] | undefined;
  /** Whether a worker has taken the jobs of both sides with one poll. */
  private hasBatches = false;
  /** By subject. They count only if the pair has no finding. */
  private readonly gaps = new Map<string, string>();

  constructor(context: Context, pair: Pair, anchor: Side, ledger: Ledger) {
    this.context = context;
    this.pair = pair;
    this.ledger = ledger;
    this.runner = new Runner(context, pair);
    this.orders = pair.isDouble || pair.work.B !== undefined ? ["A"] : [anchor, otherSide[anchor]];
    this.timing = { isDeferred: pair.pending !== undefined && pair.work.A === undefined };
  }

  /** @param which the likeliest points come first, so that one long request does not use up the budget. */
  *interleave(which: "likeliest" | "others"): Task<Verdict> {
    const { pair, ledger } = this;
    const reason = yield* this.runOrders();
    if (reason !== undefined) return { type: "unrepeatable", reason };
    if (!this.hasEffect("A") || !(pair.isDouble || this.hasEffect("B"))) return { type: "skipped" };
    const runs = [...this.serial];
    const plan = new TrialPlan(pair, runs, this.context.log.isBusiness, ledger.isExcluded);
    const { hasRivalWork } = plan;
    const planned: Point[] = [];
    // A request that only reads is interrupted only to expose a shared variable.
    const bothWrite = pair.isDouble ? this.writes("A") : sides.every((side) => this.writes(side));
    for (const run of bothWrite ? runs : []) {
      const { steps, points } = plan.pointsIn(run);
      const likeliest = likeliestPoints(points, steps);
      this.hasMorePoints ||= which === "likeliest" && likeliest.length < points.length;
      const chosen = which === "likeliest" ? likeliest : points.filter((one) => !likeliest.includes(one));
      planned.push(...chosen);
      for (const point of chosen)
        yield* this.tryWithLeases(point, run, { withWork: hasRivalWork && run.first === "A" });
    }
    if (planned.length > 0 && this.experiments.length === 0 && which === "likeliest") {
      if (planned.some(({ holds }) => holds !== "nothing"))
        return { type: "unrepeatable", reason: "its statements differed from run to run" };
      ledger.gaps.add(
        this.subject,
        "Statements of SQLite cannot be held, and the two could not be timed to meet.",
      );
    }
    if (hasRivalWork)
      yield* this.tryBatches(
        planned.filter(({ side }) => side === "A"),
        (runs[0] as SerialRun).traces.A,
      );
    const memoryKey = which === "likeliest" ? this.memoryKey() : undefined;
    if (memoryKey !== undefined && !ledger.memorySearched.has(memoryKey))
      for (const point of memoryPoints("A", runs.find(({ first }) => first === "A")?.traces.A.steps ?? []))
        yield* this.tryPoint(point, {}, true);
    const verdict = yield* this.conclude(plan);
    if (verdict.type === "tried" && memoryKey !== undefined) ledger.memorySearched.add(memoryKey);
    return verdict;
  }

  /** Whether a request succeeds in some order, or writes although it is refused. */
  hasEffect(side: Side): boolean {
    return this.writes(side) || this.serial.some(({ answers }) => isSuccess(answers[side].status));
  }

  /** Whether a side or its work changes something in some order, or tries to and succeeds. */
  private writes(side: Side): boolean {
    const isLasting = (step: Step): boolean =>
      (step.unknown === "writes" || step.writes.some((table) => !this.pair.renewed.includes(table))) &&
      !hasFailed(step);
    // Its work may follow that of the other side in every serial run, and find nothing left to do.
    const later = workStepsOf(this.pair.recorded[side]);
    if (later.some(isLasting) && this.serial.some(({ answers }) => isSuccess(answers[side].status)))
      return true;
    return this.serial.some(({ steps, answers }) =>
      steps.some(
        (step) =>
          step.by === side &&
          isLasting(step) &&
          (isSuccess(answers[side].status) ||
            (hasChanged(step) && !step.writes.every((table) => this.ledger.isExcluded(table)))),
      ),
    );
  }

  private get subject(): string {
    const [a, b] = sides.map((side) => labelOf(this.pair, side));
    return a === b ? `${a} with itself` : `${a} with ${b}`;
  }

  private get hasTwoUsers(): boolean {
    const { A, B } = this.pair.requests;
    return `${credentialsOf({ request: A })}` !== `${credentialsOf({ request: B })}`;
  }

  /** Undefined unless one handler gets two different requests. */
  private memoryKey(): string | undefined {
    const { recorded, requests, pending, work } = this.pair;
    const isDifferent =
      this.hasTwoUsers || requests.A.path !== requests.B.path || !requests.A.body.equals(requests.B.body);
    const isPlain = pending === undefined && work.B === undefined;
    return isPlain && isDifferent && recorded.A.route === recorded.B.route
      ? `${recorded.A.route} ${this.hasTwoUsers}`
      : undefined;
  }

  /** @returns why the side that was recorded in this state now does something else. */
  private *runOrders(): Task<string | undefined> {
    const { pair } = this;
    for (const first of this.orders) {
      const run = yield* this.runner.serial(first, this.timing);
      this.serial.push(run);
      this.noteAnswers(run);
      this.ledger.noteCaches(sides.flatMap((side) => filledBy(run.traces[side].steps)));
      const reason = first === this.orders[0] && !this.timing.isDeferred ? deviationOf(pair, run) : undefined;
      if (reason !== undefined) return reason;
    }
    return undefined;
  }

  private noteAnswers({ first, answers, exits: [exit] }: SerialRun): void {
    const { serialExits, succeeded } = this.ledger;
    for (const side of sides) if (isSuccess(answers[side].status)) succeeded.add(labelOf(this.pair, side));
    const { route } = this.pair.recorded[answers[first].status === 0 ? first : otherSide[first]];
    if (exit !== undefined && !serialExits.has(route)) serialExits.set(route, exit);
  }

  private *tryWithLeases(point: Point, { traces, alone }: SerialRun, interruption: Interruption): Task {
    const trial = yield* this.tryPoint(point, interruption);
    if (trial?.other === "delayed" && point.holds === "reply") {
      const held = stepNamed(traces[point.side].steps, point.side, point.after);
      const blocks = (step: Step): boolean =>
        step.by !== point.side && step.by !== undefined && step.connection === held?.connection;
      if (held?.kind === "redis" && trial.steps.some(blocks))
        this.gaps.set(
          "the races that a shared Redis connection can hide",
          "Holding one request delays the other on that connection. Run two instances of the service.",
        );
    }
    // A key that the side sets with a time to live, and deletes before it ends, is a lock.
    const leases =
      trial?.expiries.filter(({ table, ttlMs }) => ttlMs <= leaseMsMax && !tablesOf(alone).has(table)) ?? [];
    if (leases.length === 0) return;
    const stall = (Math.max(...leases.map(({ ttlMs }) => ttlMs)) + 50) * millisecond;
    // A job that stalls for so long may also lose its queue's lease, which is a matter of redelivery.
    if (this.pair.work[point.side] === undefined) yield* this.tryPoint(point, { ...interruption, stall });
  }

  /** If no worker has taken B's job while A was held, one may still take both jobs with one poll. */
  private *tryBatches(points: readonly Point[], usual: Trace): Task {
    const hasMet = (): boolean =>
      this.experiments.some(({ side, trial }) => side === "A" && trial.other === "worked");
    if (points.length === 0 || hasMet()) return;
    for (const point of points) {
      if (point.holds === "nothing") continue;
      const repeat = (): Task<Trial> => this.runner.batched(point, usual);
      const trial = yield* this.experiment({ side: "A", stall: 0, isOfMemory: false, repeat });
      if (trial?.other !== "worked") break;
      this.hasBatches = true;
    }
    if (!hasMet())
      this.gaps.set(
        `${labelOf(this.pair, "A")} with a second job`,
        "No worker took another job while one was running. If production runs several workers, run two.",
      );
  }

  private tryPoint(point: Point, interruption: Interruption, isOfMemory = false): Task<Trial | undefined> {
    const repeat = (): Task<Trial> => this.runner.interleaved(point, this.serial, interruption);
    return this.experiment({ side: point.side, stall: interruption.stall ?? 0, isOfMemory, repeat });
  }

  /** @returns undefined if the side could not be interrupted. */
  private *experiment(given: Omit<Experiment, "trial">): Task<Trial | undefined> {
    const { ledger, context } = this;
    const repeat = function* (): Task<Trial> {
      for (let attempt = 1; ; attempt++) {
        const trial = yield* given.repeat();
        ledger.trials += Number(trial.wasInterrupted);
        if (trial.wasInterrupted || attempt === attemptsMax || !context.log.workers.exist) return trial;
      }
    };
    const trial = yield* repeat();
    if (trial.wasInterrupted) this.experiments.push({ ...given, trial, repeat });
    return trial.wasInterrupted ? trial : undefined;
  }

  private *conclude(plan: TrialPlan): Task<Verdict> {
    const { ledger } = this;
    if (this.experiments.length === 0) return { type: "skipped" };
    yield* this.repeatOrders();
    const { masks } = this.judge([], false);
    const reason = this.judge([], false).instability();
    if (reason !== undefined) return { type: "unrepeatable", reason };
    for (const column of masks.varying) ledger.masked.add(column);
    const reported: Witness[] = [];
    let isSuspect = false;
    for (const experiment of this.experiments) {
      if (this.witnessOf(experiment, [], plan) === undefined) continue;
      this.references ??= yield* this.runReferences(plan);
      const suspect = this.witnessOf(experiment, [], plan);
      isSuspect ||= suspect !== undefined && !ledger.findings.isNews(suspect);
      if (suspect === undefined || !ledger.findings.isNews(suspect)) continue;
      if (!ledger.findings.isWanted(suspect) && reported.some((other) => isVariant(suspect, other))) continue;
      const witness = yield* this.confirm(experiment, plan);
      if (witness === undefined || !ledger.findings.isNews(witness)) continue;
      ledger.findings.add(witness);
      reported.push(witness);
    }
    const later = this.judge([], false).instability();
    if (reported.length > 0) return { type: "tried" };
    if (later !== undefined) return { type: "unrepeatable", reason: later };
    if (!isSuspect) for (const gap of this.gaps) ledger.gaps.add(...gap);
    return { type: "tried" };
  }

  private *repeatOrders(): Task {
    yield* sleep(this.context.run, clockTick);
    for (const first of this.orders) this.serial.push(yield* this.runner.serial(first, this.timing));
  }

  /** Neither a client nor a worker waits for background work, so each of its tasks may come before or after the other side. */
  private *runReferences(plan: TrialPlan): Task<Outcome[]> {
    const { pair, runner, serial } = this;
    const references: Outcome[] = [];
    const hasContinuation = sides.some((side) => pair.recorded[side].work.continuation !== undefined);
    if (pair.work.A !== undefined) {
      const tasks = pair.work.B === undefined ? (serial[0]?.traces.A.tasks ?? 0) : 0;
      for (let tasksMax = 1; tasksMax < Math.min(tasks, taskOrdersMax); tasksMax++)
        references.push(yield* runner.serial("A", { tasksMax }));
      if (hasContinuation && pair.work.B === undefined)
        references.push(yield* runner.serial("B", { isLastFirst: true }));
      for (const point of plan.boundaries) {
        references.push(yield* runner.interleaved(point, serial, { withWork: true }));
        // The jobs of a batch may run in either order.
        if (this.hasBatches && point.holds !== "nothing")
          references.push(yield* runner.batched(point, (serial[0] as SerialRun).traces.A));
      }
    } else if (pair.work.B === undefined) {
      const isLater = ({ traces }: SerialRun, step: Step): boolean =>
        step.by !== undefined &&
        step.writes.length > 0 &&
        sides.every((side) => !traces[side].steps.includes(step));
      if (pair.pending === undefined && !serial.some((run) => run.steps.some((step) => isLater(run, step))))
        return [];
      for (const first of this.orders) {
        references.push(yield* runner.serial(first, { isDeferred: !this.timing.isDeferred }));
        if (hasContinuation)
          references.push(yield* runner.serial(first, { isDeferred: true, isLastFirst: true }));
      }
    }
    return references;
  }

  /** What does not repeat was chance. */
  private *confirm(experiment: Experiment, plan: TrialPlan): Task<Witness | undefined> {
    const repeats = [experiment.trial];
    let witness: Witness | undefined;
    for (let i = 0; i < confirmations; i++) {
      if (this.serial.length < (2 + confirmations) * this.orders.length) yield* this.repeatOrders();
      else yield* sleep(this.context.run, clockTick);
      repeats.push(yield* experiment.repeat());
      witness = this.witnessOf(experiment, repeats, plan);
      if (witness === undefined) break;
    }
    return witness;
  }

  /** @param repeats all runs of the experiment, once it has been repeated. */
  private witnessOf(experiment: Experiment, repeats: readonly Trial[], plan: TrialPlan): Witness | undefined {
    const { side, stall, isOfMemory } = experiment;
    const judge = this.judge(repeats, stall > 0);
    if (
      judge.instability() !== undefined ||
      !repeats.every((other) => judge.areEqual(experiment.trial, other))
    )
      return undefined;
    const mayLeak = isOfMemory && this.hasTwoUsers;
    const anomaly = judge.interleaving(experiment.trial, mayLeak);
    if (anomaly === undefined || !repeats.every((other) => judge.interleaving(other, mayLeak)))
      return undefined;
    const { steps, isGuessed } = experiment.trial;
    const trial = {
      ...experiment.trial,
      steps: plan.widened(isGuessed ? rebalanced(steps, this.serial) : steps),
    };
    const stale = staleReadOf(trial.steps, side, this.serial, anomaly, this.ledger.isExcluded);
    return { pair: this.pair, trial, anomaly, stale, stall, isOfMemory };
  }

  private judge(repeats: readonly Trial[], omitsExpiring: boolean): Judge {
    const { isDouble, recorded, base, work, pending } = this.pair;
    const anchor = recorded[this.orders[0] as Side];
    const isAsRecorded = anchor.base === base && pending === undefined && work.B === undefined;
    return new Judge({
      serial: this.serial,
      references: this.references ?? [],
      repeats,
      isDouble,
      isExcluded: this.ledger.isExcluded,
      recorded: isAsRecorded ? anchor.changes : undefined,
      omitsExpiring,
    });
  }
}

/** How the first side of a run differs from its recording in the same state. Undefined if it does not. */
export function deviationOf(pair: Pair, { first, answers, traces }: SerialRun): string | undefined {
  const { status, steps, route } = pair.recorded[first];
  const isIdle = traces[first].steps.length === 0;
  if (pair.work[first] !== undefined) return isIdle ? `${labelOf(pair, first)} did not run again` : undefined;
  if (isSuccess(status) && !isSuccess(answers[first].status))
    return `${route} answered ${status} in the script, and ${answers[first].status || "nothing"} when it was repeated`;
  const writes = steps.some((step) => step.writes.length > 0);
  return writes && isIdle ? `${route} did nothing when it was repeated` : undefined;
}

/** Whether it is the same mistake of the same side, seen from another point. */
function isVariant(suspect: Witness, { pair, stale, anomaly, stall }: Witness): boolean {
  const isSameSide = pair.isDouble || suspect.stale === undefined || suspect.stale.side === stale?.side;
  const isOverlapping = anomaly.tables.some((table) => suspect.anomaly.tables.includes(table));
  const { kind } = suspect.anomaly;
  const isNote = anomaly.kind === "response" || anomaly.kind === "error";
  const isNoWorse =
    kind === "data"
      ? anomaly.kind === "data" && isOverlapping
      : kind === "response" || kind === "error" || (kind !== "exit" && !isNote);
  return isSameSide && isNoWorse && suspect.stall >= stall;
}
