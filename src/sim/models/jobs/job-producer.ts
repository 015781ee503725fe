import { entryBodyBytesMax } from "../../../core/base/entry.ts";
import { QuorumlogError } from "../../../core/base/errors.ts";
import { forEachConcurrently, type Task, wait } from "../../../core/base/task.ts";
import { kibibyte, type Micros, second } from "../../../core/base/units.ts";
import { isDenied, type NewJob } from "../../../core/jobs/format/calls.ts";
import { CallTexts } from "../../../core/jobs/format/command.ts";
import { type Dice, processDice } from "../../engine/dice.ts";
import type { ModelJob } from "./job-model.ts";
import { dataOf, type JobRun, jobQueues, longDelayMs, schedulerId } from "./job-run.ts";
import { attempt, type JobSession } from "./job-session.ts";

const schedulerPeriodMs = 700;
const largestDataChars = entryBodyBytesMax - 8 * kibibyte;

/** Adds jobs and flows, updates the scheduler, reads jobs, and asks for trims. It repeats no call. */
export class JobProducer {
  private readonly run: JobRun;
  private readonly connect: () => JobSession;
  private readonly dice: Dice;
  private session: JobSession;
  private jobs = 0;

  constructor(run: JobRun, connect: () => JobSession) {
    this.run = run;
    this.connect = connect;
    this.session = connect();
    this.dice = processDice(this.session.host, "producer");
  }

  *produce(): Task<void> {
    const { run, dice } = this;
    for (let turn = 0; run.stage === "producing"; turn++) {
      if (run.world.hasFreshClients) {
        this.session.close();
        this.session = this.connect();
      }
      if (turn === 0) yield* this.addLongDelayed();
      else if (turn === 1 && run.world.hasLargePayloads)
        yield* this.add("plain", { dataChars: largestDataChars });
      else if (!run.world.isIdle())
        yield* dice.weighted<Task<unknown>>([
          [12, () => this.addBurst()],
          [4, () => this.addFlow()],
          [1, () => this.addLongDelayed()],
          [2, () => this.schedule()],
          [3, () => this.readJob()],
          [1, () => this.trim()],
        ]);
      yield* this.session.pause(dice.below(2 * run.plan.turnDelay));
    }
  }

  private newJob(texts: CallTexts, dataChars?: number): NewJob & { readonly name: string } {
    const { dice, session } = this;
    const chars = dataChars ?? 1 + dice.below(dice.oneIn(4) ? 300 : this.run.plan.dataCharsMax);
    const name = `${session.host.name}/${this.jobs++}/${chars}`;
    return { name, data: texts.of(dataOf(name)), opts: "{}", timestamp: session.nowMs };
  }

  private addLongDelayed(): Task<unknown> {
    return this.add("plain", { delay: longDelayMs });
  }

  /** A queue numbers its jobs, which shows the order of the adds. */
  private *addBurst(): Task<void> {
    const { dice, run } = this;
    const queue = dice.oneIn(4) ? "limited" : "plain";
    const count = 1 + dice.below(run.plan.burstMax);
    const ids: (number | undefined)[] = [];
    const addOne = (): Task<number | undefined> =>
      this.add(queue, {
        delay: dice.oneIn(5) ? dice.between(1, 1_500) : undefined,
        priority: dice.oneIn(5) ? dice.between(1, 3) : undefined,
        deduplication: dice.oneIn(6) ? { id: `${queue}-${dice.below(2)}` } : undefined,
      });
    yield* forEachConcurrently([...Array(count).keys()], count, function* (at) {
      ids[at] = yield* addOne();
    });
    const stored = ids.filter((id) => id !== undefined);
    if (stored.some((id, at) => id < (stored[at - 1] ?? 0)))
      run.fail("jobs-in-call-order", `consecutive adds of one client get the ids ${stored.join(", ")}`);
  }

  /** @returns the id, if the job was added. */
  private *add(
    queue: string,
    { dataChars, ...options }: Partial<NewJob> & { dataChars?: number },
  ): Task<number | undefined> {
    const texts = new CallTexts();
    const job = this.newJob(texts, dataChars);
    const startedAt = this.run.world.now();
    const answer = yield* attempt(this.session.write("add", queue, { ...job, ...options }, texts));
    if (answer instanceof QuorumlogError) return this.failed([job.name], answer, startedAt);
    if (typeof answer.result !== "number") return void this.run.notAdded.add(job.name);
    this.acknowledged(job.name, String(answer.result));
    return answer.result;
  }

  /** A parent with children in both queues, one of which may be a parent too. */
  private *addFlow(): Task<void> {
    const { dice, run } = this;
    const texts = new CallTexts();
    const jobs: [string, NewJob & { readonly name: string }][] = [];
    const grow = (depth: number, parent?: NewJob["parent"]): void => {
      const [queue, job] = [dice.pick(jobQueues), this.newJob(texts)];
      const children = depth === 0 || (depth === 1 && dice.oneIn(4)) ? dice.between(1, 2) : 0;
      jobs.push([queue, { ...job, id: job.name, parent, isParent: children > 0 }]);
      for (let left = children; left > 0; left--)
        grow(depth + 1, { queue, id: job.name, onFailure: "ignore" });
    };
    grow(0);
    const names = jobs.map(([, { name }]) => name);
    const startedAt = run.world.now();
    const answer = yield* attempt(this.session.write("addFlow", "", { jobs }, texts));
    if (answer instanceof QuorumlogError) return this.failed(names, answer, startedAt);
    for (const name of names)
      if (isDenied(answer.result)) run.notAdded.add(name);
      else this.acknowledged(name, name);
  }

  private acknowledged(name: string, id: string): void {
    const { run } = this;
    run.acked += 1;
    const stored = run.model.added.get(name)?.id;
    if (stored !== id)
      run.fail(
        "jobs-not-lost",
        `the add of ${name} returns the id ${id}, but the log has ${stored ?? "none"}`,
      );
  }

  private failed(names: readonly string[], error: QuorumlogError, startedAt: Micros): undefined {
    const { run } = this;
    if (error.code !== "outcome-unknown") for (const name of names) run.notAdded.add(name);
    if (!run.plan.hasFaults && run.world.undisturbedSince([this.session.host.name]) <= startedAt)
      run.fail(
        "job-calls-succeed",
        `the add of ${names[0]} fails while its link is working: ${error.message}`,
      );
    return undefined;
  }

  private schedule(): Task<unknown> {
    const texts = new CallTexts();
    const template = { name: schedulerId, data: texts.of(dataOf(schedulerId)), opts: "{}", settings: "{}" };
    return attempt(
      this.session.write(
        "schedule",
        "plain",
        { id: schedulerId, every: schedulerPeriodMs, ...template },
        texts,
      ),
    );
  }

  private *readJob(): Task<void> {
    const job = this.dice.pick([...this.run.model.unfinished]);
    if (job !== undefined) yield* attempt(checkStored(this.run, this.session, job));
  }

  private trim(): Task<void> {
    return wait<void>((done) =>
      this.session.log.trim(Number.MAX_SAFE_INTEGER, { timeout: second }, () => done(undefined, undefined)),
    );
  }
}

/** A job that no worker has finished must be readable, with its data. */
export function* checkStored(run: JobRun, session: JobSession, job: ModelJob): Task<void> {
  const { result, texts } = yield* session.read("job", job.queue, { id: job.id });
  if (job.finishedBy !== undefined) return;
  if (result === null)
    run.fail("jobs-not-lost", `${job.name} was added and not finished, but does not exist`);
  else run.checkText(`the data of ${job.name}`, texts, result.data, dataOf(job.name));
}
