import * as path from "node:path";
import { pathToFileURL } from "node:url";
import * as bullmq from "bullmq";
import { startBrokerGroup } from "#harness/servers/broker-group";
import type * as backend from "#prod/bullmq";
import type { Job, JobOptions, QueueClient } from "#prod/index";
import { queueOn, workerOn } from "../jobs/stores.ts";
import {
  type Build,
  type Cases,
  closing,
  each,
  type Group,
  newName,
  type Prepare,
  patientElections,
  timeoutMs,
} from "./case.ts";
import { startLogNodes } from "./log.ts";

interface Jobs {
  readonly inFlight?: number;
  readonly bytes?: number;
  readonly optionsOf?: (n: number) => JobOptions;
}

const ownKeys: Jobs = { optionsOf: (n) => ({ key: `key-${n}` }) };
const tenKeys: Jobs = { optionsOf: (n) => ({ key: `key-${n % 10}` }) };
const large: Jobs = { inFlight: 10, bytes: 102_400 };

function failFirst({ attempt }: Job): void {
  if (attempt === 1) throw new Error("the first attempt fails");
}

export function queueCases(client: QueueClient): Cases {
  const sending =
    ({ inFlight = 256, bytes = 1_024, optionsOf }: Jobs) =>
    async (count: number, topic: string = newName()) => {
      await client.create(topic);
      const data = "A".repeat(bytes);
      return () => each(count, inFlight, (n) => client.send(topic, data, optionsOf?.(n)));
    };
  const working =
    (concurrency: number, jobs: Jobs = {}, handle?: (job: Job) => void): Prepare =>
    async (count) => {
      const topic = newName();
      await (await sending(jobs)(count, topic))();
      const stop = new AbortController();
      const options = {
        group: "workers",
        concurrency,
        signal: stop.signal,
        backoffMs: 0,
        onError: () => undefined,
      };
      let left = count;
      return () =>
        client.work(topic, options, (job) => {
          handle?.(job);
          if (--left === 0) stop.abort();
        });
    };
  return {
    "send, 1 in flight": { count: 100, prepare: sending({ inFlight: 1 }) },
    "send, 256 in flight": { count: 3_000, prepare: sending({}) },
    "send, 100 bytes": { count: 3_000, prepare: sending({ bytes: 100 }) },
    "send, 100 KiB": { count: 50, prepare: sending(large) },
    "send, a key each": { count: 1_000, prepare: sending(ownKeys) },
    "send, ten keys": { count: 1_000, prepare: sending(tenKeys) },
    "send, delayed": { count: 2_000, prepare: sending({ optionsOf: () => ({ delayMs: 3_600_000 }) }) },
    "work, concurrency 1": { count: 100, prepare: working(1) },
    "work, concurrency 10": { count: 500, prepare: working(10) },
    "work, concurrency 256": { count: 3_000, prepare: working(256) },
    "work, 100 KiB": { count: 50, prepare: working(10, large) },
    "work, a key each": { count: 1_000, prepare: working(256, ownKeys) },
    "work, ten keys": { count: 100, prepare: working(10, tenKeys) },
    "work, one retry each": { count: 500, prepare: working(256, {}, failFirst) },
  };
}

export const queue: Group = async (build) => {
  const { nameServer } = await startBrokerGroup(build.processes, patientElections);
  return queueCases(closing(build, new build.clients.QueueClient({ nameServers: nameServer, timeoutMs })));
};

export async function bullMqCases(
  build: Build,
  address: Pick<backend.RemoteJobsOptions, "peers" | "hosts">,
): Promise<Cases> {
  const file = pathToFileURL(path.join(build.root, "dist/prod/bullmq.js")).href;
  const { openJobs } = (await import(file)) as typeof backend;
  const jobs = closing(build, await openJobs({ bullmq, timeoutMs, ...address }));
  const store = { version: "", connection: {}, factory: jobs.backend };
  const data = "A".repeat(1_024);
  const add = async (name: string, count: number, inFlight: number): Promise<void> => {
    const queue = queueOn(store, name);
    await each(count, inFlight, () => queue.add("job", data));
    await queue.close();
  };
  const adding =
    (inFlight: number): Prepare =>
    async (count) =>
    () =>
      add(newName(), count, inFlight);
  const working =
    (concurrency: number): Prepare =>
    async (count) => {
      const name = newName();
      await add(name, count, 256);
      return async () => {
        const { promise, resolve, reject } = Promise.withResolvers<void>();
        let left = count;
        const worker = workerOn(store, name, concurrency, () => undefined).on("error", reject);
        worker.on("completed", () => void (--left === 0 && resolve()));
        await promise.finally(() => worker.close());
      };
    };
  return {
    "add, 1 in flight": { count: 100, prepare: adding(1) },
    "add, 256 in flight": { count: 1_000, prepare: adding(256) },
    "work, concurrency 1": { count: 100, prepare: working(1) },
    "work, concurrency 100": { count: 1_000, prepare: working(100) },
  };
}

export const bullMq: Group = async (build) =>
  bullMqCases(build, { peers: await startLogNodes(build, "jobs") });
