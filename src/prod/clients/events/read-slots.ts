import { addAbortListener, removeAbortListener } from "../../platform/process/abort-listeners.ts";
import type { CallLimits } from "../common/calls.ts";

/** Half of what a `LogClient` allows. */
const runningMax = 512;

/** Queues the requests of reads, because each read of a stream makes many at once. */
export class ReadSlots {
  /** In order of arrival. It is empty unless `runningMax` requests are running. */
  private readonly waiting = new Set<() => void>();
  private running = 0;

  /** Starts a request in its turn, or as soon as its limits make it fail at once. */
  async run<T>({ timeoutMs, signal }: CallLimits, request: () => Promise<T>): Promise<T> {
    if (this.running < runningMax || signal?.aborted === true) this.running += 1;
    else
      await new Promise<void>((resolve) => {
        const start = (): void => {
          this.waiting.delete(start);
          clearTimeout(timer);
          removeAbortListener(signal, start);
          this.running += 1;
          resolve();
        };
        const timer = timeoutMs === undefined ? undefined : setTimeout(start, timeoutMs);
        addAbortListener(signal, start);
        this.waiting.add(start);
      });
    try {
      return await request();
    } finally {
      this.running -= 1;
      if (this.running < runningMax) this.waiting.values().next().value?.();
    }
  }
}
