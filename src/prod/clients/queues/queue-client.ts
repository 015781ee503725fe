import { randomBytes, randomInt } from "node:crypto";
import { type Done, runTask, type Task } from "../../../core/base/task.ts";
import { millisecond } from "../../../core/base/units.ts";
import { RouteCache } from "../../../core/broker/client/route-cache.ts";
import { queuesMax } from "../../../core/broker/limits.ts";
import { deadLetterTopicOf } from "../../../core/broker/protocol/codes.ts";
import { defaultQueueCount } from "../../../core/broker/state/entries.ts";
import type { Resolution } from "../../../core/broker/state/group-messages.ts";
import { TopicCreation } from "../../../core/queue/create-topic.ts";
import { DeadLetters } from "../../../core/queue/dead-letters.ts";
import { closedFault, QueueFault } from "../../../core/queue/fault.ts";
import { GroupControl, type JobCounts } from "../../../core/queue/group-control.ts";
import type { NewJob as CheckedJob, StoredJob } from "../../../core/queue/job-format.ts";
import { Producer } from "../../../core/queue/producer.ts";
import { Retries } from "../../../core/queue/retries.ts";
import type { QueueContext } from "../../../core/queue/topic-leaders.ts";
import { Worker } from "../../../core/queue/worker.ts";
import { addAbortListener, removeAbortListener } from "../../platform/process/abort-listeners.ts";
import { checkedHosts, nameServersOn } from "../../platform/process/hosts.ts";
import type { Turns } from "../../platform/process/turn.ts";
import { readTls } from "../../platform/tls/tls-files.ts";
import { type AppendResults, appendAll, type EntrySource, type Sized } from "../common/append-all.ts";
import { checkedLimits } from "../common/call-options.ts";
import { type CallLimits, Calls } from "../common/calls.ts";
import {
  checkedAbortSignal,
  checkedObject,
  checkedSource,
  checkedTimeoutMs,
  checkedTls,
  checkKeys,
  EntryCopies,
} from "../common/client-input.ts";
import type { CallOptions } from "../common/client-options.ts";
import { warnOnce } from "../common/command-access.ts";
import { PacedPieces } from "../common/paced-pieces.ts";
import { settingsOf } from "../common/tls-options.ts";
import { JobRunner } from "./job-runner.ts";
import { ReadFailedJob } from "./jobs.ts";
import {
  argument,
  checkedCluster,
  checkedConsumerGroup,
  checkedFunction,
  checkedInteger,
  checkedJob,
  checkedJobId,
  checkedKeys,
  checkedNameServers,
  checkedSettings,
  checkedTopic,
  jobOptionNames,
} from "./queue-input.ts";
import type {
  ClusterCallOptions,
  CountOptions,
  CreateTopicOptions,
  DeadLetter,
  DeadLetterOptions,
  Job,
  NewJob,
  QueueClientOptions,
  RetryingJob,
  SendOptions,
  SentJob,
  WorkOptions,
} from "./queue-options.ts";
import { RemotingClient } from "./remoting-client.ts";

const defaultTimeoutMs = 10_000;
const defaultCloseTimeoutMs = 30_000;
/** What a job in `sendAll` counts beside its data. */
const jobOverheadBytes = 256;

/** What an interrupted call reports. */
interface Progress {
  /** What it was waiting for. */
  problem(): string | undefined;
  /** What it may have changed. */
  effect?(): string | undefined;
}

/** The topic that holds a consumer group's dead letters. Workers can consume it like any other. */
export function deadLetterTopic(group: string): string {
  return deadLetterTopicOf(argument(() => checkedConsumerGroup(group)));
}

/** An `id` that is undefined is refused, or a missing value would replay every dead letter. */
const selectedId = (options: DeadLetterOptions | undefined): string | undefined =>
  options !== undefined && "id" in options ? argument(() => checkedJobId(options.id)) : undefined;

