/**
 * Kills a host between two effects of a request or of its background work, and starts it again. The client then
 * repeats a request that has no response, and the queue may deliver a job again.
 */
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { terminated } from "../guest.ts";
import type { Context } from "./context.ts";
import type { Exclusion } from "./effects.ts";
import { clockTick, deviationOf, leaseMsMax } from "./examination.ts";
import type { Witness } from "./findings.ts";
import { isNext, stepNamed } from "./holds.ts";
import { Judge } from "./judge.ts";
import type { Ledger, Verdict } from "./ledger.ts";
import type { Outcome, SerialRun } from "./outcome.ts";
import { labelOf, type Pair } from "./pair.ts";
import { commitOf, nameOf, type StepName } from "./points.ts";
import { countJobs } from "./queues.ts";
import { Runner } from "./runner.ts";
import { Stage } from "./stage.ts";
import { hasChanged, type Step } from "./steps.ts";
import { sleep, type Task, until } from "./task.ts";

/** The step before which the host is killed, and how many of its shape a complete run has. */
type CrashPoint = StepName & { readonly usual: number };

const pointsMax = 8;
const minute: Micros = 60 * second;
/** BullMQ notices a dead worker within this time, and pg-boss and Graphile Worker an expired lease. */
const redeliveryWithin: Micros = 130 * second;
/** Longer than the default leases of pg-boss and of Graphile Worker. */
const leases: readonly Micros[] = [0, 16 * minute, 250 * minute];
/** In a table that a worker polls, these columns rightly differ after a redelivery. */
const deliveryColumn = /attempt|retr(y|ies)|tries|deliver(y|ies)_?count|lock|lease|claim|worker/i;

export class CrashExamination {
  private readonly context: Context;
  /** B is A once more: the request that the client repeats, or the work that is delivered again. */
  private readonly pair: Pair;
  private readonly ledger: Ledger;
  private readonly stage: Stage;
  private readonly serial: SerialRun[] = [];
  /** Runs without a crash, but with the waits of one. */
  private readonly references: Outcome[] = [];

  constructor(context: Context, pair: Pair, ledger: Ledger) {
    this.context = context;
    this.pair = pair;
    this.ledger = ledger;
    this.stage = new Stage(context, pair);
  }

  *run(): Task<Verdict> {
    const { pair, ledger, serial } = this;
    const runner = new Runner(this.context, pair);
    const first = yield* runner.serial("A");
    const deviation = deviationOf(pair, first);
    if (deviation !== undefined) return { type: "unrepeatable", reason: deviation };
    const { steps } = first.traces.A;
    const points = crashPoints(steps, pair.work.A !== undefined);
    if (points.length === 0) return { type: "skipped" };
    yield* sleep(this.context.run, clockTick);
    serial.push(first, yield* runner.serial("A"));
    const instability = this.judge([]).instability();
    if (instability !== undefined) return { type: "unrepeatable", reason: instability };
    if (points.length > pointsMax)
      ledger.gaps.add(
        `late crashes of ${labelOf(pair, "A")}`,
        `Only its first ${pointsMax} effects were followed by one.`,
      );
    for (const missing of points.slice(0, pointsMax)) {
      const point = {
        ...nameOf(missing, steps),
        usual: steps.filter(({ shape }) => shape === missing.shape).length,
      };
      const trial = yield* this.crashBefore(point);
      if (trial === undefined)
        return { type: "unrepeatable", reason: "it did something else after a restart" };
      const witnessAfter = (repeats: readonly Outcome[]): Witness | undefined => {
        const anomaly = this.judge(repeats).crash(trial.changes, pair.work.A === undefined);
        return anomaly && { pair, trial, anomaly, stale: undefined, stall: 0, isOfMemory: false, missing };
      };
      const isNews = (witness = witnessAfter([])): boolean =>
        witness !== undefined && ledger.findings.isNews(witness);
      if (isNews() && trial.downtimes.length > 0)
        this.references.push(yield* this.withoutCrash(trial.downtimes));
      const again = isNews() ? yield* this.crashBefore(point) : undefined;
      const witness =
        again && this.judge([trial, again]).areEqual(trial, again) && witnessAfter([trial, again]);
      if (witness && isNews(witness)) ledger.findings.add(witness);
    }
    return { type: "tried" };
  }

