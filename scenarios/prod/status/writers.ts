import { setTimeout as pause } from "node:timers/promises";

const pauseMs = 500;

/** Clients that write all the time, because a full or stalled disk shows only under writes. */
export class Writers {
  /** For each writer: those who wait for the error of its next call. */
  private readonly waiting = new Map<string, ((error: string | undefined) => void)[]>();

  constructor(writers: { readonly [name: string]: () => Promise<unknown> }) {
    for (const [name, write] of Object.entries(writers)) void this.repeat(name, write);
  }

  private async repeat(name: string, write: () => Promise<unknown>): Promise<void> {
    for (; ; await pause(pauseMs)) {
      const waiting = this.waiting.get(name) ?? [];
      this.waiting.set(name, []);
      const error = await write().then(() => undefined, String);
      for (const notify of waiting) notify(error);
    }
  }

  /** Waits for a new call of each writer. @returns the errors of those that failed. */
  async nextFailures(): Promise<ReadonlyMap<string, string>> {
    const failures = new Map<string, string>();
    const calls = [...this.waiting].map(async ([name, waiting]) => {
      const error = await new Promise<string | undefined>((resolve) => waiting.push(resolve));
      if (error !== undefined) failures.set(name, error);
    });
    await Promise.all(calls);
    return failures;
  }
}
