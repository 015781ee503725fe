import { type Micros, second } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import { DiskFault } from "../../io/disk.ts";
import type { ReadErrorHandler } from "../../storage/retrying-read.ts";

/**
 * A disk responds again within a second or two after a reset or a path failover. Data that is unreadable for
 * longer is lost. By then the applier has tried its entry 25 times, and the loader for a follower 16 times.
 */
const retryLimit: Micros = 5 * second;
/** Fewer failures prove nothing, however far apart they are: the process may have been paused between two. */
const failuresMin = 10;

/**
 * Distinguishes a permanently unreadable record from a transient read error, by tracking each reader's
 * retries.
 */
export class ReadRetryBudget {
  private readonly readers = new Map<string, { readonly since: Micros; failures: number }>();

  /** The reader succeeded, so its earlier failures were transient. */
  succeeded(reader: string): void {
    if (this.readers.size > 0) this.readers.delete(reader);
  }

  /** @returns whether the reader has failed for so long that the error is considered permanent. */
  failed(reader: string, error: Error, now: Micros): boolean {
    if (!(error instanceof DiskFault) || error.code !== "io") return false;
    const known = this.readers.get(reader) ?? { since: now, failures: 0 };
    known.failures += 1;
    this.readers.set(reader, known);
    return known.failures >= failuresMin && now - known.since >= retryLimit;
  }

  clear(): void {
    this.readers.clear();
  }
}

/** An error handler for one operation's reads: retries at this interval until the budget is spent. */
export function retrying(clock: Clock, interval: Micros): ReadErrorHandler {
  const retryLimit = new ReadRetryBudget();
  return (error, retry) => {
    const now = clock.monotonic();
    if (retryLimit.failed("", error, now)) retry(error, undefined);
    else clock.at(now + interval, () => retry(undefined, undefined));
  };
}
