import { LinkedQueue } from "../../core/base/linked-queue.ts";
import { mebibyte } from "../../core/base/units.ts";
import type { EntrySource } from "../client/append-all.ts";

/** The read-ahead. It is smaller while sends are slow, so that none waits for a large part of its timeout. */
const aheadJobsMin = 16;
const aheadJobsMax = 2_048;
const aheadBytesMax = 16 * mebibyte;
const latencyMsMax = 500;

export interface StartedSend<Result> {
  readonly bytes: number;
  readonly result: Promise<Result>;
}

/**
 * Sends the items of a source, a bounded number at a time, and yields the results in order.
 * @param abandon withdraws the sends that are still pending at the end.
 */
export async function* sendAll<Item, Result>(
  source: EntrySource<Item>,
  start: (item: Item) => StartedSend<Result>,
  abandon: () => void,
): AsyncGenerator<Result, void, undefined> {
  const ahead = new LinkedQueue<StartedSend<Result>>();
  let aheadBytes = 0;
  let aheadJobs = aheadJobsMin;
  let hasFailed = false;
  const oldest = (): Promise<Result> => {
    const { bytes, result } = ahead.shift() as StartedSend<Result>;
    aheadBytes -= bytes;
    return result;
  };
  const track = ({ result }: StartedSend<Result>, startedAt: number): Promise<void> =>
    result.then(
      () => {
        const step = performance.now() - startedAt < latencyMsMax ? 1 : -1;
        aheadJobs = Math.max(aheadJobsMin, Math.min(aheadJobsMax, aheadJobs + step));
      },
      () => {
        hasFailed = true;
      },
    );
  let sourceFailure: { readonly error: unknown } | undefined;
  async function* started(): AsyncGenerator<StartedSend<Result>> {
    try {
      for await (const item of source) {
        if (hasFailed) return;
        yield start(item);
      }
    } catch (error) {
      // The results of the items before it come first.
      sourceFailure = { error };
    }
  }
  try {
    for await (const send of started()) {
      void track(send, performance.now());
      ahead.push(send);
      aheadBytes += send.bytes;
      while (ahead.size >= aheadJobs || aheadBytes > aheadBytesMax) yield await oldest();
    }
    while (ahead.size > 0) yield await oldest();
    if (sourceFailure !== undefined) throw sourceFailure.error;
  } finally {
    abandon();
  }
}
