import { cpuSecondsOf, memoryOf } from "#harness/process-stats";
import { Processes } from "#harness/servers/processes";
import { table } from "#harness/table";
import { command } from "./compare/command.ts";
import { queueOn, quorumlogStore, redisStore, type Store, workerOn } from "./jobs/stores.ts";

const usage = `Adds a backlog of jobs of 1 KiB to BullMQ on one node and on Redis, and then drains it with 256 handlers. It reports the
server's memory, and its CPU time per job. It takes up to ten minutes, and needs Linux.

  --jobs N,N         the sizes to measure (100000,1000000)`;

const [bulkJobs, producers, concurrency] = [250, 4, 256];

/** `npm run bench -- jobs-backlog`. @returns the exit code. */
export function benchmark(args: readonly string[]): Promise<number> {
  return command({ name: "jobs-backlog", usage, args }, async (options) => {
    const stores = [quorumlogStore(1), ...(options.flag("alone") ? [] : [redisStore(false)])];
    const results: { readonly [figure: string]: string | number }[] = [];
    for (const jobs of options.integers("jobs", [100_000, 1_000_000], 1_900_000))
      for (const store of stores)
        if (store.missing?.() === undefined) results.push(await measure(store, jobs));
    const rows = [
      Object.keys(results[0] ?? {}),
      ...results.map((result) => Object.values(result).map(String)),
    ];
    process.stdout.write(
      `${options.flag("json") ? JSON.stringify({ results }) : table(rows, (_, column) => column > 0).join("\n")}\n`,
    );
    return 0;
  });
}

async function measure(store: Store, jobs: number): Promise<{ readonly [figure: string]: string | number }> {
  const processes = Processes.temporary("bench-jobs-backlog");
  try {
    const running = await store.start(processes);
    const [pid = 0] = processes.pids;
    const queue = queueOn(running, "backlog");
    processes.onStop(() => queue.close());
    const perJob = async (phase: string, work: () => Promise<unknown>) => {
      process.stderr.write(`${store.name}: ${phase} ${jobs} jobs\n`);
      const [cpuSeconds, begun] = [cpuSecondsOf(pid) ?? Number.NaN, performance.now()];
      await work();
      const micros = (seconds: number): number => Math.round((1e7 * seconds) / jobs) / 10;
      return {
        [`${phase}, µs`]: micros((performance.now() - begun) / 1_000),
        [`${phase}, server CPU µs`]: micros((cpuSecondsOf(pid) ?? Number.NaN) - cpuSeconds),
      };
    };
    let [added, handled] = [0, 0];
    const produce = async (): Promise<void> => {
      while (added < jobs)
        await queue.addBulk(
          Array.from({ length: Math.min(bulkJobs, jobs - added) }, () => ({
            name: "job",
            data: String(added++).padEnd(1_024, "A"),
          })),
        );
    };
    const adding = await perJob("add", () => Promise.all(Array.from({ length: producers }, produce)));
    const residentMiB = memoryOf(pid)?.residentMiB ?? Number.NaN;
    const draining = await perJob("drain", async () => {
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      const worker = workerOn(running, "backlog", concurrency, (data) => {
        if (Number.parseInt(data, 10) >= jobs || data.length !== 1_024)
          reject(new Error("a job has other data"));
        if (++handled === jobs) resolve();
      });
      worker.on("error", reject);
      await promise.finally(() => worker.close());
    });
    return {
      system: store.name,
      jobs,
      "RSS, MiB": residentMiB,
      "peak RSS, MiB": memoryOf(pid)?.residentMaxMiB ?? Number.NaN,
      ...adding,
      ...draining,
    };
  } finally {
    await processes.dispose();
  }
}
