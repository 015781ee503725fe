import { setTimeout as sleep } from "node:timers/promises";
import { FlowProducer, Queue, Worker } from "bullmq";

export const queueNames = ["a", "b"];
const states = ["waiting", "prioritized", "delayed", "active", "completed", "failed", "waiting-children"];

/** How one store differs from the other: its connection, and how its events are read without waiting. */
export interface Store {
  readonly connection: object;
  readonly factory: unknown;
  events(queue: Queue, after: string): Promise<[id: string, fields: string[]][]>;
}

/** An application that uses only BullMQ's public classes, and whose workers take jobs when they are told to. */
export class Application {
  readonly prefix: string;
  readonly queues = new Map<string, Queue>();
  readonly workers = new Map<string, Worker>();
  readonly flows: FlowProducer;
  /** The jobs that its workers have taken, with their tokens. */
  readonly held = [];
  private readonly store: Store;
  private readonly lastEvents = new Map<string, string>();
  private tokens = 0;

  constructor(store: Store, prefix: string) {
    const options = { connection: store.connection, prefix };
    const manual = {
      autorun: false,
      lockDuration: 3_600_000,
      stalledInterval: 1,
      metrics: { maxDataPoints: 5 },
    };
    this.store = store;
    this.prefix = prefix;
    this.flows = new FlowProducer(options, store.factory);
    for (const name of queueNames) {
      this.queues.set(name, new Queue(name, options, store.factory));
      this.workers.set(name, new Worker(name, null, { ...options, ...manual, name: "w" }, store.factory));
    }
  }

  async ready(): Promise<void> {
    for (const part of [...this.queues.values(), ...this.workers.values()]) await part.waitUntilReady();
    for (const queue of this.queues.values()) await queue.getVersion();
  }

  async take(name: string) {
    const job = await this.workers.get(name).getNextJob(`token-${++this.tokens}`, { block: false });
    if (job !== undefined) this.held.push(job);
    return job?.toJSON();
  }

  /** Lets the lock of a job expire. Redis needs one sweep to mark the job, and another to move it. */
  async stall(job): Promise<string[]> {
    await job.extendLock(job.token, 1);
    const stalled = [];
    for (let sweep = 0; sweep < 2; sweep++) {
      await sleep(5);
      stalled.push(...(await this.workers.get(job.queueName).getBackend().moveStalledJobsToWait()));
    }
    return stalled;
  }

  /** Everything that the application can observe, with the events since the previous call. */
  async observe() {
    return Object.fromEntries(
      await Promise.all(queueNames.map(async (name) => [name, await this.observeQueue(name)])),
    );
  }

  private async observeQueue(name: string) {
    const queue = this.queues.get(name);
    const lists = await Promise.all(states.map((state) => queue.getJobs([state], 0, -1, true)));
    const describe = async (job) => {
      const [state, logs, children] = await Promise.all([
        job.getState(),
        queue.getJobLogs(job.id),
        job.getDependencies(),
      ]);
      // Redis keeps these in sets, which have no order.
      const sorted = {
        ...children,
        unprocessed: children.unprocessed.toSorted(),
        failed: children.failed.toSorted(),
      };
      return [job.id, { ...job.toJSON(), state, logs, children: sorted }];
    };
    const events = await this.store.events(queue, this.lastEvents.get(name) ?? "0-0");
    if (events.length > 0) this.lastEvents.set(name, events.at(-1)[0]);
    const parts = {
      order: Object.fromEntries(states.map((state, at) => [state, lists[at].map(({ id }) => id)])),
      jobs: Promise.all(lists.flat().map(describe)).then(Object.fromEntries),
      counts: queue.getJobCounts(),
      page: queue.getRanges(["waiting", "completed", "delayed"], 1, 2, false),
      priorities: queue.getCountsPerPriority([0, 1, 2]),
      holders: Promise.all(["d0", "d1"].map((id) => queue.getDeduplicationJobId(id))),
      schedulers: queue.getJobSchedulers(),
      meta: queue.getMeta(),
      isMaxed: queue.isMaxed(),
      metrics: Promise.all(["completed", "failed"].map((state) => queue.getMetrics(state))),
      events: events.map(([, fields]) =>
        Object.fromEntries(fields.flatMap((field, at) => (at % 2 === 0 ? [[field, fields[at + 1]]] : []))),
      ),
    };
    return Object.fromEntries(
      await Promise.all(Object.entries(parts).map(async ([part, value]) => [part, await value])),
    );
  }

  async close(): Promise<void> {
    for (const worker of this.workers.values()) await worker.close();
    for (const queue of this.queues.values()) await queue.obliterate({ force: true });
    for (const part of [this.flows, ...this.queues.values()]) await part.close();
  }
}
