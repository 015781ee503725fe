import type { Done } from "../../../core/base/task.ts";
import { type Micros, millisecond } from "../../../core/base/units.ts";
import type { CallLimits, Calls } from "./calls.ts";

/** A ledger or a stream, as `appendAll` sees it. Unlike the log, neither has atomic batches. */
export interface OrderedAppender<Position> {
  readonly calls: Calls;
  /**
   * @returns a function that withdraws the append, and returns whether it could; undefined if the append is refused,
   * which `done` will report. @throws a refusal.
   */
  append(payload: Uint8Array, done: Done<Position>, timeout: Micros | undefined): (() => boolean) | undefined;
  /** Converts an error for a call after which further entries may have been stored. */
  uncertain(error: Error, effect: string): Error;
}

const effect = "the entries after the last result may or may not have been stored";

/**
 * Pipelines the appends of a batch. The first failure withdraws the unsent ones, so that it leaves no gap.
 * @returns the positions of the entries before that failure, and then throws it.
 */
export async function* appendInOrder<Position>(
  appender: OrderedAppender<Position>,
  batch: readonly Uint8Array[],
  limits: CallLimits,
): AsyncGenerator<readonly Position[]> {
  const run = new BatchRun(appender);
  let failure: { readonly error: unknown } | undefined;
  try {
    await appender.calls.run<void>(limits, (done, call) => {
      call.abandon = () => (run.abandon() ? undefined : effect);
      run.start(batch, limits.timeoutMs && limits.timeoutMs * millisecond, done);
    });
  } catch (error) {
    failure = { error };
  }
  yield run.stored();
  if (failure !== undefined) throw failure.error;
}

type Outcome<Position> = { readonly position: Position } | { readonly error: Error } | "withdrawn";

interface Append<Position> {
  withdraw: (() => boolean) | undefined;
  outcome: Outcome<Position> | undefined;
}

class BatchRun<Position> {
  private readonly appender: OrderedAppender<Position>;
  private readonly appends: Append<Position>[] = [];
  /** The appends without an outcome, and one more while they are being started. */
  private pending = 1;
  private done: Done<void> | undefined;

  constructor(appender: OrderedAppender<Position>) {
    this.appender = appender;
  }

  start(batch: readonly Uint8Array[], timeout: Micros | undefined, done: Done<void>): void {
    this.done = done;
    for (const payload of batch) {
      const append: Append<Position> = { withdraw: undefined, outcome: undefined };
      const ended: Done<Position> = (error, position) => {
        append.outcome = error === undefined ? { position } : { error };
        if (error !== undefined) this.withdrawAfter(append);
        this.countEnded();
      };
      this.appends.push(append);
      this.pending += 1;
      try {
        append.withdraw = this.appender.append(payload, ended, timeout);
      } catch (error) {
        ended(error as Error, undefined as Position);
      }
      if (append.withdraw === undefined || append.outcome !== undefined) break;
    }
    this.countEnded();
  }

  private withdrawAfter(failed: Append<Position> | undefined): void {
    for (const append of this.appends.slice(failed === undefined ? 0 : this.appends.indexOf(failed) + 1)) {
      if (append.outcome !== undefined || append.withdraw?.() !== true) continue;
      append.outcome = "withdrawn";
      this.pending -= 1;
    }
  }

  /** @returns whether nothing after `stored` can be stored. */
  abandon(): boolean {
    this.withdrawAfter(undefined);
    this.done = undefined;
    return this.appends.slice(this.stored().length).every(isNotStored);
  }

  private countEnded(): void {
    this.pending -= 1;
    if (this.pending > 0) return;
    const [first, ...later] = this.appends.slice(this.stored().length);
    const error =
      typeof first?.outcome === "object" && "error" in first.outcome ? first.outcome.error : undefined;
    const mayHaveGap = error !== undefined && isNotStored(first) && !later.every(isNotStored);
    this.done?.(mayHaveGap ? this.appender.uncertain(error, effect) : error, undefined);
  }

  /** The positions of the entries before the first that is not acknowledged. */
  stored(): Position[] {
    const positions: Position[] = [];
    for (const { outcome } of this.appends) {
      if (typeof outcome !== "object" || !("position" in outcome)) break;
      positions.push(outcome.position);
    }
    return positions;
  }
}

function isNotStored(append: Append<unknown> | undefined): boolean {
  const outcome = append?.outcome;
  if (typeof outcome !== "object") return outcome === "withdrawn";
  return "error" in outcome && "retry" in outcome.error && outcome.error.retry !== "unknown";
}
