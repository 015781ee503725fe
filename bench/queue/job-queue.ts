import { Processes } from "#harness/servers/processes";
import { drive } from "../compare/drive.ts";
import type { Running, System } from "../compare/system.ts";

export const queueName = "jobs";
/** Between the jobs of an idle queue. */
export const idlePauseMs = 20;
const stallMsMax = 30_000;

/** The worker of a queue. Its handler does no work, and each job is acknowledged after it. */
export interface Consumer {
  readonly concurrency: number;
  handle(data: string): void;
  /** Fails the benchmark of this system. */
  fail(error: unknown): void;
}

/** Local servers, a producer and a running worker. */
export interface JobQueue {
  readonly version: string;
  readonly pids: readonly number[];
  send(data: string): Promise<unknown>;
}

export type OpenQueue = (processes: Processes, consumer: Consumer) => Promise<JobQueue>;

/** An operation lasts from the send of a job until its handler starts. Each job's data begins with its number. */
export function measured(open: OpenQueue, concurrency: number): System["start"] {
  return async (directory): Promise<Running> => {
    const processes = new Processes(directory);
    const pending = new Map<number, { resolve(): void; reject(error: unknown): void }>();
    let jobs = 0;
    let failure: { readonly error: unknown } | undefined;
    const fail = (error: unknown): void => {
      failure ??= { error };
      for (const { reject } of pending.values()) reject(error);
      pending.clear();
    };
    const handle = (data: string): void => {
      const job = Number.parseInt(data, 10);
      // A job whose acknowledgement did not work must not pass as completed.
      if (!pending.has(job)) return fail(new Error(`job ${job} was delivered twice`));
      pending.get(job)?.resolve();
      pending.delete(job);
    };
    const queue = await open(processes, { concurrency, handle, fail }).catch(async (error: unknown) => {
      await processes.stop();
      throw error;
    });
    const send = ({ length }: Uint8Array): Promise<void> =>
      new Promise((resolve, reject) => {
        if (failure !== undefined) return reject(failure.error);
        pending.set(++jobs, { resolve, reject });
        queue.send(String(jobs).padEnd(length, "A")).catch(fail);
      });
    return {
      version: queue.version,
      drive: async (load, seconds) => {
        const watchdog = setTimeout(
          () => fail(new Error(`${pending.size} jobs were not delivered`)),
          seconds * 1_000 + stallMsMax,
        );
        try {
          return await drive({ pids: queue.pids, send }, load, seconds);
        } finally {
          clearTimeout(watchdog);
        }
      },
      stop: () => processes.stop(),
    };
  };
}
