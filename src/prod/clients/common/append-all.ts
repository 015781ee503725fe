import { AsyncLocalStorage } from "node:async_hooks";
import type { AppendResult } from "../../../core/client/client.ts";
import type { Appended, CallOptions } from "./client-options.ts";
import { withPromptClose } from "./tail-iterator.ts";

/** The size of one batch, and the limit on read-ahead. */
export const batchEntriesMax = 1_024;
const batchBytesMax = 1_024 * 1_024;

export type EntrySource<T> = Iterable<T> | AsyncIterable<T>;

/**
 * The results of `appendAll` and `sendAll`. Iterate over them to receive each in turn. `await` stores the whole
 * source instead, and returns all results in an array.
 */
export type AppendResults<Result> = AsyncGenerator<Result, void, undefined> & PromiseLike<Result[]>;

/** An entry that is ready to be sent. Its length is in bytes. */
export interface Sized {
  readonly length: number;
}

/** Reads up to one batch ahead from a source while the previous batch is being appended. */
class ReadAhead<T, Body extends Sized> {
  private readonly iterator: Iterator<T> | AsyncIterator<T>;
  private readonly bodyOf: (data: T) => Body;
  private batch: Body[] = [];
  private bytes = 0;
  private reading = false;
  private finished = false;
  private failure: { readonly error: unknown } | undefined;
  /**
   * Wakes the appender, which waits for an entry, or the reader, which waits for space. They never both wait.
   */
  private wake: (() => void) | undefined;

  constructor(source: EntrySource<T>, bodyOf: (data: T) => Body) {
    this.iterator =
      Symbol.asyncIterator in source ? source[Symbol.asyncIterator]() : source[Symbol.iterator]();
    this.bodyOf = bodyOf;
    void this.read();
  }

  private async read(): Promise<void> {
    try {
      while (!this.finished) {
        this.reading = true;
        const { done, value } = await this.iterator.next();
        this.reading = false;
        if (done === true) break;
        const body = this.bodyOf(value);
        while (!this.finished && !this.fitsBatch(body)) await this.changed();
        if (this.finished) return;
        this.batch.push(body);
        this.bytes += body.length;
        this.notify();
      }
    } catch (error) {
      // An iterator that threw has already ended. One that yielded an invalid entry must be closed.
      if (!this.reading) await this.end();
      this.failure ??= { error };
    }
    this.finished = true;
    this.notify();
  }

  private fitsBatch(body: Body): boolean {
    const { length } = this.batch;
    return length === 0 || (length < batchEntriesMax && this.bytes + body.length <= batchBytesMax);
  }

  private changed(): Promise<void> {
    return new Promise((resolve) => {
      this.wake = resolve;
    });
  }

  private notify(): void {
    this.wake?.();
    this.wake = undefined;
  }

  /**
   * Returns the buffered entries as soon as there are any; undefined at the end. @throws the source's error,
   * after the entries that preceded it.
   */
  async take(): Promise<readonly Body[] | undefined> {
    while (this.batch.length === 0 && !this.finished) await this.changed();
    const { batch } = this;
    this.batch = [];
    this.bytes = 0;
    this.notify();
    if (batch.length > 0) return batch;
    if (this.failure !== undefined) throw this.failure.error;
    return undefined;
  }

  /** Stops reading and discards the buffer. @param error what `take` throws from then on. */
  async stop(error?: Error): Promise<void> {
    if (this.finished) return;
    this.finished = true;
    this.batch = [];
    if (error !== undefined) this.failure = { error };
    this.notify();
    await this.end();
  }

  /** Lets the source clean up. We do not wait while a `next` call is pending, because it may never settle. */
  private async end(): Promise<void> {
    const ended = Promise.resolve(this.iterator.return?.()).catch(() => undefined);
    if (!this.reading) await ended;
  }
}

export interface AppendAllOptions<T, Body extends Sized, Position> {
  /** @throws if the entry is invalid. */
  readonly bodyOf: (data: T) => Body;
  /** Yields the positions of a batch in groups, each once no append is in flight. */
  readonly append: (batch: readonly Body[]) => AsyncIterable<readonly Position[]>;
  readonly signal: CallOptions["signal"];
  /** Creates the client's `cancelled` error. */
  readonly cancelled: (message: string, cause: unknown) => Error;
}

/** The position and outcome of one entry of a result. */
export function appendedAt({ indexes, term, outcomes }: AppendResult, at = 0): Appended {
  const index = indexes[at] as number;
  const outcome = outcomes?.[at];
  return outcome === undefined ? { index, term } : { index, term, outcome: outcome.slice() };
}

/**
 * Appends a source one batch at a time, so that a failure leaves no gap: the log always holds a prefix of the
 * source. No append is in flight while the caller handles a result.
 */
export function appendAll<T, Body extends Sized, Position>(
  source: EntrySource<T>,
  optionsOf: () => AppendAllOptions<T, Body, Position>,
): AppendResults<Position> {
  // The source is the caller's code, whoever reads the results or aborts the signal.
  const inCallersContext = AsyncLocalStorage.snapshot();
  let ahead: ReadAhead<T, Body> | undefined;
  const stop = (error?: Error): Promise<void> | undefined => inCallersContext(() => ahead?.stop(error));
  async function* results() {
    const { bodyOf, append, signal, cancelled } = optionsOf();
    const reader = inCallersContext(() => new ReadAhead(source, bodyOf));
    ahead = reader;
    const abort = (): void => void stop(cancelled("cancelled by the caller", signal?.reason));
    signal?.addEventListener("abort", abort, { once: true });
    if (signal?.aborted === true) abort();
    try {
      for (let batch = await reader.take(); batch !== undefined; batch = await reader.take()) {
        for await (const positions of append(batch)) for (const position of positions) yield position;
      }
    } finally {
      signal?.removeEventListener("abort", abort);
      await stop();
    }
  }
  return awaitable(withPromptClose(results(), () => void stop()));
}

/** Awaiting a plain generator would succeed at once, and store nothing. */
function awaitable<Result>(results: AsyncGenerator<Result, void, undefined>): AppendResults<Result> {
  let all: Promise<Result[]> | undefined;
  const then: PromiseLike<Result[]>["then"] = (resolve, reject) => {
    all ??= Array.fromAsync(results);
    return all.then(resolve, reject);
  };
  return Object.assign(results, { then });
}
