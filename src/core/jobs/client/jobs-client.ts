import { LogError } from "../../base/errors.ts";
import type { Done } from "../../base/task.ts";
import { type Micros, mebibyte } from "../../base/units.ts";
import type { CancelHandle, Client } from "../../client/client.ts";
import type { ClientConfig } from "../../client/client-config.ts";
import type { Clock } from "../../io/clock.ts";
import { isReadCall } from "../format/call-shapes.ts";
import {
  type Denied,
  isDenied,
  type JobRow,
  type Taken,
  type Taker,
  type WriteName,
  type WriteResult,
} from "../format/calls.ts";
import { idMax } from "../format/limits.ts";
import type { ReadArgument, ReadName, ReadResult } from "../format/queries.ts";
import { CommandSender, type Write } from "./command-sender.ts";
import { QuerySender } from "./query-sender.ts";
import { closedError, type JobsContext, noTexts, type Reply, type Texts } from "./reply.ts";

/** What the log's client needs beyond its defaults. The senders bound its appends, and each worker may have a wait. */
export const jobsClientLimits: Partial<ClientConfig> = {
  pendingBytesMax: 16 * mebibyte,
  pendingCallsMax: 65_536,
};

export interface JobsClientOptions {
  /** For how long a call waits while the cluster is silent. */
  readonly timeout: Micros;
  /**
   * Set for workers. Their calls outlast any outage, and are repeated where that is safe.
   * It is called once when an outage has lasted for `timeout`.
   */
  readonly onOutage?: ((error: LogError) => void) | undefined;
}

/** The client of the program `jobs`. Its writes take effect in call order, and a read sees the earlier ones. */
export class JobsClient {
  private readonly context: JobsContext;
  private readonly commands: CommandSender;
  private readonly queries: QuerySender;
  private onSettled: (() => void) | undefined;

  /** @param log is used by this client alone, which closes it. */
  constructor(log: Client, clock: Clock, { timeout, onOutage }: JobsClientOptions) {
    this.context = { log, clock, timeout, isPatient: onOutage !== undefined, isClosed: false };
    this.commands = new CommandSender(this.context, {
      settled: () => {
        this.queries.flushSoon();
        this.onSettled?.();
      },
      stalled: (error) => onOutage?.(error),
    });
    this.queries = new QuerySender(this.context, (write) => this.commands.hasSettled(write));
  }

  /**
   * A job that the result delivers is complete: it is never deferred, and has its texts or a `deferredFailure`.
   * @throws LogError `entry-too-large`, or `cancelled` if the client is closed.
   */
  write<Name extends WriteName>(write: Write<Name>, done: Reply<WriteResult<Name> | Denied>): void {
    const { name, queue, argument } = write as Write;
    const taker = name === "take" ? (argument as Taker) : (argument as { next?: Taker }).next;
    if (taker === undefined) return this.commands.submit(write, done as Reply<unknown>);
    this.commands.submit(write, (error, result, texts) => {
      const reply = done as Reply<unknown>;
      if (error !== undefined || isDenied(result)) return reply(error, result, texts);
      const taken = (name === "finish" ? (result as WriteResult<"finish">).next : result) as Taken;
      if (taken.isDeferred !== true && !lacksTexts(taken.job, texts)) return reply(undefined, result, texts);
      this.complete(queue, taker, taken, (completed, itsTexts) =>
        reply(
          undefined,
          name === "finish" ? { ...(result as object), next: completed } : completed,
          itsTexts,
        ),
      );
    });
  }

  /** The call before has succeeded, so a failure here only means that no job is delivered. One that was taken stalls. */
  private complete(
    queue: string,
    taker: Taker,
    { job }: Taken,
    done: (taken: Taken, texts: Texts) => void,
  ): void {
    if (this.context.isClosed) return done({}, noTexts);
    if (job === undefined)
      return this.write({ name: "take", queue, argument: taker }, (error, taken, texts) =>
        done(error !== undefined || isDenied(taken) ? {} : taken, texts),
      );
    this.read("job", queue, { id: job.id }, (error, row, texts) => {
      if (error !== undefined || row === null) return done({}, noTexts);
      const deferredFailure = "the job's data was lost with entries of the log";
      done({ job: lacksTexts(row, texts) ? { ...row, deferredFailure } : row }, texts);
    });
  }

  /** @throws LogError `bad-configuration`, or `cancelled` if the client is closed. */
  read<Name extends ReadName>(
    name: Name,
    queue: string,
    argument: ReadArgument<Name>,
    done: Reply<ReadResult<Name>>,
  ): void {
    this.queries.submit(
      checkedRead([name, queue, argument]),
      this.commands.submitted,
      done as Reply<unknown>,
    );
  }

  /** Like `read`, but the answer waits for work or for events, at most for `wait`. A cancelled wait gets no answer. */
  wait<Name extends "work" | "events">(
    call: readonly [name: Name, queue: string, argument: ReadArgument<Name>],
    wait: Micros,
    done: Reply<ReadResult<Name>>,
  ): CancelHandle {
    return this.queries.submitWaiting(checkedRead(call), wait, done as Reply<unknown>);
  }

  get isClosed(): boolean {
    return this.context.isClosed;
  }

  /** Closes the client once its writes have ended. Even a worker's no longer outlast an outage. */
  drainAndClose(done: Done<void>): void {
    const last = this.commands.submitted;
    this.context.isPatient = false;
    this.onSettled = () => {
      if (!this.commands.hasSettled(last)) return;
      this.onSettled = undefined;
      this.close(done);
    };
    this.onSettled();
  }

  /** Fails every pending call. */
  close(done: Done<void>): void {
    this.context.isClosed = true;
    this.commands.close();
    this.queries.failAll(closedError());
    this.context.log.close(done);
  }
}

function lacksTexts(job: JobRow | undefined, texts: Texts): boolean {
  if (job === undefined || !texts.includes(undefined)) return false;
  const { name, data, opts, progress, stacktrace, failedReason } = job;
  return [name, data, opts, progress, stacktrace, failedReason].some(
    (text) => typeof text === "number" && texts[text] === undefined,
  );
}

/** One invalid call would make the node refuse the whole query. */
function checkedRead(call: readonly unknown[]): string {
  if (isReadCall(call)) return JSON.stringify(call);
  throw new LogError(
    "bad-configuration",
    `invalid arguments: numbers must be finite, and an id may have ${idMax} characters`,
  );
}
