/** The parts of which every run of a pair consists. `Runner` and `CrashExamination` put them in order. */
import { type Micros, second } from "../../../core/base/units.ts";
import { clientName } from "../run/timeline.ts";
import type { DrainOptions } from "./background.ts";
import type { Context } from "./context.ts";
import type { RowChanges } from "./data.ts";
import type { HttpRequest } from "./http-message.ts";
import type { Outcome } from "./outcome.ts";
import type { Pair } from "./pair.ts";
import type { Trace } from "./points.ts";
import { countJobs } from "./queues.ts";
import type { Recorded } from "./recorder.ts";
import type { Answer } from "./service.ts";
import { type BySide, hasFailed, quietMin, type Side } from "./steps.ts";
import { RedisStore } from "./stores/redis.ts";
import type { Row } from "./stores/store.ts";
import { Substitutions } from "./substitutions.ts";
import { type Task, until } from "./task.ts";
import { promptPeriodMax } from "./workers.ts";

/** A job that has failed is usually repeated within this time. */
const retryWithin: Micros = 60 * second;

export class Stage {
  readonly quiet: Micros;
  /** The period of a worker that cannot be held. It polled just before the present run began. */
  pollPeriod: Micros | undefined;
  private readonly context: Context;
  private readonly pair: Pair;
  /** Both are of the present run. */
  private substitutions = new Substitutions();
  private startedAt: Micros = 0;

  constructor(context: Context, pair: Pair) {
    this.context = context;
    this.pair = pair;
    const { recorded, prelude, pending } = pair;
    this.quiet = Math.max(
      pending?.quiet ?? 0,
      ...[recorded.A, recorded.B, ...prelude].map(({ quiet }) => quiet),
    );
  }

  /** Begins a run. No background work starts until it is drained. */
  *reset(): Task {
    const { data, service, log, exits, run, background, budget } = this.context;
    const { base, restarts, prelude, pending, recorded } = this.pair;
    budget.check();
    log.attribute(undefined);
    yield* background.flush(this.quiet);
    yield* service.start();
    if (restarts) {
      yield* data.restore(base);
      service.kill();
    }
    // A start may write, too.
    if (yield* service.start()) yield* background.drain({ quiet: quietMin, owners: [] });
    background.hold(Math.max(...[recorded.A, recorded.B, ...prelude].map(({ ownDuration }) => ownDuration)));
    this.pollPeriod = yield* background.alignWithPolls([
      ...recorded.A.steps,
      ...recorded.B.steps,
      ...(pending?.steps ?? []),
    ]);
    yield* data.restore(base);
    exits.length = 0;
    this.startedAt = run.now;
    this.substitutions = new Substitutions();
    run.onTurn(clientName, run.now);
    for (const one of prelude) {
      const { answer } = yield* this.exchange(one, one.request, undefined);
      this.substitutions.learn(one.response, answer.body);
    }
    log.clear();
  }

  send(side: Side): Answer {
    return this.context.service.send(this.substitutions.apply(this.pair.requests[side]));
  }

  /**
   * Sends the request of a side, and holds what it does after its response.
   * @param wait replaces the wait for the response.
   */
  *request(side: Side, wait?: (answer: Answer) => Task<unknown>): Task<{ answer: Answer; trace: Trace }> {
    yield* this.context.service.start();
    return yield* this.exchange(this.pair.recorded[side], this.pair.requests[side], side, wait);
  }

  /** Runs the background work that is ready, as work of these sides. */
  *drain(owners: DrainOptions["owners"], options: Partial<DrainOptions> = {}): Task<Trace> {
    const { run, log, background } = this.context;
    const { pending, prelude } = this.pair;
    const earlier = [...(pending?.steps ?? []), ...prelude.flatMap(({ steps }) => steps)];
    const [from, known] = [run.now, new Set(log.steps.filter(({ by }) => by !== undefined))];
    const mayBeBatch = new Set(owners).size > 1 || prelude.some(({ work }) => work.job !== undefined);
    // A worker may sleep for longer than usual while it knows of a delayed job.
    const isAwaited =
      pending?.kind === "delayed" && owners[0] === "A" && !log.work.some(({ isPoll }) => isPoll);
    const wait = isAwaited ? promptPeriodMax : 0;
    const tasks = yield* background.drain({
      quiet: this.quiet,
      owners,
      earlier,
      wait,
      mayBeBatch,
      ...options,
    });
    const steps = log.steps.filter((step) => !known.has(step) && step.by === owners[0]);
    return { steps, arrivedAt: steps[0]?.event.at ?? from, duration: run.now - from, tasks };
  }

