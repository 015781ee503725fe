// Accepts jobs, some delayed and some with a priority, and runs them. Each first attempt may fail.
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";

const connection = { host: "cache" };
const queue = new Queue("work", { connection }).on("error", () => {});
async function work(job) {
  await sleep(100);
  if (job.attemptsMade === 0 && Math.random() < 0.2) throw new Error("try again");
}
new Worker("work", work, {
  connection,
  concurrency: 2,
  lockDuration: 2_000,
  stalledInterval: 2_000,
  maxStalledCount: 99,
}).on("error", () => {});

createServer((request, response) => {
  const kind = [{}, { delay: 300 }, { priority: 1 }][Math.floor(3 * Math.random())];
  queue.add("job", {}, { jobId: request.url.slice(1), attempts: 3, backoff: 100, ...kind }).then(
    () => response.end(),
    () => response.writeHead(503).end(),
  );
}).listen(80);
