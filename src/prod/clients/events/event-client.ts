// Declares `Symbol.asyncDispose` for programs that compile against an older library.
/// <reference lib="esnext.disposable" preserve="true" />

import { randomUUID } from "node:crypto";
import { LogError } from "../../../core/base/errors.ts";
import type { Call } from "../../../core/base/task.ts";
import { millisecond } from "../../../core/base/units.ts";
import type { LogEntry } from "../../../core/commitlog/protocol.ts";
import {
  type Commit,
  CommitFilter,
  type EventLog,
  EventWriter,
  newAppend,
  StreamReader,
  versionOf,
} from "../../../core/events/event-calls.ts";
import { EventFault } from "../../../core/events/fault.ts";
import { type CommitPage, eventsProgram } from "../../../core/events/format.ts";
import { type ReadRequest, ReadWindow } from "../../../core/events/read-window.ts";
import { SystemClock } from "../../platform/ports/clock.ts";
import { addAbortListener, removeAbortListener } from "../../platform/process/abort-listeners.ts";
import { completeWith, promisedTask } from "../../platform/process/promised.ts";
import { Turns } from "../../platform/process/turn.ts";
import { checkedLimits } from "../common/call-options.ts";
import type { CallLimits } from "../common/calls.ts";
import { checkedObject, checkedText, checkKeys, copyOptions } from "../common/client-input.ts";
import {
  type CallOptions,
  defaultTimeoutMs,
  optionNames,
  type TailOptions,
} from "../common/client-options.ts";
import { withPromptClose } from "../common/tail-iterator.ts";
import { type InternalCallOptions, LogClient, measuresSilence, receivingAtOf } from "../log/log-client.ts";
import type {
  AppendEventsOptions,
  AppendedEvents,
  EventClientOptions,
  ReadEventsOptions,
  TailEventsOptions,
} from "./event-options.ts";
import { LocalStore, localServicePeers } from "./local-store.ts";

/**
 * Stores JSON events in streams, on a log that runs the program `events`. See docs/develop/events.md. Create one client and
 * share it.
 */
export class EventClient<Event = unknown> {
  /** The log that the options name; by default the service `events`. */
  private readonly named: LogClient;
  /** Set if the options have no address. */
  private readonly local: LocalStore | undefined;
  private readonly timeoutMs: number;
  private readonly writer = new EventWriter();
  private readonly turns = new Turns();
  private readonly window = new ReadWindow(new SystemClock(this.turns), () =>
    receivingAtOf(this.log ?? this.named),
  );

  /** @throws LogError bad-configuration. */
  constructor(options: EventClientOptions = {}) {
    checkKeys(
      checkedObject("options", options),
      optionNames.filter((name) => name !== "sessions"),
    );
    const { hosts, peers, group = eventsProgram } = options;
    const isLocal = (hosts ?? peers) === undefined;
    const service = isLocal ? { peers: localServicePeers, group } : hosts !== undefined && { group };
    this.named = new LogClient({ ...options, ...service });
    this.local = isLocal ? new LocalStore(this.named, options) : undefined;
    this.timeoutMs = options.timeoutMs ?? defaultTimeoutMs;
  }

  /** Undefined until the store of this machine has been found. */
  private get log(): LogClient | undefined {
    return this.local === undefined ? this.named : this.local.found;
  }

  private async findLog(limits: CallLimits): Promise<LogClient> {
    return (await this.local?.find(limits)) ?? this.named;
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
    const append = newAppend(stream, events, {
      id,
      expectedVersion: options?.expectedVersion,
      timeMs: Date.now(),
    });
    return await promisedTask(this.writer.append(this.logWithin(limits, true), append));
  }

