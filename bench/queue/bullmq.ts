import { setImmediate as nextTurn } from "node:timers/promises";
import type { Queue } from "bullmq";
import type { System } from "../compare/system.ts";
import { queueOn, type Store, workerOn } from "../jobs/stores.ts";
import { measured, type OpenQueue, queueName } from "./job-queue.ts";

/** Larger bulks would block Redis, and so the worker, for longer without saving more. */
const bulkJobsMax = 128;

/** The sends of one turn of the event loop share a request, as those of `QueueClient` do. */
function bulkSender(queue: Queue): (data: string) => Promise<unknown> {
  let open: { readonly jobs: { name: string; data: string }[]; readonly added: Promise<unknown> } | undefined;
  return (data) => {
    if (open === undefined || open.jobs.length === bulkJobsMax) {
      const jobs: { name: string; data: string }[] = [];
      const added = nextTurn().then((): Promise<unknown> => {
        if (open?.jobs === jobs) open = undefined;
        return jobs.length === 1 ? queue.add(queueName, data) : queue.addBulk(jobs);
      });
      open = { jobs, added };
    }
    open.jobs.push({ name: queueName, data });
    return open.added;
  };
}

function opener(store: Store): OpenQueue {
  return async (processes, { concurrency, handle, fail }) => {
    const running = await store.start(processes);
    const [queue, worker] = [queueOn(running, queueName), workerOn(running, queueName, concurrency, handle)];
    queue.on("error", fail);
    worker.on("error", fail);
    processes.onStop(() => Promise.all([queue.close(), worker.close()]));
    await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
    return {
      version: running.version,
      get pids() {
        return [...processes.pids, ...(running.morePids?.() ?? [])];
      },
      send: bulkSender(queue),
    };
  };
}

/** BullMQ's `Queue` and `Worker` on a store. */
export function bullMq(store: Store, concurrency: number, name: string = store.name): System {
  return { ...store, name, start: measured(opener(store), concurrency) };
}
