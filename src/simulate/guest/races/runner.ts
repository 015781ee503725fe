/** Runs the two sides of a pair from the same state: one after the other, or interleaved. */
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { clientName } from "../run/timeline.ts";
import { decodeRecord } from "../tls/handshake.ts";
import { likelySide } from "./attribution.ts";
import type { DrainOptions } from "./background.ts";
import type { Context } from "./context.ts";
import { type State, tablesOf } from "./data.ts";
import { type Hold, holdAt, stepNamed } from "./holds.ts";
import type { Outcome, SerialRun, Trial } from "./outcome.ts";
import type { Pair } from "./pair.ts";
import { nameOf, type Point, type Trace } from "./points.ts";
import { type Answer, isSuccess } from "./service.ts";
import { Stage } from "./stage.ts";
import { type BySide, otherSide, quietMin, type Side, type Step, sides, waitsForLock } from "./steps.ts";
import { sleep, type Task, until } from "./task.ts";

/** When the background work of a serial run takes place. */
export interface Timing {
  /** Whether the work of the first request waits until the second one has its response. */
  readonly isDeferred?: boolean;
  /** Whether what follows the second response runs before what follows the first. */
  readonly isLastFirst?: boolean;
  /** The second side runs after so many tasks of the first. */
  readonly tasksMax?: number;
}

export interface Interruption {
  /** Passes before the other side begins. */
  readonly stall?: Micros;
  /** Whether the other request's own work runs too. */
  readonly withWork?: boolean;
}

/** Lets the steps that were already on their way arrive. */
const networkTime: Micros = 10 * millisecond;
/** How long a request may take to reach its point, besides ten times its usual duration. */
const reachWithin: Micros = 6 * second;

export class Runner {
  private readonly context: Context;
  private readonly pair: Pair;
  private readonly stage: Stage;

  constructor(context: Context, pair: Pair) {
    this.context = context;
    this.pair = pair;
    this.stage = new Stage(context, pair);
  }

  *serial(first: Side, { isDeferred = false, isLastFirst = false, tasksMax }: Timing = {}): Task<SerialRun> {
    const { stage, pair } = this;
    const second = otherSide[first];
    yield* stage.reset();
    const one = yield* this.whole(first, [first], tasksMax === undefined ? {} : { tasksMax });
    const isWaiting = isDeferred || pair.work.A !== undefined || pair.work.B !== undefined;
    if (!isWaiting) yield* stage.drain(stage.ownersOf(first));
    const alone = yield* stage.changes();
    const two = yield* this.whole(second, stage.ownersOf(second, first), { isLastFirst });
    const [a, b] = first === "A" ? [one, two] : [two, one];
    const owners = isDeferred ? stage.ownersOf(first, second) : [second];
    const outcome = yield* stage.conclude({ A: a.answer, B: b.answer }, owners, isLastFirst);
    return { ...outcome, first, alone, traces: { A: a.trace, B: b.trace } };
  }

  /**
   * Repeats A until it gets another kind of answer, such as a refusal after successes, or a lockout after refusals.
   * @returns the state before the last of the equal answers, if there were at least two.
   */
  *stateAtLimit(repeatsMax: number): Task<{ base: State; repeats: number } | "unrepeatable" | undefined> {
    const { log, data } = this.context;
    const kindOf = (status: number): number => (isSuccess(status) ? 200 : status);
    yield* this.stage.reset();
    let last: State | undefined;
    for (let repeats = 0; repeats <= repeatsMax; repeats++) {
      const state = yield* data.capture();
      log.clear();
      const { answer } = yield* this.stage.request("A");
      yield* this.stage.drain(["A"]);
      const isSame = kindOf(answer.status) === kindOf(this.pair.recorded.A.status);
      // Some services give a lockout the same status as a wrong password, and stop counting.
      const isIdle =
        !isSuccess(answer.status) && tablesOf(yield* data.changesSince(state, 0, log.queues)).size === 0;
      if (!isSame && last === undefined) return "unrepeatable";
      if (!isSame || isIdle)
        return last !== undefined && repeats > 1 ? { base: last, repeats: repeats - 1 } : undefined;
      last = state;
    }
    return undefined;
  }

