import { randomUUID } from "node:crypto";
import { LogError } from "../../../core/base/errors.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { Timer } from "../../../core/io/clock.ts";
import { JobsClient, jobsClientLimits } from "../../../core/jobs/client/jobs-client.ts";
import { checkedTimeoutMs } from "../common/client-input.ts";
import { defaultTimeoutMs, type LogClientOptions } from "../common/client-options.ts";
import { type ClientHost, type ConnectedClient, connectClient } from "../log/connect-client.ts";
import { type BullMqParts, failureError } from "./errors.ts";
import type { JobCalls, RaceSearch } from "./race-search.ts";

/** A worker or a listener, which `getWorkers` and `getQueueEvents` list. */
export interface Attendee {
  readonly queue: string;
  readonly name: string;
  onOutage(error: Error): void;
}

/** One client of the program, with what is needed to explain its timeouts. */
export interface Lane extends ConnectedClient {
  jobs: JobCalls;
  readonly isPatient: boolean;
}

const announceInterval: Micros = 10 * second;
const listedForMs = 30_000;

/**
 * What all queues and workers of one `openJobs` share. Workers have a connection of their own, so that a producer's
 * backlog delays no completion and no renewal of a lock.
 */
export class Link {
  readonly bullmq: BullMqParts;
  readonly timeout: Micros;
  readonly producers: Lane;
  readonly workers: Lane;
  /** By their ids. The timer runs while there are any. */
  private readonly attendees = new Map<Attendee, string>();
  private announcer: Timer | undefined;

  constructor(bullmq: BullMqParts, options: LogClientOptions, host?: ClientHost) {
    this.bullmq = bullmq;
    this.timeout = Math.ceil(checkedTimeoutMs(options.timeoutMs ?? defaultTimeoutMs) * millisecond);
    const laneOf = (onOutage?: (error: LogError) => void): Lane => {
      const connected = connectClient(options, jobsClientLimits, host);
      const jobs = new JobsClient(connected.client, connected.clock, { timeout: this.timeout, onOutage });
      return { ...connected, jobs, isPatient: onOutage !== undefined };
    };
    this.producers = laneOf();
    this.workers = laneOf((error) => {
      const reported = this.errorOf(this.workers, error, this.workers.clock.monotonic() - this.timeout);
      for (const attendee of this.attendees.keys()) attendee.onOutage(reported);
    });
  }

  /** @param since when the call began. */
  errorOf({ reachability, jobs, isPatient }: Lane, error: Error, since: Micros): Error {
    // After a connection error, a worker would silently try again for ever.
    if (isPatient && jobs.isClosed)
      return new Error("jobs.close() was called while this worker or listener was open. Close it first.", {
        cause: error,
      });
    return failureError(this.bullmq, error instanceof LogError ? reachability.explain(error, since) : error);
  }

  /** Lets the workers' client discover the nodes now. The given one may be gone when the first worker starts. */
  connectWorkers(): Promise<unknown> {
    this.workers.turns.enter();
    return new Promise((resolve) => this.workers.client.readIndex({ timeout: this.timeout }, resolve));
  }

  /** Closes the connections to the nodes, and lets the search serve all further calls. */
  async handOverTo(search: RaceSearch): Promise<void> {
    const { jobs, client, turns } = this.producers;
    turns.enter();
    // A client that has connected during an election learns the cluster's id only with its first write.
    await new Promise((resolve) => jobs.write({ name: "wake", queue: "", argument: {} }, resolve));
    const { cluster } = client;
    await this.close();
    for (const lane of [this.producers, this.workers]) lane.jobs = search.connect(cluster);
  }

  /** Lists an attendee until it leaves, or its process has been silent for a while. */
  attend(attendee: Attendee): Promise<void> {
    this.attendees.set(attendee, randomUUID());
    this.workers.turns.enter();
    this.announcer ??= this.announceLater();
    return this.announce(attendee, listedForMs);
  }

  leave(attendee: Attendee): Promise<void> {
    const left = this.announce(attendee, 0);
    this.attendees.delete(attendee);
    return left;
  }

  private announceLater(): Timer {
    const { clock } = this.workers;
    return clock.at(clock.monotonic() + announceInterval, () => void this.announceAll());
  }

  /** During an outage, one round of announcements waits, and no more. */
  private async announceAll(): Promise<void> {
    await Promise.all(this.attendees.keys().map((attendee) => this.announce(attendee, listedForMs)));
    this.workers.turns.enter();
    this.announcer = this.attendees.size === 0 ? undefined : this.announceLater();
  }

  /** The list is only informative, so a failure is ignored. */
  private announce(attendee: Attendee, forMs: number): Promise<void> {
    const [{ queue, name }, id] = [attendee, this.attendees.get(attendee)];
    if (id === undefined) return Promise.resolve();
    return new Promise<void>((resolve) =>
      this.workers.jobs.write({ name: "announce", queue, argument: { id, name, forMs } }, () => resolve()),
    ).catch(() => undefined);
  }

  /** Lets the writes in progress end, for as long as the cluster answers. */
  async close(): Promise<void> {
    const lanes = [this.producers, this.workers];
    for (const attendee of [...this.attendees.keys()]) void this.leave(attendee);
    this.announcer?.cancel();
    await Promise.all(
      lanes.map(({ jobs, turns }) => {
        turns.enter();
        return new Promise((resolve) => jobs.drainAndClose(resolve));
      }),
    );
  }
}