const deadLetterOf = async (job: StoredJob): Promise<DeadLetter> =>
  Object.assign(await ReadFailedJob.of(job, job.message.reconsumed), { diedAt: job.message.storedAt });

/** A durable job queue on the brokers. Create one client and share it. */
export class QueueClient {
  private readonly remoting: RemotingClient;
  private readonly turns: Turns;
  private readonly context: QueueContext;
  private readonly producer: Producer;
  private readonly calls: Calls;
  private readonly timeoutMs: number;
  private readonly copies = new EntryCopies();
  /** Each running worker, and the promise of its end, which never rejects. */
  private readonly workers = new Map<Worker, Promise<void>>();
  /** Fails a running call other than a send, because the client is closed. */
  private readonly interrupts = new Set<() => void>();
  private readonly popIdPrefix = randomBytes(9).toString("base64url");
  private pops = 0;
  /** Set from the first call of `close` on. Handlers can still send until `isClosed`. */
  private closing: Promise<void> | undefined;
  private isClosed = false;

  /** @throws LogError bad-configuration. */
  constructor(options: QueueClientOptions = {}) {
    checkKeys(checkedObject("options", options), [
      "hosts",
      "nameServers",
      "timeoutMs",
      "tls",
      "accessKey",
      "secretKey",
    ]);
    const hosts = checkedHosts(options, "nameServers");
    const nameServers = checkedNameServers(hosts === undefined ? options.nameServers : nameServersOn(hosts));
    this.timeoutMs = checkedTimeoutMs(options.timeoutMs ?? defaultTimeoutMs);
    const files = checkedTls(options.tls);
    const material =
      files && readTls(settingsOf(files, (name) => ({ key: `tls.${name}`, origin: "options" })));
    this.remoting = new RemotingClient(
      material && { material, clientAuth: false },
      checkedKeys(options),
      warnOnce,
    );
    const { clock, links, turns } = this.remoting;
    this.turns = turns;
    const routes = new RouteCache(clock, links, nameServers);
    this.context = { clock, links, routes, random: () => randomInt(2 ** 32) };
    this.producer = new Producer(this.context, () => randomBytes(10).toString("hex"));
    this.calls = new Calls(
      clock,
      turns,
      ({ code, message, cause, isUncertain }) =>
        new QueueFault(isUncertain ? "outcome-unknown" : code, message, cause),
    );
  }

  /**
   * Creates a topic in every broker group. That needs an admin's rights, unless the topic exists.
   * @returns false if it already existed. It is then left unchanged.
   * @throws QueueFault, also if the topic is new and a broker group stays down.
   */
  async create(topic: string, options?: CreateTopicOptions): Promise<boolean> {
    const limits = this.limits(options, ["queues", "cluster"]);
    const { queues = defaultQueueCount, cluster } = options ?? {};
    const creation = new TopicCreation(
      this.context,
      argument(() => ({
        name: checkedTopic(topic),
        queues: checkedInteger("queues", queues, 1, queuesMax),
        cluster: checkedCluster(cluster),
      })),
    );
    return await this.run(limits, (isOver) => creation.run(isOver), {
      problem: () => creation.problem,
      effect: () => (creation.hasBegun ? "the topic may or may not have been created" : undefined),
    });
  }