  /** Runs one side up to the point, the other until it ends or blocks, and then the rest. */
  *interleaved(
    point: Point,
    serial: readonly SerialRun[],
    { stall = 0, withWork = false }: Interruption = {},
  ): Task<Trial> {
    const { run, log, gate, background } = this.context;
    const { stage, pair } = this;
    const [first, second] = [point.side, otherSide[point.side]];
    const durationOf = (side: Side): Micros => Math.max(...serial.map(({ traces }) => traces[side].duration));
    yield* stage.reset();
    if (point.holds === "nothing") return yield* this.timed(point, serial);
    const hold: Hold = holdAt(this.context, point);
    const isHeld = (): boolean => hold.release !== undefined;
    log.attribute(first);
    const held = pair.work[first] ? stage.workAnswer() : stage.send(first);
    const mayGoOn = pair.work[first] !== undefined || pair.recorded[first].lingers;
    if (pair.work[first]) yield* stage.drain([first], { stop: isHeld });
    else
      yield* background.waitFor(
        () => isHeld() || held.endedAt !== undefined,
        10 * durationOf(first) + reachWithin,
      );
    if (mayGoOn) yield* log.settle(stage.quiet, isHeld);
    gate.rules = {};
    const expiries = stage.newExpiries();
    yield* sleep(run, networkTime + stall);

    const isLocked = (): boolean => log.work.some((step) => step.by === second && waitsForLock(step));
    // A worker that polls again would take a job that it has not claimed, but only if the job took that long.
    const isClaimed = log.work.some(
      ({ by, writes, locks }) => by === first && writes.length + locks.length > 0,
    );
    const except =
      pair.work[first] && !isClaimed ? log.work.findLast(({ by }) => by === first)?.host : undefined;
    let other = stage.workAnswer();
    if (!pair.work[second]) {
      const limit = 2 * durationOf(second) + 5 * quietMin;
      const wait = (answer: Answer): Task<boolean> =>
        background.waitFor(() => answer.endedAt !== undefined || isLocked(), limit);
      ({ answer: other } = yield* stage.request(second, wait));
    }
    const runsWork = pair.work[second] !== undefined || (withWork && other.endedAt !== undefined);
    const hasWorked =
      runsWork && (yield* stage.drain([second], { stop: isLocked, except })).steps.some(log.isBusiness);
    yield* sleep(run, networkTime);

    const wasInterrupted = isHeld() && (mayGoOn || held.endedAt === undefined);
    const progress = hasWorked
      ? "worked"
      : other.endedAt === undefined && !isLocked()
        ? "delayed"
        : "responded";
    const answers = first === "A" ? { A: held, B: other } : { A: other, B: held };
    const isGuessed = other.endedAt === undefined || isLocked();
    if (isGuessed) this.attributeToRunning(answers, serial, { A: answers.A.sentAt, B: answers.B.sentAt });
    else log.attribute(first);
    hold.release?.();
    const owners = runsWork
      ? [first]
      : pair.work[first]
        ? stage.ownersOf(second)
        : stage.ownersOf(second, first);
    return {
      ...(yield* stage.conclude(answers, owners)),
      wasInterrupted,
      other: progress,
      isGuessed,
      expiries,
    };
  }

  /**
   * Sends B while the job A is waiting, so that a worker may take both jobs at once. The first of them to reach the
   * point is held there until the other is done.
   */
  *batched(point: Exclude<Point, { holds: "nothing" }>, usual: Trace): Task<Trial> {
    const { log, gate } = this.context;
    const { stage } = this;
    yield* stage.reset();
    const answers = { A: stage.workAnswer(), B: (yield* stage.request("B")).answer };
    const hold = holdAt(this.context, point);
    const { steps } = yield* stage.drain(["A"], { stop: () => hold.release !== undefined });
    gate.rules = {};
    for (const step of steps) if (!stepNamed(usual.steps, "A", nameOf(step, steps))) step.by = "B";
    log.attribute("B");
    yield* log.settle(stage.quiet, () => log.work.some(waitsForLock));
    const hasWorked = log.steps
      .slice(log.steps.indexOf(steps[0] as Step))
      .some((step) => step.by === "B" && log.isBusiness(step));
    log.attribute("A");
    hold.release?.();
    const outcome = yield* stage.conclude(answers, ["B"]);
    return {
      ...outcome,
      wasInterrupted: hold.release !== undefined,
      other: hasWorked ? "worked" : "responded",
      isGuessed: true,
      expiries: [],
    };
  }