  /** @returns undefined if the step was not reached. */
  private *crashBefore(name: CrashPoint): Task<(Outcome & { downtimes: Micros[] }) | undefined> {
    const { run, gate, log, service, background } = this.context;
    const { stage, pair } = this;
    let victim: string | undefined;
    yield* stage.reset();
    gate.rules = {
      holdsCall: (call) => {
        if (victim === undefined && isNext(call, log.work, "A", name)) {
          victim = call.host;
          run.after(0, () => service.kill([call.host]));
        }
        return call.host === victim;
      },
    };
    log.onStep = (step) => {
      if (step.kind !== "sqlite" || victim !== undefined || stepNamed(log.work, "A", name) !== step) return;
      victim = step.host;
      step.by = undefined;
      step.event.end = { at: run.now, result: "", isError: true };
      service.kill([step.host]);
      throw terminated;
    };
    log.attribute("A");
    const first = pair.work.A ? stage.workAnswer() : stage.send("A");
    if (pair.work.A) yield* stage.drain(["A"], { stop: () => victim !== undefined });
    else yield* background.finish(first);
    yield* log.settle(stage.quiet);
    gate.rules = {};
    log.onStep = undefined;
    if (victim === undefined) return undefined;
    this.ledger.trials += 1;

    const lockMs = stage.newExpiries().flatMap(({ ttlMs }) => (ttlMs <= leaseMsMax ? ttlMs : []));
    yield* this.restart(0);
    if (lockMs.length > 0) yield* sleep(run, (Math.max(...lockMs) + 50) * millisecond);
    const downtimes =
      pair.work.A && pair.work.A.kind !== "continuation" ? yield* this.awaitRedelivery(name) : [];
    const isRepeated = pair.work.A === undefined && (first.status === 0 || first.status >= 500);
    const again = isRepeated ? (yield* stage.request("B")).answer : stage.workAnswer();
    return { ...(yield* stage.conclude({ A: first, B: again }, [isRepeated ? "B" : undefined])), downtimes };
  }

  /** @param downtime passes while no host runs, which costs less than polling for so long. */
  private *restart(downtime: Micros): Task {
    const { run, log, service, background } = this.context;
    log.attribute(undefined);
    if (downtime > 0) service.kill();
    const wait = sleep(run, downtime + 20 * millisecond);
    yield* downtime > 0 ? service.withoutNodes(wait) : wait;
    background.letRun();
    yield* service.start();
  }

  /** Waiting has effects of its own, such as delayed jobs that fall due, and the removal of expired rows. */
  private *withoutCrash(downtimes: readonly Micros[]): Task<Outcome> {
    const { stage } = this;
    yield* stage.reset();
    yield* stage.drain(["A"]);
    for (const downtime of downtimes) {
      yield* this.restart(downtime);
      yield* sleep(this.context.run, redeliveryWithin);
    }
    return yield* stage.conclude({ A: stage.workAnswer(), B: stage.workAnswer() }, [undefined]);
  }

  /** Waits until the job has been completed, and gives B the steps of that. @returns the downtimes that it took. */
  private *awaitRedelivery(missing: CrashPoint): Task<Micros[]> {
    const { run, log } = this.context;
    const { steps = [] } = this.pair.work.A ?? {};
    const queue = steps.find(({ isPoll }) => isPoll)?.shape ?? "";
    const known = this.ledger.leases.get(queue);
    const from = log.work.findLastIndex(({ by }) => by === "A") + 1;
    // Another job may send the same statements meanwhile.
    const isMadeUp = (): boolean =>
      log.work.filter(({ shape }) => shape === missing.shape).length >= missing.usual;
    const downtimes: Micros[] = [];
    let isDone = false;
    for (const lease of known === null ? [0] : leases.filter((one) => one === 0 || one >= (known ?? 0))) {
      if (lease > 0) yield* this.restart(lease);
      downtimes.push(lease);
      const isMadeUpInTime = yield* until(run, redeliveryWithin, isMadeUp);
      yield* log.settle(this.stage.quiet);
      const changes = yield* this.stage.changes();
      isDone =
        (isMadeUpInTime && countJobs(changes, "running") === 0) ||
        this.judge([]).crash(changes, false) === undefined;
      if (isDone && known === undefined) this.ledger.leases.set(queue, lease);
      if (isDone) break;
    }
    if (!isDone) this.ledger.leases.getOrInsert(queue, null);
    const shapes = new Set(steps.filter(log.isBusiness).map(({ shape }) => shape));
    const first = log.work.findIndex(({ shape }, i) => i >= from && shapes.has(shape));
    const poll = log.work.findLastIndex(({ isPoll }, i) => isPoll && i >= from && i <= first);
    for (const step of first < 0 ? [] : log.work.slice(poll < 0 ? first : poll)) step.by = "B";
    log.attribute("B");
    return downtimes;
  }

  private judge(repeats: readonly Outcome[]): Judge {
    const polled = (this.pair.work.A?.steps ?? []).flatMap(({ isPoll, writes }) => (isPoll ? writes : []));
    const isExcluded: Exclusion = (table, path) =>
      this.ledger.isExcluded(table, path) || (polled.includes(table) && deliveryColumn.test(path ?? ""));
    const { serial } = this;
    return new Judge({
      serial,
      references: this.references,
      repeats,
      isDouble: true,
      isExcluded,
      recorded: undefined,
      omitsExpiring: true,
    });
  }
}

/** The first write, call or commit after each lasting effect. @param isOwed whether the data already expects these steps. */
function crashPoints(steps: readonly Step[], isOwed: boolean): Step[] {
  const isEffect = (step: Step): boolean =>
    step.kind === "http" ? !/^(GET|HEAD|OPTIONS) /.test(step.shape) : hasChanged(step);
  const lasting = new Set(steps.filter(isEffect).map((step) => commitOf(step, steps)));
  const points: Step[] = [];
  let isPartial = isOwed;
  for (const step of steps) {
    if (isPartial && !step.isPoll && (isEffect(step) || lasting.has(step))) {
      points.push(step);
      isPartial = false;
    }
    isPartial ||= lasting.has(step) && step.control !== "rollback";
  }
  return points;
}