  /**
   * Adds a job to a topic. Concurrent sends share requests, and those with the same key are stored in call order. The
   * data is copied before the call returns.
   * @returns once a majority of the brokers has synced the job.
   * @throws QueueFault. If its `retry` is "unknown", the job may have been stored.
   */
  send(topic: string, data: Uint8Array | string, options?: SendOptions): Promise<SentJob> {
    try {
      return argument(() => {
        const limits = checkedLimits(options, this.timeoutMs, jobOptionNames);
        return this.sendChecked(checkedTopic(topic), checkedJob(this.copies, data, options), limits);
      });
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * Sends the jobs of an iterable, with backpressure. It reads up to 1,024 jobs ahead. After an error, some of
   * those may have been stored too.
   * @returns each job's id, in order. `timeoutMs` applies to each job.
   */
  sendAll(
    topic: string,
    jobs: EntrySource<Uint8Array | string | NewJob>,
    options?: CallOptions,
  ): AppendResults<SentJob> {
    const limits = this.limits(options);
    argument(() => [checkedTopic(topic), checkedSource(jobs)]);
    const pieces = new PacedPieces(async (piece: readonly (CheckedJob & Sized)[]) => {
      const sends = piece.map((job) => this.sendChecked(topic, job, limits));
      // No send may outlive the loop.
      await Promise.allSettled(sends);
      return await Promise.all(sends);
    });
    return appendAll(jobs, () => ({
      signal: limits.signal,
      bodyOf: (item) => {
        const job = argument(() => this.checkedItem(item));
        return { ...job, length: job.data.length + jobOverheadBytes };
      },
      append: (batch) => pieces.append(batch),
      cancelled: (message, cause) => new QueueFault("cancelled", message, cause),
    }));
  }

  private checkedItem(item: Uint8Array | string | NewJob): CheckedJob {
    if (typeof item === "string" || item instanceof Uint8Array) return checkedJob(this.copies, item);
    checkKeys(checkedObject("a job", item), ["data", ...jobOptionNames]);
    return checkedJob(this.copies, item.data, item);
  }

  private sendChecked(topic: string, job: CheckedJob, { timeoutMs, signal }: CallLimits): Promise<SentJob> {
    return new Promise((resolve, reject) => {
      this.calls.checkNotAborted(signal);
      this.turns.enter();
      const timeout = Math.ceil((timeoutMs ?? this.timeoutMs) * millisecond);
      const cancel = (): void => {
        this.turns.enter();
        withdraw(new QueueFault("cancelled", "cancelled by the caller", signal?.reason));
      };
      const withdraw = this.producer.send(topic, job, timeout, (error, id) => {
        removeAbortListener(signal, cancel);
        if (error === undefined) resolve({ id });
        else reject(error);
      });
      addAbortListener(signal, cancel);
    });
  }

  /**
   * Runs a handler for each job of a topic. A job is completed when the handler returns, and retried when it throws. A
   * `Refusal` makes it a dead letter at once. The worker waits for a missing topic, and through outages.
   * @returns once the signal is aborted or the client is closed, and the running handlers have finished.
   * @throws QueueFault if the arguments are invalid, the brokers deny access, or they are Apache's.
   */
  async work(topic: string, options: WorkOptions, handler: (job: Job) => unknown): Promise<void> {
    const settings = argument(() => checkedSettings(topic, options));
    const signal = argument(() => checkedAbortSignal(options.signal));
    const runner = new JobRunner(
      argument(() => checkedFunction("the handler", handler)),
      options,
      this.turns,
    );
    if (this.closing !== undefined) throw closedFault();
    if (signal?.aborted === true) return;
    let ended: (failure: QueueFault | undefined) => void = () => undefined;
    const end = new Promise<QueueFault | undefined>((resolve) => {
      ended = resolve;
    });
    this.turns.enter();
    const worker = new Worker(this.context, settings, () => this.popIdPrefix + ++this.pops, {
      run: (job, lease, done) => {
        void runner.run(job, lease).then((result) => {
          this.turns.enter();
          done(result);
        });
        this.turns.enter();
      },
      warn: (fault) => runner.report(fault),
      ended,
    });
    const stop = (): void => worker.stop();
    addAbortListener(signal, stop);
    this.workers.set(
      worker,
      end.then(() => undefined),
    );
    const failure = await end;
    this.workers.delete(worker);
    removeAbortListener(signal, stop);
    if (failure !== undefined) throw failure;
  }

  /**
   * Counts the jobs that a consumer group has yet to complete, and its dead letters.
   * @throws QueueFault, also while a broker group is down.
   */
  async counts(group: string, options?: CountOptions): Promise<JobCounts> {
    const limits = this.limits(options, ["topic", "cluster"]);
    const only = options?.topic;
    const topic = only === undefined ? undefined : argument(() => checkedTopic(only));
    const control = this.controlOf(group, options);
    return await this.run(limits, (isOver) => control.counts(topic, isOver), {
      problem: () => control.problem,
    });
  }

  /**
   * Stops the deliveries to a consumer group, on all its topics, until `resume`. Jobs that its workers have received still
   * run. It needs an admin's rights.
   * @throws QueueFault. While a broker group is down, the group is paused in the others.
   */
  pause(group: string, options?: ClusterCallOptions): Promise<void> {
    return this.setPaused(group, true, options);
  }

  /** Ends a `pause`. @throws QueueFault */
  resume(group: string, options?: ClusterCallOptions): Promise<void> {
    return this.setPaused(group, false, options);
  }

  private async setPaused(group: string, isPaused: boolean, options?: ClusterCallOptions): Promise<void> {
    const limits = this.limits(options, ["cluster"]);
    const control = this.controlOf(group, options);
    const effect = `the group may be ${isPaused ? "paused" : "resumed"} in some broker groups`;
    await this.run(limits, (isOver) => control.setPaused(isPaused, isOver), {
      problem: () => control.problem,
      effect: () => (control.hasBegun ? effect : undefined),
    });
  }

  private controlOf(group: string, options: ClusterCallOptions | undefined): GroupControl {
    return argument(
      () => new GroupControl(this.context, checkedConsumerGroup(group), checkedCluster(options?.cluster)),
    );
  }

  /**
   * Yields the jobs of a topic that wait for another attempt of a consumer group, with their errors. It changes nothing.
   * `timeoutMs` applies to each request.
   * @throws QueueFault
   */
  async *retries(
    group: string,
    options: CallOptions & { readonly topic: string },
  ): AsyncGenerator<RetryingJob, void, undefined> {
    const limits = this.limits(options, ["topic"]);
    const retries = argument(
      () => new Retries(this.context, checkedConsumerGroup(group), checkedTopic(options?.topic)),
    );
    try {
      for (;;) {
        const jobs = await this.run(limits, () => retries.readNext(), { problem: () => retries.problem });
        if (jobs === undefined) return;
        for (const job of jobs)
          yield Object.assign(await ReadFailedJob.of(job, job.attempts), { retryAt: job.retryAt });
      }
    } finally {
      this.turns.enter();
      retries.close();
    }
  }

  /**
   * Yields the dead letters of a consumer group that have not been replayed or discarded, oldest first in each broker group.
   * It changes nothing. `timeoutMs` applies to each request.
   * @throws QueueFault
   */
  async *deadLetters(
    group: string,
    options?: DeadLetterOptions,
  ): AsyncGenerator<DeadLetter, void, undefined> {
    const limits = this.limits(options, ["id"]);
    const id = selectedId(options);
    const letters = this.lettersOf(group);
    const progress = { problem: () => letters.problem };
    try {
      if (id !== undefined) {
        for (const { job } of await this.run(limits, () => letters.find(id), progress))
          yield deadLetterOf(job);
        return;
      }
      for (;;) {
        const jobs = await this.run(limits, () => letters.readNext(), progress);
        if (jobs === undefined) return;
        for (const job of jobs) yield deadLetterOf(job);
      }
    } finally {
      this.turns.enter();
      letters.close();
    }
  }

  /**
   * Returns a consumer group's dead letters, or the one with an `id`, to its workers, with their attempts counted from 1
   * again. Other groups do not receive them. After an error, call it again for the rest. `timeoutMs` applies to each request.
   * @returns how many the brokers have confirmed.
   * @throws QueueFault
   */
  async replay(group: string, options?: DeadLetterOptions): Promise<number> {
    const limits = this.limits(options, ["id"]);
    const id = selectedId(options);
    if (id !== undefined) return await this.resolve(group, id, "replayed", limits);
    const letters = this.lettersOf(group);
    const progress = {
      problem: () => letters.problem,
      effect: () =>
        letters.hasBegun ? `at least ${letters.replayed} dead letters were replayed` : undefined,
    };
    try {
      while (await this.run(limits, () => letters.replayNext(), progress));
      return letters.replayed;
    } finally {
      this.turns.enter();
      letters.close();
    }
  }

  /**
   * Gives up a consumer group's dead letter for good.
   * @returns 1, or more if the job was stored, and has died, several times.
   * @throws QueueFault `no-such-job` if the group has no dead letter with the id.
   */
  async discard(group: string, options: CallOptions & { readonly id: string }): Promise<number> {
    const limits = this.limits(options, ["id"]);
    return await this.resolve(
      group,
      argument(() => checkedJobId(options?.id)),
      "discarded",
      limits,
    );
  }

  private async resolve(
    group: string,
    id: string,
    resolution: Resolution,
    limits: CallLimits,
  ): Promise<number> {
    const letters = this.lettersOf(group);
    try {
      return await this.run(limits, () => letters.resolve(id, resolution), {
        problem: () => letters.problem,
        effect: () =>
          letters.hasBegun ? `the dead letter may or may not have been ${resolution}` : undefined,
      });
    } finally {
      this.turns.enter();
      letters.close();
    }
  }

  private lettersOf(group: string): DeadLetters {
    return new DeadLetters(
      this.context,
      argument(() => checkedConsumerGroup(group)),
    );
  }

  private limits(options: CallOptions | undefined, names?: readonly string[]): CallLimits {
    return argument(() => checkedLimits(options, this.timeoutMs, names));
  }

  private async run<T>(
    limits: CallLimits,
    task: (isOver: () => boolean) => Task<T>,
    progress: Progress,
  ): Promise<T> {
    if (this.isClosed) throw closedFault();
    let interrupt = (): void => undefined;
    try {
      return await this.calls.run<T>(limits, (done: Done<T>, call) => {
        call.abandon = progress.effect;
        interrupt = () => {
          const effect = progress.effect?.();
          const closed = closedFault();
          const fault = effect && new QueueFault("outcome-unknown", `${closed.message}; ${effect}`, closed);
          done(fault || closed, undefined as T);
        };
        this.interrupts.add(interrupt);
        runTask(
          task(() => call.isOver),
          (error, value) => done(error, value as T),
        );
      });
    } catch (error) {
      const problem = progress.problem();
      const isDelay = error instanceof QueueFault && (error.code === "timeout" || error.retry === "unknown");
      throw isDelay && problem !== undefined
        ? new QueueFault(error.code, `${error.message}: ${problem}`, error.cause)
        : error;
    } finally {
      this.interrupts.delete(interrupt);
    }
  }

  /**
   * Stops the workers and waits for their running handlers, then cancels all other calls and closes the connections.
   * After `timeoutMs`, by default 30,000, it aborts the signals of the remaining jobs, and returns those to the brokers.
   */
  async close(options?: Pick<CallOptions, "timeoutMs">): Promise<void> {
    const timeoutMs = argument(() => {
      checkKeys(checkedObject("options", options ?? {}), ["timeoutMs"]);
      return checkedTimeoutMs(options?.timeoutMs ?? defaultCloseTimeoutMs);
    });
    this.closing ??= this.stopAndDisconnect();
    const timer = setTimeout(() => {
      this.turns.enter();
      for (const worker of this.workers.keys()) worker.abort("the client was closed");
    }, timeoutMs);
    await this.closing;
    clearTimeout(timer);
  }

  private async stopAndDisconnect(): Promise<void> {
    for (const worker of this.workers.keys()) worker.stop();
    await Promise.all(this.workers.values());
    this.isClosed = true;
    this.turns.enter();
    for (const interrupt of this.interrupts) interrupt();
    this.producer.close();
    await this.remoting.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
