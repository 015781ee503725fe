import { type Task, wait } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { pause } from "../../../core/io/pause.ts";
import type { Producer } from "../../../core/queue/producer.ts";
import type { JobHistory, TrackedJob } from "./job-history.ts";
import type { HandlerPlan } from "./job-workers.ts";
import type { QueueProcess } from "./queue-process.ts";

/** Enough for most queues to have keys of both kinds. */
const keysOfEachKind = 8;
const progressTime: Micros = 6 * second;
/** The failing keys are held for longer than the healthy ones may take. */
const backoffMs = 7_000;

/** After the faults: some keys fail for a long time, and the healthy keys that were sent after them must complete. */
export class KeyProbe {
  private readonly history: JobHistory;
  private readonly failing = new Set<TrackedJob>();
  private isOver = false;

  constructor(history: JobHistory) {
    this.history = history;
  }

  planFor(job: TrackedJob): HandlerPlan | undefined {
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
}
