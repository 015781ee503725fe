// Public types. They must not depend on the types of Node.js.
import type { RecordedError } from "../../../core/broker/protocol/failure.ts";
import type { CallOptions, TlsOptions } from "../common/client-options.ts";

/** The options of the `QueueClient` constructor. */
export interface QueueClientOptions {
  /** The machines that run `quorumlog serve all`, such as `a.example,b.example,c.example`, instead of `nameServers`. */
  readonly hosts?: string | readonly string[] | undefined;
  /** `HOST:PORT` of each name server, separated by `;`. By default the one on this machine. */
  readonly nameServers?: string | undefined;
  /** The default timeout of calls; by default 10,000. */
  readonly timeoutMs?: number;
  /** Encrypts connections and authenticates this client. Without it, all traffic is plaintext. */
  readonly tls?: TlsOptions;
  /** The account with which requests are signed, for brokers with `aclEnable`. Set both keys, or neither. */
  readonly accessKey?: string | undefined;
  readonly secretKey?: string | undefined;
}

/** The options of the calls that concern every broker group of a cluster. */
export interface ClusterCallOptions extends CallOptions {
  /** The `brokerClusterName`, if the name servers know several. */
  readonly cluster?: string | undefined;
}

/** The options of `QueueClient.counts`. */
export interface CountOptions extends ClusterCallOptions {
  /** Counts only the jobs of this topic. By default, those of all topics that the group has consumed. */
  readonly topic?: string | undefined;
}

/** The options of `QueueClient.deadLetters` and `QueueClient.replay`. */
export interface DeadLetterOptions extends CallOptions {
  /** Selects the dead letter of one job. If the group has none, the call fails with `no-such-job`. */
  readonly id?: string;
}

/** The options of `QueueClient.create`. */
export interface CreateTopicOptions extends ClusterCallOptions {
  /** The queues in each broker group, from 1 to 1,024; by default 8. It does not limit how many jobs or keys run at once. */
  readonly queues?: number;
}

/** The properties of a new job, beside its data. */
export interface JobOptions {
  /** Jobs with the same key are run one at a time, in the order of their sends. */
  readonly key?: string | undefined;
  /** The job becomes available this long after it is stored; at most 366 days. */
  readonly delayMs?: number | undefined;
  readonly headers?: { readonly [name: string]: string } | undefined;
}

/** The options of `QueueClient.send`. */
export interface SendOptions extends JobOptions, CallOptions {}

/** An item of `QueueClient.sendAll`. */
export interface NewJob extends JobOptions {
  readonly data: Uint8Array | string;
}

/** A job that a majority of its broker group has synced. */
export interface SentJob {
  readonly id: string;
}

/** A job that the brokers hold. */
export interface StoredJob {
  /** As `send` returned it. It stays the same in retries, dead letters and replays. */
  readonly id: string;
  /** The topic that it was sent to, also for a dead letter. */
  readonly topic: string;
  readonly data: Uint8Array;
  /** `data`, decoded as UTF-8. It is a getter, so `{ ...job }` does not copy it. */
  readonly text: string;
  readonly key: string | undefined;
  readonly headers: { readonly [name: string]: string };
}

/** A job that has failed. Times are in milliseconds since the Unix epoch. */
export interface FailedJob extends StoredJob {
  /** The deliveries that it has had since it was sent or replayed. */
  readonly attempts: number;
  /** The last error. Undefined if its consumer has reported none, as Apache's clients never do. */
  readonly error: RecordedError | undefined;
  /** On the sender's clock. The other times are on the broker's. */
  readonly sentAt: number;
  /** When its first and its last error were reported. */
  readonly firstFailedAt: number | undefined;
  readonly lastFailedAt: number | undefined;
}

/** A job that a group has given up. */
export interface DeadLetter extends FailedJob {
  readonly diedAt: number;
}

/** A job that waits for its next attempt. */
export interface RetryingJob extends FailedJob {
  /** When it becomes available again. */
  readonly retryAt: number;
}

/** A job as a handler receives it. */
export interface Job extends StoredJob {
  /** Starts at 1. A delivery that no handler finished counts too. */
  readonly attempt: number;
  /** The last error of an earlier attempt or, in a dead-letter topic, that of the dead letter. */
  readonly lastError: RecordedError | undefined;
  /** An `AbortSignal` that is aborted after the worker's `timeoutMs`, or when the lease is lost. Another worker may then run the job. It is a getter, like `text`. */
  readonly signal: NonNullable<CallOptions["signal"]>;
}

/** The options of `QueueClient.work`. */
export interface WorkOptions {
  /** The consumer group. Its workers share the jobs, and each group receives all jobs. */
  readonly group: string;
  /** How many handlers run at once, up to 10,000; by default 1. */
  readonly concurrency?: number;
  /** A job that fails at this attempt becomes a dead letter. From 1 to 10,000; by default 10. */
  readonly attempts?: number;
  /**
   * The wait after a failed attempt, at most 12 hours. By default it doubles from 1 s to 10 minutes, and is shortened at
   * random by up to a quarter.
   */
  readonly backoffMs?: number | ((attempt: number, error: unknown) => number);
  /** How soon the jobs of a worker that has died are redelivered. From 1,000 to 12 hours; by default 30,000. */
  readonly leaseMs?: number;
  /**
   * The time limit of a handler; by default none. After it, `job.signal` is aborted, the attempt fails with the
   * `QueueFault` `timeout`, and the worker no longer waits for the handler.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Where a group begins that is new to the topic: at the oldest retained job, which is the default, or with the jobs that
   * are stored from this call on. A group that has progress continues from there.
   */
  readonly from?: "start" | "end" | undefined;
  /** An `AbortSignal` that stops the worker. Running handlers finish first. */
  readonly signal?: CallOptions["signal"];
  /**
   * Receives what a handler has thrown, with its job, and the problems that the worker waits out, without one. By default
   * each is printed to standard error, with its stack and causes.
   */
  readonly onError?: (error: unknown, job: Job | undefined) => void;
}
