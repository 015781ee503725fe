/** Everything that is run for one pair: the serial orders, the trials, and the confirmation of what they show. */
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { staleReadOf } from "./cause.ts";
import type { Context } from "./context.ts";
import { tablesOf } from "./data.ts";
import type { Exclusion } from "./effects.ts";
import type { Findings, Witness } from "./findings.ts";
import { Judge } from "./judge.ts";
import { likeliestPoints, type Point, pointsOf, relevantSteps, type Trace } from "./points.ts";
import { otherSide, type Pair, Runner, type SerialRun, type Trial } from "./runner.ts";
import { isSuccess } from "./service.ts";
import type { Side, Step } from "./steps.ts";
import { sleep, type Task } from "./task.ts";

export type Verdict =
  | { readonly type: "tried" | "skipped" }
  /** State outside the databases, or the passing of time, changes what the requests do. */
  | { readonly type: "unrepeatable"; readonly reason: string };

/** What all examinations share. */
export interface Ledger {
  readonly findings: Findings;
  readonly isExcluded: Exclusion;
  readonly masked: Set<string>;
  /** By the route that was sent last before it: how the service has first exited in a serial run. */
  readonly serialExits: Map<string, string>;
  trials: number;
}

/** A trial, and how to repeat it. */
interface Experiment {
  readonly side: Side;
  readonly stall: Micros;
  readonly trial: Trial;
  repeat(): Task<Trial>;
}

