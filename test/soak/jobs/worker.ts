// A worker process of the soak test `jobs`. Its arguments are the peers and the journal's path.
import * as fs from "node:fs";
import * as bullmq from "bullmq";
import { openJobs } from "#prod/bullmq";
import { childrenPerFlow, concurrency, type JobEvent, paddingOf, queueName } from "./plan.ts";

const [peers, file = ""] = process.argv.slice(2);
const journal = fs.openSync(file, "a");
const jobs = await openJobs({ bullmq, peers, timeoutMs: 60_000 });
bullmq.setDefaultBackendFactory(jobs.backend);

function record(kind: JobEvent["kind"], job: bullmq.Job | undefined, text?: string): void {
  const label =
    text ??
    (job?.repeatJobKey === undefined
      ? `${job?.data.number}`
      : `${job.repeatJobKey} ${(job.opts as { repeat?: { count?: number } }).repeat?.count}`);
  const event: JobEvent = {
    kind,
    id: job?.id ?? "",
    label: label.replaceAll("{", "("),
    start: job?.attemptsStarted ?? 0,
  };
  fs.writeSync(journal, `${JSON.stringify(event)}\n`);
}

async function handle(job: bullmq.Job): Promise<number> {
  record("started", job);
  if (job.repeatJobKey === undefined && job.data.padding !== paddingOf(job.data.number))
    record("wrong", job, "a job has other data");
  if (job.name === "parent" && Object.keys(await job.getChildrenValues()).length !== childrenPerFlow)
    record("wrong", job, "a parent lacks results of its children");
  return job.data.number;
}

const options = {
  concurrency,
  lockDuration: 15_000,
  stalledInterval: 2_000,
  maxStalledCount: 100,
  removeOnComplete: { count: 100 },
};
const worker = new bullmq.Worker(queueName, handle, { connection: {}, ...options });
worker.on("completed", (job) => record("completed", job));
worker.on("error", (error) => record("wrong", undefined, `a worker reported: ${error.message}`));
await worker.waitUntilReady();
process.stdout.write("ready\n");
process.once("SIGTERM", () => void worker.close().then(() => jobs.close()));
