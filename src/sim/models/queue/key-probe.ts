import { type Task, wait } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { pause } from "../../../core/io/pause.ts";
import type { Producer } from "../../../core/queue/producer.ts";
import type { JobHistory, TrackedJob } from "./job-history.ts";
import { JobOperator } from "./job-operator.ts";
import type { HandlerPlan } from "./job-workers.ts";
import type { QueueProcess } from "./queue-process.ts";

/** Enough for most queues to have keys of both kinds. */
const keysOfEachKind = 8;
const progressTime: Micros = 6 * second;
/** The failing keys are held for longer than the healthy ones may take. */
const backoffMs = 7_000;

/** Long enough for a replay, and shorter than a lease. */
const replayTime: Micros = second;

/** Creates the situations in which keys matter, after the faults, when the timing is known. */
export class KeyProbe {
  private readonly history: JobHistory;
  private readonly failing = new Set<TrackedJob>();
  private isOver = false;
  /** Two jobs of one key. */
  private pair: readonly TrackedJob[] = [];

  constructor(history: JobHistory) {
    this.history = history;
  }

  planFor(group: string, job: TrackedJob): HandlerPlan | undefined {
    if (job === this.pair[1]) return { time: replayTime, result: { kind: "completed" } };
    if (job === this.pair[0] && this.history.handlingOf(job, group).runs === 1)
      return { time: 0, result: { kind: "refused", backoffMs: 0 } };
    return this.failing.has(job) && !this.isOver
      ? { time: 0, result: { kind: "failed", backoffMs } }
      : undefined;
  }

  /** Two jobs of each key. */
  private jobsOf(kind: string): readonly TrackedJob[] {
    return Array.from({ length: 2 * keysOfEachKind }, (_, at) =>
      this.history.add({ data: new Uint8Array(1), key: `${kind}-${at % keysOfEachKind}` }, false),
    );
  }

  private sendAll(producer: Producer, jobs: readonly TrackedJob[]): Task<void> {
    const { history } = this;
    let left = jobs.length;
    return wait((done) => {
      for (const job of jobs)
        producer.send(history.topic, job, 30 * second, (error, id) => {
          history.sent(job, error, id);
          if (--left === 0) done(error, undefined);
        });
    });
  }

  /** Some keys fail for a long time, and the healthy keys that were sent after them must complete. */
  *run({ context }: QueueProcess, producer: Producer): Task<void> {
    const { clock } = context;
    const failing = this.jobsOf("failing");
    for (const job of failing) this.failing.add(job);
    yield* this.sendAll(producer, failing);
    const healthy = this.jobsOf("healthy");
    yield* this.sendAll(producer, healthy);
    const late = (): TrackedJob | undefined =>
      healthy.find(({ byGroup }) => byGroup.values().some((one) => one.firstCompletedAt === undefined));
    const deadline = clock.monotonic() + progressTime;
    while (late() !== undefined && clock.monotonic() < deadline) yield* pause(clock, 100 * millisecond);
    const job = late();
    if (job !== undefined)
      this.history.fail("queue-independence", job, `of the key ${job.key} is held back by failing keys`);
    this.isOver = true;
  }

  /** A dead letter is replayed while the next job of its key runs. `KeyExclusion` checks that it waits. */
  *replay(process: QueueProcess, producer: Producer): Task<void> {
    const { history } = this;
    const add = (): TrackedJob => history.add({ data: new Uint8Array(1), key: "replayed" }, false);
    const [dead, next] = [add(), add()];
    this.pair = [dead, next];
    yield* this.sendAll(producer, this.pair);
    const operator = new JobOperator(process, history);
    for (const group of history.groups) {
      while (history.handlingOf(next, group).runs === 0)
        yield* pause(process.context.clock, 50 * millisecond);
      yield* operator.readDeadLetters(group);
      yield* operator.replay(group, dead);
    }
  }
}