/** A random choice among few values can look like a race, and is unlikely to do so this often. */
const confirmations = 2;
/** A worker's statement can be held in place of the request's. */
const attemptsMax = 3;
/** Clocks with a resolution of seconds must differ between equal runs. */
const clockTick: Micros = second;
const leaseMsMax = 600_000;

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
  private readonly experiments: Experiment[] = [];

  constructor(context: Context, pair: Pair, anchor: Side, ledger: Ledger) {
    this.context = context;
    this.pair = pair;
    this.ledger = ledger;
    this.runner = new Runner(context, pair);
    this.orders = pair.isDouble ? ["A"] : [anchor, otherSide[anchor]];
  }

  /** @param which the likeliest points come first, so that one long request does not use up the budget. */
  *interleave(which: "likeliest" | "others"): Task<Verdict> {
    const reason = yield* this.runOrders();
    if (reason !== undefined) return { type: "unrepeatable", reason };
    const succeeds = (side: Side): boolean =>
      this.serial.some(({ answers }) => isSuccess(answers[side].status));
    if (!succeeds("A") || !(this.pair.isDouble || succeeds("B"))) return { type: "skipped" };
    for (const { first, traces, alone } of [...this.serial]) {
      const others = this.serial.flatMap((run) =>
        this.pair.isDouble ? [run.traces.A, run.traces.B] : [run.traces[otherSide[first]]],
      );
      const own = this.relevant(traces[first]);
      const points = pointsOf(
        first,
        own,
        others.map((trace) => this.relevant(trace)),
      );
      const likeliest = likeliestPoints(points, own.steps);
      this.hasMorePoints ||= which === "likeliest" && likeliest.length < points.length;
      for (const point of which === "likeliest"
        ? likeliest
        : points.filter((one) => !likeliest.includes(one))) {
        const trial = yield* this.tryPoint(point, 0);
        // A key that the request sets with a time to live, and deletes before it responds, is a lock.
        const leases =
          trial?.expiries.filter(({ table, ttlMs }) => ttlMs <= leaseMsMax && !tablesOf(alone).has(table)) ??
          [];
        if (leases.length > 0)
          yield* this.tryPoint(point, (Math.max(...leases.map(({ ttlMs }) => ttlMs)) + 50) * millisecond);
      }
    }
    return yield* this.conclude();
  }

  /** @returns why the request that was recorded in this state now does something else. */
  private *runOrders(): Task<string | undefined> {
    for (const first of this.orders) {
      const run = yield* this.runner.serial(first);
      this.serial.push(run);
      const { status, steps, route } = this.pair.recorded[first];
      this.noteExit(run);
      if (first !== this.orders[0] || !isSuccess(status)) continue;
      if (!isSuccess(run.answers[first].status))
        return `${route} answered ${status} in the script, and ${run.answers[first].status || "nothing"} when it was repeated`;
      const writes = (some: readonly Step[]): boolean => some.some((step) => step.writes.length > 0);
      if (writes(steps) && run.traces[first].steps.length === 0)
        return `${route} did nothing when it was repeated`;
    }
    return undefined;
  }

  private noteExit({ first, answers, exits: [exit] }: SerialRun): void {
    const { serialExits } = this.ledger;
    const { route } = this.pair.recorded[answers[first].status === 0 ? first : otherSide[first]];
    if (exit !== undefined && !serialExits.has(route)) serialExits.set(route, exit);
  }

  private relevant(trace: Trace): Trace {
    const named = new Set(this.serial.flatMap(({ steps }) => steps.flatMap(({ writes }) => writes)));
    const changed = this.serial.flatMap(({ changes }) => [...tablesOf(changes)]);
    const hidden = [...new Set(changed)].filter(
      (table) => !named.has(table) && !this.ledger.isExcluded(table),
    );
    const isRenewal = ({ writes }: Step): boolean =>
      writes.length > 0 && writes.every((table) => this.pair.renewed.includes(table));
    const steps = trace.steps.filter((step) => !isRenewal(step));
    return { ...trace, steps: relevantSteps({ ...trace, steps }, hidden) };
  }

  private tryPoint(point: Point, stall: Micros): Task<Trial | undefined> {
    const repeat = (): Task<Trial> => this.runner.interleaved(point, this.serial, stall);
    return this.experiment({ side: point.side, stall, repeat });
  }

  /** @returns undefined if the request could not be interrupted. */
  private *experiment(given: Omit<Experiment, "trial">): Task<Trial | undefined> {
    const { ledger, context } = this;
    const repeat = function* (): Task<Trial> {
      for (let attempt = 1; ; attempt++) {
        const trial = yield* given.repeat();
        ledger.trials += Number(trial.wasInterrupted);
        if (trial.wasInterrupted || attempt === attemptsMax || !context.log.hasWorkers) return trial;
      }
    };
    const trial = yield* repeat();
    if (trial.wasInterrupted) this.experiments.push({ ...given, trial, repeat });
    return trial.wasInterrupted ? trial : undefined;
  }

  private *conclude(): Task<Verdict> {
    const { ledger } = this;
    if (this.experiments.length === 0) return { type: "skipped" };
    yield* this.repeatOrders();
    const { masks } = this.judge([], false);
    const reason = this.judge([], false).instability();
    if (reason !== undefined) return { type: "unrepeatable", reason };
    for (const column of masks.varying) ledger.masked.add(column);
    const reported: Witness[] = [];
    for (const experiment of this.experiments) {
      const suspect = this.witnessOf(experiment, []);
      if (suspect === undefined || !ledger.findings.isNews(suspect)) continue;
      if (!ledger.findings.isWanted(suspect) && reported.some((other) => isVariant(suspect, other))) continue;
      const witness = yield* this.confirm(experiment);
      if (witness === undefined || !ledger.findings.isNews(witness)) continue;
      ledger.findings.add(witness);
      reported.push(witness);
    }
    const later = this.judge([], false).instability();
    return later === undefined || reported.length > 0
      ? { type: "tried" }
      : { type: "unrepeatable", reason: later };
  }

  private *repeatOrders(): Task {
    yield* sleep(this.context.run, clockTick);
    for (const first of this.orders) this.serial.push(yield* this.runner.serial(first));
  }

  /** What does not repeat was chance. */
  private *confirm(experiment: Experiment): Task<Witness | undefined> {
    const repeats = [experiment.trial];
    for (let i = 0; i < confirmations; i++) {
      if (this.serial.length < (2 + confirmations) * this.orders.length) yield* this.repeatOrders();
      else yield* sleep(this.context.run, clockTick);
      repeats.push(yield* experiment.repeat());
      if (this.witnessOf(experiment, repeats) === undefined) return undefined;
    }
    // A client need not wait for the work that follows a response, so this order is as right as the others.
    const hasLaterWork = this.serial.some(({ steps, traces }) =>
      steps.some(
        (step) => step.writes.length > 0 && !traces.A.steps.includes(step) && !traces.B.steps.includes(step),
      ),
    );
    for (const first of hasLaterWork ? this.orders : [])
      if (
        this.judge(repeats, experiment.stall > 0).areEqual(
          yield* this.runner.serial(first, true),
          experiment.trial,
        )
      )
        return undefined;
    return this.witnessOf(experiment, repeats);
  }

  /** @param repeats all runs of the experiment, once it has been repeated. */
  private witnessOf({ trial, side, stall }: Experiment, repeats: readonly Trial[]): Witness | undefined {
    const judge = this.judge(repeats, stall > 0);
    if (judge.instability() !== undefined || !repeats.every((other) => judge.areEqual(trial, other)))
      return undefined;
    const anomaly = judge.interleaving(trial);
    if (anomaly === undefined) return undefined;
    const stale = staleReadOf(trial.steps, side, this.serial, anomaly);
    return { pair: this.pair, trial, anomaly, stale, stall };
  }

  private judge(repeats: readonly Trial[], omitsExpiring: boolean): Judge {
    const { isDouble, recorded, base } = this.pair;
    const anchor = recorded[this.orders[0] as Side];
    const changes = anchor.base === base ? anchor.changes : undefined;
    return new Judge({
      serial: this.serial,
      repeats,
      isDouble,
      isExcluded: this.ledger.isExcluded,
      recorded: changes,
      omitsExpiring,
    });
  }
}

/** Whether it is the same mistake of the same request, seen from another point. */
function isVariant(suspect: Witness, { pair, stale, anomaly, stall }: Witness): boolean {
  const isSameSide = pair.isDouble || suspect.stale === undefined || suspect.stale.side === stale?.side;
  const isOverlapping = anomaly.tables.some((table) => suspect.anomaly.tables.includes(table));
  const isNoWorse =
    suspect.anomaly.kind === "data"
      ? anomaly.kind === "data" && isOverlapping
      : suspect.anomaly.kind !== "exit";
  return isSameSide && isNoWorse && suspect.stall >= stall;
}