  /** The `owners` of a drain in which these sides have their turns. */
  ownersOf(...sides: readonly Side[]): (Side | undefined)[] {
    const { recorded, work, pending } = this.pair;
    const tasksOf = (side: Side): number => work[side]?.tasks ?? recorded[side].work.job?.tasks ?? 0;
    const foreign = work.A === undefined ? (pending?.tasks ?? 0) : 0;
    const owners = sides.flatMap((side) => Array<Side>(tasksOf(side)).fill(side));
    return [
      ...Array<undefined>(foreign).fill(undefined),
      ...(owners.length + foreign > 0 ? owners : sides.slice(-1)),
    ];
  }

  /** The answer of a side that is background work. */
  workAnswer(): Answer {
    const { now } = this.context.run;
    return { sentAt: now, endedAt: now, status: 200, body: "", abandon: () => undefined };
  }

  *changes(): Task<RowChanges> {
    const { data, log } = this.context;
    return yield* data.changesSince(this.pair.base, this.startedAt, log.queues);
  }

  newExpiries(): ReturnType<RedisStore["newExpiries"]> {
    const { data, log } = this.context;
    const all = data.stores.flatMap((store) => (store instanceof RedisStore ? store.newExpiries() : []));
    return all.filter(({ table }) => !log.queues.isBookkeeping(table));
  }

  /** Ends a run, after the rest of its background work. */
  *conclude(answers: BySide<Answer>, owners: DrainOptions["owners"], isLastFirst = false): Task<Outcome> {
    const { log, service, background } = this.context;
    yield* background.finish(answers.A, answers.B);
    yield* this.drain(owners, { isLastFirst });
    const firstPoll = log.work.findIndex(({ isPoll }) => isPoll);
    if (
      firstPoll >= 0 &&
      (log.work.slice(firstPoll).some(hasFailed) || countJobs(yield* this.changes(), "retrying") > 0)
    )
      yield* this.drain(owners, { wait: retryWithin });
    log.onStep = undefined;
    log.attribute(undefined);
    const [steps, exits] = [[...log.steps], [...this.context.exits]];
    if (service.isDown) background.letRun();
    yield* service.start();
    const changes = yield* this.changes();
    const probed: Row[] = [];
    for (const { request } of this.pair.probes) {
      const answer = service.send(this.substitutions.apply(request));
      yield* background.finish(answer);
      probed.push({
        table: `a later ${request.method} ${request.path}`,
        cells: { status: answer.status, body: answer.body },
      });
    }
    if (probed.length > 0) yield* log.settle(this.quiet);
    return { answers, changes, probed, exits, steps };
  }

  private *exchange(
    recorded: Recorded,
    request: HttpRequest,
    side: Side | undefined,
    wait?: (answer: Answer) => Task<unknown>,
  ): Task<{ answer: Answer; trace: Trace }> {
    const { run, log, gate, service, background } = this.context;
    let arrivedAt = run.now;
    gate.rules = {
      holdsRead: ({ peer }) => {
        if (peer === clientName) arrivedAt = run.now;
        return false;
      },
      holdsWrite: ({ peer }) => {
        if (peer === clientName && recorded.work.continuation) background.afterResponseOf = { side };
        return false;
      },
    };
    log.attribute(side);
    const from = log.steps.length;
    const answer = service.send(this.substitutions.apply(request));
    yield* wait?.(answer) ?? background.finish(answer);
    gate.rules = {};
    if (answer.endedAt !== undefined && recorded.lingers) yield* log.settle(this.quiet);
    // Work that begins in SQLite cannot be held, and waiting for it would let it run.
    if (answer.endedAt !== undefined && (recorded.work.continuation?.steps[0]?.kind ?? "sqlite") !== "sqlite")
      yield* until(run, this.quiet, () => background.hasHeldTaskOf(side));
    background.afterResponseOf = undefined;
    const endedAt = recorded.lingers ? run.now : (answer.endedAt ?? run.now);
    const steps = log.steps.slice(from).filter(({ by, event }) => by === side && event.at < endedAt);
    return { answer, trace: { steps, arrivedAt, duration: endedAt - answer.sentAt, tasks: 0 } };
  }
}