  /** Runs a request until its response, or background work until it is done. */
  private *whole(
    side: Side,
    owners: DrainOptions["owners"],
    options: Partial<DrainOptions>,
  ): Task<{ answer: Answer; trace: Trace }> {
    if (this.pair.work[side] === undefined) return yield* this.stage.request(side);
    this.context.log.attribute(side);
    return { answer: this.stage.workAnswer(), trace: yield* this.stage.drain(owners, options) };
  }

  /** Nothing of the interrupted side can be held, so the other one is timed to arrive between two of its steps. */
  private *timed(point: Extract<Point, { holds: "nothing" }>, serial: readonly SerialRun[]): Task<Trial> {
    const { run, gate, log } = this.context;
    const { stage, pair } = this;
    const releases: (() => void)[] = [];
    // The requests wait in the service's kernel, so that the delays of the network do not blur the offset.
    gate.rules = {
      holdsRead: ({ peer }, bytes, release) => {
        const record = decodeRecord(bytes);
        const isHello =
          typeof record === "object" ? record.message.type === "client-hello" : record === "incomplete";
        return peer === clientName && !isHello && releases.push(release) > 0;
      },
    };
    const begunAt = run.now;
    const early = point.offset >= 0 ? point.side : otherSide[point.side];
    const requests = [early, otherSide[early]].filter((side) => pair.work[side] === undefined);
    const answers = { A: stage.workAnswer(), B: stage.workAnswer() };
    for (const [i, side] of requests.entries()) {
      answers[side] = stage.send(side);
      yield* until(run, second, () => releases.length > i);
      yield* sleep(run, networkTime);
    }
    gate.rules = {};
    let wasInterrupted = releases.length === requests.length;
    if (pair.work[point.side]) {
      const isReached = (): boolean => stepNamed(log.work, point.side, point.after) !== undefined;
      log.attribute(point.side);
      yield* stage.drain([point.side], { stop: isReached });
      wasInterrupted &&= isReached();
    } else if (requests.length === 1) {
      wasInterrupted &&= stage.pollPeriod !== undefined;
      yield* sleep(run, begunAt + (stage.pollPeriod ?? 0) - point.offset - run.now);
    }
    const arrivalOf = (side: Side): Micros =>
      run.now + Math.max(0, requests.indexOf(side)) * Math.abs(point.offset);
    this.attributeToRunning(answers, serial, { A: arrivalOf("A"), B: arrivalOf("B") });
    for (const [i, release] of releases.entries()) run.after(i * Math.abs(point.offset), release);
    const outcome: Outcome = yield* stage.conclude(answers, stage.ownersOf(early, otherSide[early]));
    return { ...outcome, wasInterrupted, isGuessed: true, expiries: [] };
  }

  private attributeToRunning(
    answers: BySide<Answer>,
    serial: readonly SerialRun[],
    arrivals: BySide<Micros>,
  ): void {
    const { log, run, service } = this.context;
    const { work, requests, isDouble } = this.pair;
    log.attribute((step) => {
      const { host } = step;
      const arrived = sides.filter((side) => arrivals[side] <= run.now);
      const onHost = arrived.filter(
        (side) =>
          work[side] !== undefined || service.otherInstanceOf(host) === host || requests[side].host === host,
      );
      const running = onHost.filter(
        (side) => work[side] !== undefined || answers[side].endedAt === undefined,
      );
      const candidates = (running.length > 0 ? running : onHost).map((side) => ({
        side,
        arrivedAt: arrivals[side],
        traces: serial.flatMap(({ traces }) => (isDouble ? [traces.A, traces.B] : [traces[side]])),
      }));
      return likelySide(step, log.steps, candidates);
    });
  }
}
