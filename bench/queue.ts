import { command, inSession, printReport } from "./compare/command.ts";
import { redisStore } from "./jobs/stores.ts";
import { natsUsage } from "./peers/nats.ts";
import { bullMq } from "./queue/bullmq.ts";
import { jetStreamQueue } from "./queue/jetstream.ts";
import { idlePauseMs } from "./queue/job-queue.ts";
import { quorumlogQueue } from "./queue/quorumlog.ts";

const usage = `Sends jobs to a worker whose handler does nothing: with QueueClient on three brokers, with BullMQ on one Redis server, and
with a work queue on three NATS JetStream servers. A latency is the time from a send until the job's handler starts. It is
also measured on an idle queue, with one job at a time and pauses of ${idlePauseMs} ms. It takes up to four minutes.

  --in-flight N,N    jobs that have been sent and have not reached a handler (1000)
  --concurrency N    handlers of the worker (256)
  --bytes N          size of a job's data (1024)
${natsUsage}`;

/** `npm run bench -- queue`. @returns the exit code. */
export function benchmark(args: readonly string[]): Promise<number> {
  return command({ name: "queue", usage, args }, async (options) => {
    const bytes = options.integer("bytes", 1_024, 2 ** 19);
    const concurrency = options.integer("concurrency", 256, 10_000);
    const program = options.text("nats-server");
    const loads = [
      ...options.integers("in-flight", [1_000]).map((inFlight) => ({ operation: "busy", bytes, inFlight })),
      { operation: "idle", bytes, inFlight: 1, pauseMs: idlePauseMs },
    ];
    const peers = [
      ...[true, false].map((always) =>
        bullMq(redisStore(always), concurrency, `BullMQ on ${redisStore(always).name}`),
      ),
      ...[true, false].map((always) => jetStreamQueue(concurrency, { program, always })),
    ];
    const systems = [quorumlogQueue(concurrency), ...(options.flag("alone") ? [] : peers)];
    const report = await inSession(options, async (session) =>
      session.checkSynced(await session.compare(systems, loads)),
    );
    return printReport(options, report);
  });
}