  /** The number of a stream's events, including every one that was acknowledged before the call. 0 if it does not exist. */
  async version(stream: string, options?: CallOptions): Promise<number> {
    return await promisedTask(versionOf(this.logWithin(checkedLimits(options, this.timeoutMs)), stream));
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
    const limits = checkedLimits(options, this.timeoutMs, ["afterVersion", "after", "backwards", "limit"]);
    const after = options.after ?? undefined;
    if (after !== undefined && (typeof after !== "object" || options.afterVersion !== undefined))
      throw new EventFault("bad-arguments", "pass either a commit as after, or a version as afterVersion");
    const reader = new StreamReader(stream, after ?? options.afterVersion ?? 0, options);
    const log = this.logWithin(limits);
    for (;;) {
      const commits = await promisedTask(reader.next(log));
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
    given: TailEventsOptions,
  ): AsyncGenerator<Commit<Event>, void, undefined> {
    const { signal, timeoutMs } = checkedLimits(given, this.timeoutMs, ["from", "after", "follow", "prefix"]);
    const { prefix = "", ...options } = given;
    checkedText("prefix", prefix);
    // A tail that follows the log waits for the servers without limit.
    const limits = { signal: end.signal, timeoutMs: options.follow === false ? timeoutMs : undefined };
    // The log's last entry may be a refused append.
    if ((options as TailOptions).from === "last")
      throw new LogError("bad-configuration", 'from is "last"; allowed: an index, "start" or "end"');
    const log = this.logWithin(limits);
    const filter = new CommitFilter((options.from ?? options.after ?? "start") === "start");
    const abort = (): void => end.abort(signal?.reason);
    if (signal?.aborted === true) abort();
    addAbortListener(signal, abort);
    try {
      const source = this.log ?? (await this.findLog(limits));
      for await (const { index, term, data } of source.tail({
        ...options,
        raw: true,
        signal: end.signal,
      })) {
        const entry = { index, term, body: data };
        const commit = filter.hasListed(index)
          ? filter.listedCommit(entry)
          : await promisedTask(filter.commitIn(log, entry));
        if (commit?.stream.startsWith(prefix)) yield commit as Commit<Event>;
      }
    } catch (error) {
      if (end.signal.reason !== ended) throw error;
    } finally {
      removeAbortListener(signal, abort);
    }
  }

  /** The log, for one call. @param isShared whether its requests share one timeout, which starts now. Otherwise each one's measures silence. */
  private logWithin({ timeoutMs, signal }: CallLimits, isShared = false): EventLog {
    const find = (): Promise<LogClient> => this.findLog({ timeoutMs, signal });
    const deadline = performance.now() + (timeoutMs ?? Number.POSITIVE_INFINITY);
    const options = (): InternalCallOptions => {
      if (!isShared)
        return { timeoutMs: timeoutMs ?? Number.POSITIVE_INFINITY, signal, [measuresSilence]: true };
      const left = Math.floor(deadline - performance.now());
      if (left > 0) return { timeoutMs: left, signal };
      throw new LogError("timeout", `timed out after ${timeoutMs} ms waiting for the log`);
    };
    const timeout = timeoutMs && Math.ceil(timeoutMs * millisecond);
    const get = async (index: number): Promise<LogEntry> => {
      const { term, data } = await (this.log ?? (await find())).get(index, options());
      return { index, term, body: data };
    };
    return {
      append: (body) =>
        this.inTurn(async () => (await (this.log ?? (await find())).append(body, options())).outcome),
      query: (query) => {
        const call = this.inTurn(async () => {
          const log = this.log ?? (await find());
          return await log.query<CommitPage>(query, { ...options(), program: eventsProgram });
        });
        return this.inWindow({ timeout, call }, signal);
      },
      get: (index, bytes) =>
        this.inWindow(
          {
            timeout,
            bytes,
            call: this.inTurn(() => get(index)),
            sizeOf: ({ body }) => body.length,
          },
          signal,
        ),
    };
  }

  private inTurn<T>(request: () => Promise<T>): Call<T> {
    return (done) =>
      completeWith(request(), (error, value) => {
        this.turns.enter();
        done(error, value);
      });
  }

  private inWindow<T>(request: ReadRequest<T>, signal: CallLimits["signal"]): Call<T> {
    return (done) => {
      const abort = (): void =>
        withdraw(new LogError("cancelled", "cancelled by the caller", { cause: signal?.reason }));
      this.turns.enter();
      addAbortListener(signal, abort);
      const withdraw = this.window.send(request, (error, value) => {
        removeAbortListener(signal, abort);
        done(error, value);
      });
      if (signal?.aborted === true) queueMicrotask(abort);
    };
  }

  /** Cancels all calls and closes all connections. */
  async close(): Promise<void> {
    await Promise.all([this.named.close(), this.local?.close()]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
