// The same two functions on several kinds of queue. `handle` is undefined on a host that only adds jobs.
import { setTimeout as sleep } from "node:timers/promises";

const connectionString = process.env.DATABASE_URL;
const concurrency = Number(process.env.CONCURRENCY ?? 1);

/** Each returns `add(job, delayMs)`. */
export const queues = {
  async bullmq(handle) {
    const { Queue, Worker } = await import("bullmq");
    const options = { connection: { host: "cache" }, prefix: "{shop}" };
    const queue = new Queue("work", options);
    if (handle) new Worker("work", ({ data }) => handle(data), { ...options, concurrency });
    return (job, delay) => queue.add("job", job, { delay });
  },
  /** With JOBS, the options of `openJobs` as JSON. Its jobs are long enough to stay in the log. */
  async quorumlog(handle) {
    const bullmq = await import("bullmq");
    const { openJobs } = await import("../../../../dist/prod/bullmq.js");
    const jobs = await openJobs({ bullmq, ...JSON.parse(process.env.JOBS ?? '{"directory":"/data/jobs"}') });
    bullmq.setDefaultBackendFactory(jobs.backend);
    const queue = new bullmq.Queue("work");
    if (process.env.SCHEDULE) await queue.upsertJobScheduler("nightly", JSON.parse(process.env.SCHEDULE));
    if (handle)
      new bullmq.Worker("work", ({ data }) => data.type && handle(data), { connection: {}, concurrency });
    return (job, delay) => queue.add("job", { ...job, padding: "x".repeat(2_000) }, { delay });
  },
  async "pg-boss"(handle) {
    const { PgBoss } = await import("pg-boss");
    const boss = await new PgBoss(connectionString).on("error", console.error).start();
    await boss.createQueue("work");
    if (handle)
      await boss.work("work", { batchSize: concurrency }, (jobs) =>
        Promise.all(jobs.map(({ data }) => handle(data))),
      );
    return (job, delayMs = 0) => boss.send("work", job, { startAfter: delayMs / 1000 });
  },
  async graphile(handle) {
    const { run } = await import("graphile-worker");
    const runner = await run({ connectionString, concurrency, crontab: "", taskList: { work: handle } });
    return (job, delayMs = 0) => runner.addJob("work", job, { runAt: new Date(Date.now() + delayMs) });
  },
  async poller(handle, one) {
    const isClaiming = process.env.CLAIMS !== "no";
    async function poll() {
      for (; ; await sleep(Number(process.env.PERIOD_MS ?? 1000))) {
        const row = await one(
          isClaiming
            ? "update jobs set due = now() + interval '20 s', attempts = attempts + 1 where id = (select min(id) from jobs where due <= now()) returning id, job"
            : "select id, job from jobs order by id limit 1",
        );
        if (!row) continue;
        await handle(row.job);
        await one("delete from jobs where id = $1", row.id);
      }
    }
    if (handle) void poll();
    return (job) => one("insert into jobs (job) values ($1)", job);
  },
  async list(handle) {
    const { Redis } = await import("ioredis");
    const [redis, blocking] = [new Redis({ host: "cache" }), new Redis({ host: "cache" })];
    async function pop() {
      for (;;) await handle(JSON.parse((await blocking.brpop("jobs", 0))[1]));
    }
    if (handle) void pop();
    return async (job) => void (await redis.lpush("jobs", JSON.stringify(job)));
  },
  async promise(handle) {
    return (job) => void setTimeout(handle, 5, job);
  },
};
