import { LogError } from "../../../core/base/errors.ts";
import type { TailEvents, TailHandle } from "../../../core/client/client.ts";
import type { LogEntry } from "../../../core/commitlog/protocol.ts";

type Batch = readonly LogEntry[];

/** The tail is paused when this many batches are buffered. */
const batchesMax = 2;

export interface TailIteratorOptions {
  readonly signal: AbortSignal | undefined;
  /** The last index to deliver; Infinity to follow forever. */
  readonly last: number;
  /** The tail fails if nothing arrives for this long; undefined for no limit. */
  readonly idleMsMax: number | undefined;
  /** How long ago a part of a batch last arrived. */
  readonly silentMs: () => number;
}

/** Adapts the client's push-based tail to batches that a reader pulls. */
export class TailIterator {
  private readonly handle: TailHandle;
  private readonly options: TailIteratorOptions;
  private readonly batches: Batch[] = [];
  private error: Error | undefined;
  private finished = false;
  private paused = false;
  private wake: (() => void) | undefined;

  constructor(open: (events: TailEvents) => TailHandle, options: TailIteratorOptions) {
    this.options = options;
    const { signal } = options;
    this.handle = open({
      entries: (batch, next) => this.take(batch, next),
      failed: (error) => this.fail(error),
    });
    signal?.addEventListener("abort", this.aborted, { once: true });
    if (signal?.aborted === true) this.aborted();
  }

  private readonly aborted = (): void => {
    this.batches.length = 0;
    this.fail(new LogError("cancelled", "the tail was cancelled", { cause: this.options.signal?.reason }));
  };

  private take(batch: Batch, next: number): void {
    const wanted = batch.filter((entry) => entry.index <= this.options.last);
    if (wanted.length > 0) this.batches.push(wanted);
    if (next > this.options.last) this.finished = true;
    if (this.batches.length >= batchesMax && !this.paused) {
      this.paused = true;
      this.handle.pause();
    }
    this.wakeReader();
  }

  private fail(error: Error): void {
    this.error ??= error;
    this.finished = true;
    this.wakeReader();
  }

  private wakeReader(): void {
    this.wake?.();
    this.wake = undefined;
  }

  /**
   * @returns undefined at the end. @throws the tail's error, after all earlier batches have been delivered.
   */
  async next(): Promise<Batch | undefined> {
    while (this.batches.length === 0 && !this.finished) {
      if (this.paused) {
        this.paused = false;
        this.handle.resume();
        if (this.batches.length > 0) break;
      }
      await this.waitForEntries();
    }
    const batch = this.batches.shift();
    if (batch === undefined && this.error !== undefined) throw this.error;
    return batch;
  }

  private async waitForEntries(): Promise<void> {
    const { idleMsMax, silentMs } = this.options;
    const check = (limitMs: number): void => {
      const leftMs = limitMs - silentMs();
      if (leftMs > 0) idleTimer = setTimeout(check, leftMs, limitMs);
      else this.fail(new LogError("timeout", `no entries arrived from the log within ${limitMs} ms`));
    };
    let idleTimer = idleMsMax === undefined ? undefined : setTimeout(check, idleMsMax, idleMsMax);
    await new Promise<void>((resolve) => {
      this.wake = resolve;
    });
    clearTimeout(idleTimer);
  }

  close(): void {
    this.finished = true;
    this.options.signal?.removeEventListener("abort", this.aborted);
    this.handle.close();
    this.wakeReader();
  }
}

/**
 * An async generator handles `return` and `throw` only after its pending value, which may never arrive. This
 * wrapper interrupts the wait.
 * @param close stops the generator's source.
 * @returns the generator, which now calls `close` before `return` and `throw`.
 */
export function withPromptClose<T>(
  values: AsyncGenerator<T, void, undefined>,
  close: () => void,
): AsyncGenerator<T, void, undefined> {
  const [end, fail] = [values.return.bind(values), values.throw.bind(values)];
  values.return = (value) => {
    close();
    return end(value);
  };
  values.throw = (error) => {
    close();
    return fail(error);
  };
  return values;
}
