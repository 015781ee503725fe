import { command, inSession, printReport } from "./compare/command.ts";
import { postgresStore, quorumlogStore, redisStore } from "./jobs/stores.ts";
import { bullMq } from "./queue/bullmq.ts";

const backlogPerHandler = 4;
const usage = `Runs BullMQ on an embedded node, on one node and on three, on Redis, and on PostgreSQL. One process adds jobs, and runs a
worker whose handlers do nothing. ${backlogPerHandler} jobs per handler are between their add and their start. It takes up to ten minutes.

  --concurrency N,N  handlers of the worker (1,10,256)
  --bytes N          size of a job's data (1024)`;

/** `npm run bench -- jobs`. @returns the exit code. */
export function benchmark(args: readonly string[]): Promise<number> {
  return command({ name: "jobs", usage, args }, async (options) => {
    const bytes = options.integer("bytes", 1_024, 2 ** 19);
    const concurrencies = options.integers("concurrency", [1, 10, 256]);
    const peers = options.flag("alone") ? [] : [redisStore(false), redisStore(true), postgresStore];
    const stores = [quorumlogStore("embedded"), quorumlogStore(1), quorumlogStore(3), ...peers];
    const report = await inSession(options, async (session) => {
      for (const concurrency of concurrencies) {
        const load = {
          operation: `concurrency ${concurrency}`,
          bytes,
          inFlight: backlogPerHandler * concurrency,
        };
        session.checkSynced(
          await session.compare(
            stores.map((store) => bullMq(store, concurrency)),
            [load],
          ),
        );
      }
    });
    return printReport(options, report);
  });
}
