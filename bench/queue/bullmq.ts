import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import { createRequire } from "node:module";
import * as path from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { freePorts } from "#harness/free-ports";
import { isInstalled, isListening, retry } from "#harness/processes";
import { cacheDirectory } from "#harness/project";
import type { System } from "../compare/system.ts";
import { measured, type OpenQueue, queueName } from "./job-queue.ts";

const packages = path.join(cacheDirectory, "bullmq", "node_modules");
const install = "run `npm install --prefix .cache/bullmq bullmq@6.9.0 ioredis@6.2.0`";
/** Larger bulks would block Redis, and so the worker, for longer without saving more. */
const bulkJobsMax = 128;

interface BullJob {
  readonly name: string;
  readonly data: string;
}

interface Connected {
  on(event: "error", listener: (error: Error) => void): unknown;
  waitUntilReady(): Promise<unknown>;
  close(): Promise<void>;
}

interface BullQueue extends Connected {
  add(name: string, data: string): Promise<unknown>;
  addBulk(jobs: readonly BullJob[]): Promise<unknown>;
}

/** What the benchmark uses of the package, which is not a dependency of the project. */
interface BullMq {
  readonly Queue: new (name: string, options: object) => BullQueue;
  readonly Worker: new (name: string, handler: (job: BullJob) => Promise<void>, options: object) => Connected;
}

/** The sends of one turn of the event loop share a request, as those of `QueueClient` do. */
function bulkSender(queue: BullQueue): (data: string) => Promise<unknown> {
  let open: { readonly jobs: BullJob[]; readonly added: Promise<unknown> } | undefined;
  return (data) => {
    if (open === undefined || open.jobs.length === bulkJobsMax) {
      const jobs: BullJob[] = [];
      const added = nextTurn().then(() => {
        if (open?.jobs === jobs) open = undefined;
        return jobs.length === 1 ? queue.add(queueName, data) : queue.addBulk(jobs);
      });
      open = { jobs, added };
    }
    open.jobs.push({ name: queueName, data });
    return open.added;
  };
}

function opener(settings: readonly string[]): OpenQueue {
  return async (processes, { concurrency, handle, fail }) => {
    const [port = 0] = await freePorts(1);
    const address = ["--bind", "127.0.0.1", "--port", `${port}`];
    processes.spawn("redis", ["redis-server", ...address, "--dir", processes.directory, ...settings]);
    await retry("redis-server", async () => {
      if (!(await isListening(port))) throw new Error("it is not listening");
    });
    const require = createRequire(`${packages}/`);
    const { Queue, Worker } = require("bullmq") as BullMq;
    const connection = { host: "127.0.0.1", port };
    const queue = new Queue(queueName, { connection, defaultJobOptions: { removeOnComplete: true } });
    const worker = new Worker(queueName, async ({ data }) => handle(data), { connection, concurrency });
    for (const client of [queue, worker]) {
      client.on("error", fail);
      processes.onStop(() => client.close());
    }
    await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
    const redis = /v=(\S+)/.exec(spawnSync("redis-server", ["--version"], { encoding: "utf8" }).stdout)?.[1];
    const { version } = JSON.parse(fs.readFileSync(path.join(packages, "bullmq/package.json"), "utf8"));
    return { version: `${version}, Redis ${redis}`, pids: processes.pids, send: bulkSender(queue) };
  };
}

/** BullMQ on one Redis server. @param always whether Redis syncs every write, which is not its default. */
export function bullMq(concurrency: number, always: boolean): System {
  return {
    name: always ? "BullMQ, synced" : "BullMQ as shipped",
    note: always
      ? "after one server has synced it (appendfsync always)"
      : "when it is in one server's memory",
    missing: () => {
      if (!isInstalled("redis-server")) return "redis-server is not installed";
      return fs.existsSync(path.join(packages, "bullmq")) ? undefined : `it is not installed; ${install}`;
    },
    start: measured(opener(always ? ["--appendonly", "yes", "--appendfsync", "always"] : []), concurrency),
  };
}
