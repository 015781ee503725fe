// Adds a job for each request, to a queue that promises to run one job at a time. Prints each completed run.
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

const connectionString = process.env.DATABASE_URL;

async function work({ id }) {
  const start = Date.now();
  await sleep(100 * Math.random());
  console.log(`ran ${id} ${start} ${Date.now()}`);
}

const queues = {
  async "pg-boss"() {
    const { PgBoss } = await import("pg-boss");
    const boss = new PgBoss({ connectionString, superviseIntervalSeconds: 2, monitorIntervalSeconds: 2 });
    await boss.on("error", console.error).start();
    await boss.createQueue("serial", { policy: "singleton", expireInSeconds: 2, retryLimit: 100 });
    await boss.work("serial", { pollingIntervalSeconds: 0.5 }, ([job]) => work(job.data));
    return (id) => boss.send("serial", { id });
  },
  async "Graphile Worker"() {
    const { run } = await import("graphile-worker");
    const runner = await run({
      connectionString,
      concurrency: 3,
      pollInterval: 500,
      taskList: { work },
      crontab: "",
    });
    runner.promise.finally(() => process.exit(1));
    return (id) => runner.addJob("work", { id }, { queueName: "serial" });
  },
};

const add = await queues[process.env.PACKAGE]();
createServer((request, response) =>
  add(request.url.slice(1)).then(
    () => response.end(),
    (error) => response.writeHead(500).end(error.message),
  ),
).listen(80);
