// Declares `Symbol.asyncDispose` for programs that compile against an older library.
/// <reference lib="esnext.disposable" preserve="true" />

import { randomUUID } from "node:crypto";
import { LogError } from "../../../core/base/errors.ts";
import type { Call } from "../../../core/base/task.ts";
import {
  type Commit,
  CommitFilter,
  type EventLog,
  EventWriter,
  newAppend,
  StreamReader,
} from "../../../core/events/event-calls.ts";
import { EventFault } from "../../../core/events/fault.ts";
import { type CommitPage, eventsProgram } from "../../../core/events/format.ts";
import { addAbortListener, removeAbortListener } from "../../platform/process/abort-listeners.ts";
import { completeWith, promisedTask } from "../../platform/process/promised.ts";
import { checkedLimits } from "../common/call-options.ts";
import type { CallLimits } from "../common/calls.ts";
import { checkedObject, checkKeys, copyOptions } from "../common/client-input.ts";
import {
  type CallOptions,
  defaultTimeoutMs,
  optionNames,
  type TailOptions,
} from "../common/client-options.ts";
import { withPromptClose } from "../common/tail-iterator.ts";
import { LogClient } from "../log/log-client.ts";
import type {
  AppendEventsOptions,
  AppendedEvents,
  EventClientOptions,
  ReadEventsOptions,
  TailEventsOptions,
} from "./event-options.ts";
import { ReadSlots } from "./read-slots.ts";

/**
 * Stores JSON events in streams, on a log that runs the program `events`. See docs/EVENTS.md. Create one client and
 * share it.
 */
export class EventClient<Event = unknown> {
  private readonly log: LogClient;
  private readonly timeoutMs: number;
  private readonly writer = new EventWriter();
  private readonly slots = new ReadSlots();

  /** @throws LogError bad-configuration. */
  constructor(options: EventClientOptions = {}) {
    checkKeys(
      checkedObject("options", options),
      optionNames.filter((name) => name !== "sessions"),
    );
    this.log = new LogClient(options);
    this.timeoutMs = options.timeoutMs ?? defaultTimeoutMs;
  }

  /**
   * Appends all of the events to a stream, or none. They are stored once, however often the request is retried.
   * @throws EventFault `conflict`, with `actualVersion`; `id-reused`; `outcome-unknown`, with `id`; `limit-reached`;
   * `bad-arguments`. After a LogError, nothing was stored.
   */
  async append(
    stream: string,
    events: readonly Event[],
    options: AppendEventsOptions,
  ): Promise<AppendedEvents> {
    const limits = checkedLimits(options, this.timeoutMs, ["expectedVersion", "id"]);
    const id = options?.id ?? randomUUID();
    const append = newAppend(stream, events, { id, expectedVersion: options?.expectedVersion });
    return await promisedTask(this.writer.append(this.logWithin(limits), append));
  }

  /**
   * Yields the commits of one stream in order, including every one that was acknowledged before the first step.
   * A stream that does not exist has none.
   * @throws EventFault `events-lost` if the stream lacks the position at which the read begins, or a later commit.
   */
  read(stream: string, options: ReadEventsOptions = {}): AsyncGenerator<Commit<Event>, void, undefined> {
    return this.commitsOf(stream, copyOptions(options));
  }

  private async *commitsOf(
    stream: string,
    options: ReadEventsOptions,
  ): AsyncGenerator<Commit<Event>, void, undefined> {
    const limits = checkedLimits(options, this.timeoutMs, ["afterVersion", "after"]);
    const after = options.after ?? undefined;
    if (after !== undefined && (typeof after !== "object" || options.afterVersion !== undefined))
      throw new EventFault("bad-arguments", "pass either a commit as after, or a version as afterVersion");
    const reader = new StreamReader(stream, after ?? options.afterVersion ?? 0);
    for (;;) {
      const commits = await promisedTask(reader.next(this.logWithin(limits)));
      if (commits.length === 0) return;
      yield* commits as readonly Commit<Event>[];
    }
  }

  /**
   * Yields the commits of all streams, exactly once and in the order of the log, across reconnects and leader changes.
   * Leaving the loop ends the tail.
   */
  tail(options: TailEventsOptions = {}): AsyncGenerator<Commit<Event>, void, undefined> {
    const end = new AbortController();
    const ended = new LogError("cancelled", "the tail was closed");
    return withPromptClose(this.commitsUntil(end, ended, copyOptions(options)), () => end.abort(ended));
  }

  private async *commitsUntil(
    end: AbortController,
    ended: Error,
    options: TailEventsOptions,
  ): AsyncGenerator<Commit<Event>, void, undefined> {
    const { signal, timeoutMs } = checkedLimits(options, this.timeoutMs, ["from", "after", "follow"]);
    // A tail that follows the log waits for the servers without limit.
    const limits = { signal: end.signal, timeoutMs: options.follow === false ? timeoutMs : undefined };
    // The log's last entry may be a refused append.
    if ((options as TailOptions).from === "last")
      throw new LogError("bad-configuration", 'from is "last"; allowed: an index, "start" or "end"');
    const filter = new CommitFilter((options.from ?? options.after ?? "start") === "start");
    const abort = (): void => end.abort(signal?.reason);
    if (signal?.aborted === true) abort();
    addAbortListener(signal, abort);
    try {
      for await (const { index, term, data } of this.log.tail({
        ...options,
        raw: true,
        signal: end.signal,
      })) {
        const commit = await promisedTask(
          filter.commitIn(this.logWithin(limits), { index, term, body: data }),
        );
        if (commit !== undefined) yield commit as Commit<Event>;
      }
    } catch (error) {
      if (end.signal.reason !== ended) throw error;
    } finally {
      removeAbortListener(signal, abort);
    }
  }

  /** The log, for requests that share one timeout, which starts now. */
  private logWithin({ timeoutMs, signal }: CallLimits): EventLog {
    const { log, slots } = this;
    const deadline = performance.now() + (timeoutMs ?? Number.POSITIVE_INFINITY);
    const leftMs = (): number => Math.floor(deadline - performance.now());
    const options = (): CallOptions => {
      const left = leftMs();
      if (left > 0) return { timeoutMs: left, ...(signal && { signal }) };
      throw new LogError("timeout", `timed out after ${timeoutMs} ms waiting for the log`);
    };
    const read = <T>(request: () => Promise<T>): Call<T> =>
      callOf(() => slots.run({ timeoutMs: timeoutMs && leftMs(), signal }, request));
    return {
      append: (body) => callOf(async () => (await log.append(body, options())).outcome),
      query: (query) => read(() => log.query<CommitPage>(query, { ...options(), program: eventsProgram })),
      get: (index) =>
        read(async () => {
          const { term, data } = await log.get(index, options());
          return { index, term, body: data };
        }),
    };
  }

  /** Cancels all calls and closes all connections. */
  close(): Promise<void> {
    return this.log.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

function callOf<T>(request: () => Promise<T>): Call<T> {
  return (done) => completeWith(request(), done);
}
