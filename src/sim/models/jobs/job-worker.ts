import type { Task } from "../../../core/base/task.ts";
import { millisecond, second } from "../../../core/base/units.ts";
import { noTexts } from "../../../core/jobs/client/reply.ts";
import {
  type Denied,
  type Finish,
  isDenied,
  type JobRow,
  type Taken,
  type Taker,
} from "../../../core/jobs/format/calls.ts";
import { CallTexts } from "../../../core/jobs/format/command.ts";
import { type Dice, processDice } from "../../engine/dice.ts";
import { dataOf, type JobRun, resultOf } from "./job-run.ts";
import type { Answer, JobSession } from "./job-session.ts";

const idleWaitMs = 3_000;
const sweepInterval = 1_500 * millisecond;
const nothing: Answer<Taken> = { result: {}, texts: noTexts };

/** Makes the calls of a BullMQ worker. None of them may fail, so an error ends the run. */
export class JobWorker {
  private readonly run: JobRun;
  private readonly session: JobSession;
  private readonly queue: string;
  private readonly dice: Dice;
  private tokens = 0;

  constructor(run: JobRun, session: JobSession, queue: string) {
    this.run = run;
    this.session = session;
    this.queue = queue;
    this.dice = processDice(session.host, "worker");
  }

  /** One of its concurrent handlers. */
  *work(): Task<void> {
    const { run, session, queue } = this;
    while (run.stage !== "audited") {
      const taker = { token: `${session.host.name}:${this.tokens++}`, lockMs: run.plan.lockMs };
      let taken = delivery(yield* session.write("take", queue, taker));
      for (let { job } = taken.result; job !== undefined; { job } = taken.result) {
        const name = job.schedulerId ?? String(job.name);
        run.checkText(`the data of ${name}`, taken.texts, job.data, dataOf(name));
        taken = yield* this.handle(job, taker);
      }
      const { limitedMs, due } = taken.result;
      const waitMs = Math.max(1, Math.min(idleWaitMs, (due ?? Number.POSITIVE_INFINITY) - session.nowMs));
      if (limitedMs !== undefined) yield* session.pause(limitedMs * millisecond);
      else yield* session.await(["work", queue, { due }], waitMs * millisecond);
    }
  }

  *sweep(): Task<void> {
    while (this.run.stage !== "audited") {
      yield* this.session.pause(sweepInterval);
      yield* this.session.write("sweep", this.queue, { stallsMax: 1_000, reason: "stalled" });
    }
  }

  /** @returns the next job, if the call that has ended this one has taken it. */
  private *handle(job: JobRow, next: Taker): Task<Answer<Taken>> {
    const { run, session, queue, dice } = this;
    const held = { id: job.id, token: next.token };
    const isFaulty = run.plan.hasFaults && run.stage === "producing";
    // The process crashes.
    if (isFaulty && dice.oneIn(50)) return nothing;
    if (job.schedulerId !== undefined)
      yield* session.write("advance", queue, { id: job.schedulerId, producerId: job.id, opts: "{}" });
    if (job.parent === undefined && job.id === job.name) yield* this.readChildren(job);
    for (let renewals = isFaulty && dice.oneIn(25) ? 5 : 0; renewals > 0; renewals--) {
      yield* session.pause(run.plan.lockMs * (millisecond / 4));
      yield* session.write("renew", queue, { locks: [[job.id, held.token]], lockMs: run.plan.lockMs });
    }
    yield* session.pause(dice.below(second / 20));
    const texts = new CallTexts();
    const failure = (): { stacktrace: string | number } => ({
      stacktrace: texts.of("at handler\n".repeat(40)),
    });
    return yield* dice.weighted<Task<Answer<Taken>>>([
      [
        16,
        () => this.finish(job, next, { state: "completed", returnvalue: texts.of(resultOf(job.id)) }, texts),
      ],
      [1, () => this.finish(job, next, { state: "failed", ...failure() }, texts)],
      [1, () => without(session.write("retry", queue, { ...held, lifo: false, ...failure() }, texts))],
      [1, () => without(session.write("giveBack", queue, held))],
      [1, () => this.postpone(job, next)],
    ]);
  }

  private *readChildren({ id }: JobRow): Task<void> {
    const range = { start: 0, end: -1, isAscending: true };
    const { result, texts } = yield* this.session.read("children", this.queue, {
      id,
      kind: "processed",
      range,
    });
    for (const [, child, value] of result.rows)
      this.run.checkText(`the result of ${child}`, texts, value, resultOf(child));
  }

  private *postpone({ id }: JobRow, next: Taker): Task<Answer<Taken>> {
    const timing = { from: this.session.nowMs, delay: this.dice.between(50, 500), isAttempt: true };
    return delivery(
      yield* this.session.write("postpone", this.queue, { id, token: next.token, ...timing, next }),
    );
  }

  private *finish(
    { id }: JobRow,
    next: Taker,
    outcome: Pick<Finish, "state" | "returnvalue" | "stacktrace">,
    given: CallTexts,
  ): Task<Answer<Taken>> {
    const { run, queue } = this;
    const { token } = next;
    const call = { id, token, ...outcome, keep: { count: this.dice.pick([0, 3]) }, next };
    const { result, texts } = yield* this.session.write("finish", queue, call, given);
    const finishedBy = run.model.job(queue, id)?.finishedBy;
    if (isDenied(result)) {
      if (finishedBy === token)
        run.fail("job-completions", `${token} has finished ${id}, but gets the error ${result.denied}`);
      return nothing;
    }
    if (finishedBy === undefined)
      run.fail("job-completions", `${token} is told that it has finished ${id}, which is unfinished`);
    run.acked += 1;
    return { result: result.next ?? {}, texts };
  }
}

function delivery({ result, texts }: Answer<Taken | Denied | null>): Answer<Taken> {
  return result === null || isDenied(result) ? nothing : { result, texts };
}

function* without(call: Task<unknown>): Task<Answer<Taken>> {
  yield* call;
  return nothing;
}
