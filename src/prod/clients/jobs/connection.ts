import { LogError } from "../../../core/base/errors.ts";
import { millisecond, second } from "../../../core/base/units.ts";
import type { Timer } from "../../../core/io/clock.ts";
import { timedOut, type Write } from "../../../core/jobs/client/command-sender.ts";
import { closedError, type Reply, type Texts } from "../../../core/jobs/client/reply.ts";
import {
  isDenied,
  type Taken,
  type Taker,
  type WriteName,
  type WriteResult,
} from "../../../core/jobs/format/calls.ts";
import type { ReadArgument, ReadName, ReadResult } from "../../../core/jobs/format/queries.ts";
import { denialError, type Subject } from "./errors.ts";
import type { Lane, Link } from "./link.ts";

/** Turns a result into what BullMQ expects. */
type Convert<Result, Value> = (result: Result, texts: Texts) => Value;

interface OpenCall {
  fail(error: Error): void;
  timer: Timer | undefined;
}

/** The longest wait of one query. BullMQ asks again. */
const waitMsMax = 60_000;

/** What BullMQ regards as the connection of one `Queue`, `Worker`, `QueueEvents` or `FlowProducer`: its calls. */
export class Connection {
  readonly link: Link;
  private readonly lane: Lane;
  private readonly calls = new Set<OpenCall>();
  /** They end a wait for work or for events. */
  private readonly waits = new Set<() => void>();
  /** A worker that is closing or pausing waits for nothing, and no longer outlasts an outage. */
  private isInterrupted = false;
  private isClosed = false;
  /** A call has timed out since the interruption, and none has succeeded after it. Further ones do not wait. */
  private hasGivenUp = false;
  private onIdle: (() => void) | undefined;
  closing: Promise<void> | undefined;

  constructor(link: Link, lane: Lane) {
    this.link = link;
    this.lane = lane;
  }

  /** @param subject describes the call in the error of a denial. */
  write<Name extends WriteName, Value>(
    write: Write<Name>,
    subject: Subject,
    convert: Convert<WriteResult<Name>, Value>,
  ): Promise<Value> {
    return this.call<unknown, Value>(
      (done) => this.lane.jobs.write(write, done),
      (result, texts) => {
        if (isDenied(result)) throw denialError(this.link.bullmq, result.denied, subject, write.argument);
        return convert(result as WriteResult<Name>, texts);
      },
      (result) => this.giveBack(write, result),
    );
  }

  /** Returns a job that was taken for a caller who had stopped waiting. */
  private giveBack({ name, queue, argument }: Write, result: unknown): void {
    const taker = name === "take" ? (argument as Taker) : (argument as { next?: Taker }).next;
    const job =
      taker &&
      ((name === "finish" ? (result as WriteResult<"finish">).next : result) as Taken | undefined)?.job;
    if (taker !== undefined && job !== undefined)
      this.tell({ name: "giveBack", queue, argument: { id: job.id, token: taker.token } });
  }

  /** For a call that only speeds up what a timeout would do. */
  private tell(write: Write): void {
    if (!this.lane.jobs.isClosed) this.lane.jobs.write(write, () => undefined);
  }

  read<Name extends ReadName, Value>(
    name: Name,
    queue: string,
    argument: ReadArgument<Name>,
    convert: Convert<ReadResult<Name>, Value>,
  ): Promise<Value> {
    return this.call<ReadResult<Name>, Value>(
      (done) => this.lane.jobs.read(name, queue, argument, done),
      convert,
    );
  }

