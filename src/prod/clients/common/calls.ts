import { LogError, QuorumlogError } from "../../../core/base/errors.ts";
import type { Done } from "../../../core/base/task.ts";
import type { Micros } from "../../../core/base/units.ts";
import type { Clock, Timer } from "../../../core/io/clock.ts";
import { addAbortListener, removeAbortListener } from "../../platform/process/abort-listeners.ts";
import type { Turns } from "../../platform/process/turn.ts";
import type { CallOptions } from "./client-options.ts";

/** The validated `timeoutMs` and `signal` of one call. */
export interface CallLimits {
  readonly timeoutMs: number | undefined;
  readonly signal: CallOptions["signal"];
  /** The initial value of `RunningCall.waitingFor`. */
  readonly waitingFor?: RunningCall["waitingFor"];
}

/** Why the caller stopped waiting for a call. */
export interface Interruption {
  readonly code: "timeout" | "cancelled";
  readonly message: string;
  readonly cause: unknown;
  /** Whether the call may have taken effect, or still may. */
  readonly isUncertain: boolean;
}

/** A running call, as its implementation sees it. */
export interface RunningCall {
  /** Whether the call has ended. Work that has not begun yet must then not begin. */
  readonly isOver: boolean;
  /**
   * Called when the call is interrupted, to withdraw its work if that is still possible.
   * @returns what may have happened, such as "the ledger may have been deleted"; undefined if nothing did.
   */
  abandon: (() => string | undefined) | undefined;
  /** Called at a timeout, before `abandon`. @returns what completes "timed out waiting for". */
  waitingFor: (() => string | undefined) | undefined;
}

/** Turns callback-style operations into promises that obey a timeout and an abort signal. */
export class Calls {
  private readonly clock: Clock;
  private readonly turns: Turns;
  private readonly faultOf: (interruption: Interruption) => Error;

  /** The running calls that have a timeout, and the latest deadline since there were none. */
  private timedCalls = 0;
  private latestDeadline: Micros = 0;

  constructor(clock: Clock, turns: Turns, faultOf: (interruption: Interruption) => Error) {
    this.clock = clock;
    this.turns = turns;
    this.faultOf = faultOf;
  }

  /** See `Metadata.retryWindow`. */
  retryWindow(): () => boolean {
    const deadline = this.latestDeadline;
    return () => this.clock.monotonic() < Math.min(deadline, this.latestDeadline);
  }

  /** @throws the client's `cancelled` error if the signal is aborted. */
  checkNotAborted(signal: CallOptions["signal"]): void {
    if (signal?.aborted === true) throw this.faultOf({ ...cancellation(signal), isUncertain: false });
  }

  /** @param start is not called if the signal is already aborted. If it throws, the promise rejects. */
  run<T>(
    { timeoutMs, signal, waitingFor }: CallLimits,
    start: (done: Done<T>, call: RunningCall) => void,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      this.checkNotAborted(signal);
      this.turns.enter();
      const call = { isOver: false, abandon: undefined as RunningCall["abandon"], waitingFor };
      let timer: Timer | undefined;
      const done: Done<T> = (error, value) => {
        if (!call.isOver && timer !== undefined && --this.timedCalls === 0) this.latestDeadline = 0;
        call.isOver = true;
        timer?.cancel();
        removeAbortListener(signal, abort);
        if (error === undefined) resolve(value);
        else reject(error);
      };
      const interrupt = ({ code, message, cause }: Omit<Interruption, "isUncertain">): void => {
        const effect = call.abandon?.();
        const text = effect === undefined ? message : `${message}; ${effect}`;
        done(this.faultOf({ code, message: text, cause, isUncertain: effect !== undefined }), undefined as T);
      };
      const abort = (): void => {
        this.turns.enter();
        interrupt(cancellation(signal));
      };
      addAbortListener(signal, abort);
      if (timeoutMs !== undefined) {
        const deadline = this.clock.monotonic() + Math.ceil(timeoutMs * 1_000);
        this.timedCalls += 1;
        this.latestDeadline = Math.max(this.latestDeadline, deadline);
        timer = this.clock.at(deadline, () => {
          const awaited = call.waitingFor?.();
          const message = `timed out after ${timeoutMs} ms${awaited ? ` waiting for ${awaited}` : ""}`;
          interrupt({ code: "timeout", message, cause: undefined });
        });
      }
      try {
        start(done, call);
      } catch (error) {
        done(error as Error, undefined as T);
      }
    });
  }

  /** As `run`, but `start` is called only once `ready` has resolved. The limits cover both. */
  runAfter<R, T>(
    limits: CallLimits,
    ready: () => Promise<R>,
    start: (value: R, done: Done<T>, call: RunningCall) => void,
  ): Promise<T> {
    return this.run<T>(limits, (done, call) => {
      this.whenReady(ready, limits, call, done)
        .then((value) => {
          this.turns.enter();
          if (!call.isOver) start(value, done, call);
        })
        .catch((error: Error) => done(error, undefined as T));
    });
  }

  /** Connects again while the call's timeout lasts. If that passes, the reason for the failure is the better error. */
  private async whenReady<R, T>(
    ready: () => Promise<R>,
    { timeoutMs, signal }: CallLimits,
    call: RunningCall,
    done: Done<T>,
  ): Promise<R> {
    for (;;) {
      try {
        const value = await ready();
        call.abandon = undefined;
        return value;
      } catch (error) {
        if (timeoutMs === undefined || call.isOver || !isUnreachable(error)) throw error;
        call.abandon = () => {
          if (signal?.aborted !== true) done(error, undefined as T);
          return undefined;
        };
      }
    }
  }
}

/** Whether no metadata server has responded during a whole attempt to connect. */
function isUnreachable(error: unknown): error is Error {
  if (!(error instanceof QuorumlogError) || error.retry !== "later") return false;
  return error.cause instanceof LogError && error.cause.code === "unavailable";
}

function cancellation(signal: CallOptions["signal"]): Omit<Interruption, "isUncertain"> {
  return { code: "cancelled", message: "cancelled by the caller", cause: signal?.reason };
}
