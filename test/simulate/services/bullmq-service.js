// Accepts jobs and runs them. Its jobs are on the nodes in PEERS, or else in its own directory.
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import * as bullmq from "bullmq";
import { openJobs } from "quorumlog/bullmq";

const { PEERS: peers } = process.env;
const jobs = await openJobs({
  bullmq,
  timeoutMs: 60_000,
  ...(peers ? { peers } : { directory: "/data/jobs" }),
});
bullmq.setDefaultBackendFactory(jobs.backend);

const queue = new bullmq.Queue("work");
const options = {
  connection: {},
  concurrency: 4,
  lockDuration: 2_000,
  stalledInterval: 2_000,
  maxStalledCount: 99,
};
new bullmq.Worker("work", (job) => sleep(50, job.data.id), options).on("error", () => {});

async function answer({ url }) {
  if (url === "/completed") return (await queue.getCompleted()).map(({ returnvalue }) => returnvalue);
  const job = await queue.add(
    "job",
    { id: url.slice(1), padding: "x".repeat(500) },
    { delay: Math.random() < 0.3 ? 300 : 0 },
  );
  return job.id;
}

createServer((request, response) => {
  answer(request).then(
    (value) => response.end(JSON.stringify(value)),
    () => response.writeHead(503).end(),
  );
}).listen(80);