  /** @returns null if the wait is interrupted. */
  wait<Name extends "work" | "events", Value>(
    call: readonly [name: Name, queue: string, argument: ReadArgument<Name>],
    ms: number,
    convert: Convert<ReadResult<Name>, Value>,
  ): Promise<Value | null> {
    const { link, lane, waits } = this;
    return new Promise((resolve, reject) => {
      lane.turns.enter();
      const since = lane.clock.monotonic();
      // BullMQ asks again at once, which must not starve the event loop.
      if (this.isInterrupted) return lane.clock.soon(() => resolve(null));
      if (lane.jobs.isClosed) return reject(link.errorOf(lane, closedError(), since));
      const handle = lane.jobs.wait(
        call,
        Math.ceil(Math.min(ms, waitMsMax) * millisecond),
        (error, result, texts) => {
          waits.delete(interrupt);
          if (error === undefined) resolve(convert(result, texts));
          else reject(link.errorOf(lane, error, since));
        },
      );
      const interrupt = (): void => {
        handle.cancel();
        // The node may just have woken this worker in place of another.
        if (call[0] === "work") this.tell({ name: "wake", queue: call[1], argument: {} });
        resolve(null);
      };
      waits.add(interrupt);
    });
  }

  /** @param abandoned receives a result that has arrived too late. */
  private call<Result, Value>(
    start: (done: Reply<Result>) => void,
    convert: Convert<Result, Value>,
    abandoned?: (result: Result) => void,
  ): Promise<Value> {
    const { link, lane, calls } = this;
    return new Promise((resolve, reject) => {
      lane.turns.enter();
      const since = lane.clock.monotonic();
      const call: OpenCall = {
        timer: undefined,
        fail: (error) => {
          if (this.end(call)) reject(link.errorOf(lane, error, since));
        },
      };
      calls.add(call);
      try {
        if (this.isClosed) throw closedError();
        start((error, result, texts) => {
          if (error !== undefined) return call.fail(error);
          this.hasGivenUp = false;
          if (!this.end(call)) return abandoned?.(result);
          lane.reachability.noteCommit();
          try {
            resolve(convert(result, texts));
          } catch (thrown) {
            reject(thrown);
          }
        });
        if (this.isInterrupted) this.limit(call);
      } catch (error) {
        call.fail(error as Error);
      }
    });
  }

  /** @returns false if the call had ended before. */
  private end(call: OpenCall): boolean {
    call.timer?.cancel();
    const wasOpen = this.calls.delete(call);
    if (this.calls.size === 0) this.onIdle?.();
    return wasOpen;
  }

  private limit(call: OpenCall): void {
    const { clock, isPatient } = this.lane;
    const fail = (): void => {
      this.hasGivenUp = true;
      call.fail(
        new LogError("outcome-unknown", "the call may yet take effect: no answer in time", {
          cause: timedOut(),
        }),
      );
    };
    if (isPatient)
      call.timer ??= clock.at(clock.monotonic() + (this.hasGivenUp ? 0 : this.link.timeout), fail);
  }

  /** A worker asks for a job again as soon as that has failed, so a failure that lasts is reported with a delay. */
  paced<Value>(attempt: Promise<Value>): Promise<Value> {
    return attempt.catch(async (error: unknown) => {
      const { clock, turns } = this.lane;
      turns.enter();
      if (!this.isInterrupted)
        await new Promise<void>((resolve) => clock.at(clock.monotonic() + second, resolve));
      throw error;
    });
  }

  interrupt(): void {
    this.isInterrupted = true;
    this.lane.turns.enter();
    for (const call of this.calls) this.limit(call);
    for (const interrupt of this.waits) interrupt();
    this.waits.clear();
  }

  resume(): void {
    this.isInterrupted = this.isClosed;
    this.hasGivenUp = false;
  }

  /** Includes a promise in what `close` waits for. */
  track(promise: Promise<void>): Promise<void> {
    return this.call<void, void>(
      (done) => void promise.then(() => done(undefined, undefined, [])),
      () => undefined,
    );
  }

  /** Refuses further calls. @param force fails those in progress, instead of waiting for them. */
  close(force: boolean): Promise<void> {
    this.isClosed = true;
    this.interrupt();
    if (force) for (const call of this.calls) call.fail(closedError());
    this.closing ??= new Promise((resolve) => {
      this.onIdle = resolve;
      if (this.calls.size === 0) resolve();
    });
    return this.closing;
  }
}
