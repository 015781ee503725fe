import * as fs from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import * as bullmq from "bullmq";
import { retry } from "#harness/processes";
import { Processes } from "#harness/servers/processes";
import type * as current from "#prod/index";
import { centuryMs, hosts, ledgerIdOf, payloadOf, serveAll, stages } from "./all-services.ts";
import { pack } from "./archive.ts";
import { fixtureFileOf } from "./fixture.ts";

type Library = typeof current;
const options = { hosts, timeoutMs: 60_000 };

/**
 * The server's clock is in the past, so that delays and backoffs have ended whenever the test runs. Each SIGUSR2
 * advances it by 20 hours.
 */
const clock = `
  let skipped = 0;
  process.on("SIGUSR2", () => (skipped += 20 * 3_600_000));
  const [wall, monotonic] = [Date.now, performance.now.bind(performance)];
  Date.now = () => wall() + skipped - ${Date.now() - Date.UTC(2025, 0)};
  performance.now = () => monotonic() + skipped;`;

/** A failed job stores its error's stack, which would have the paths of this machine. */
const withoutPaths = (error: Error): Error => Object.assign(error, { stack: `${error}\n    at handler` });

/** Leaves one job in each state, and pauses the group. */
async function writeTopic({ QueueClient, Refusal }: Library, stage: string): Promise<void> {
  await using queue = new QueueClient(options);
  await queue.create(stage, { queues: 1 });
  const send = (name: string, more = {}) => queue.send(stage, name, { headers: { stage }, ...more });
  const { id } = await send("discarded");
  await send("dead");
  await send("retrying", { key: "ada" });
  await send("blocked", { key: "ada" });
  await send("finished");
  const stop = new AbortController();
  const work = { group: stage, backoffMs: 3_600_000, signal: stop.signal, onError: () => undefined };
  await queue.work(stage, work, ({ text }) => {
    if (text === "finished") return stop.abort();
    throw withoutPaths(text === "retrying" ? new Error("try again") : new Refusal(`refused ${text}`));
  });
  await queue.discard(stage, { id });
  await send("waiting");
  await send("scheduled", { delayMs: 30 * 86_400_000 });
  await queue.pause(stage);
}

/** Leaves one job in each state. */
async function writeJobs(backend, stage: string): Promise<void> {
  const connection = { connection: {} };
  const queue = new bullmq.Queue(stage, connection, backend);
  const flows = new bullmq.FlowProducer(connection, backend);
  const worker = new bullmq.Worker(stage, null, { ...connection, lockDuration: 1_000 }, backend);
  const data = { text: payloadOf(stage) };
  const add = (name: string, more = {}) => queue.add(name, data, { jobId: `${name}-job`, ...more });
  const take = async (name: string) => (await add(name)) && (await worker.getNextJob("token"));
  await (await take("completed")).moveToCompleted(data, "token", false);
  await (await take("failed")).moveToFailed(withoutPaths(new Error("it failed")), "token");
  await (await take("active")).log("started");
  await add("waiting", { deduplication: { id: "once" } });
  await add("prioritized", { priority: 5 });
  await add("delayed", { delay: centuryMs });
  const node = (name: string) => ({ name, queueName: stage, data, opts: { jobId: `${name}-job` } });
  await flows.add({ ...node("parent"), children: [node("child")] });
  await queue.upsertJobScheduler("yearly", { pattern: "0 0 1 1 *", startDate: Date.now() + centuryMs });
  await Promise.all([worker.close(), flows.close(), queue.close()]);
}

async function writeRecords(library: Library, stage: string): Promise<void> {
  await using log = new library.LogClient(options);
  await using events = new library.EventClient(options);
  await using streams = new library.StreamClient(options);
  await using ledgers = new library.LedgerClient(options);
  await using locks = new library.LockClient(options);
  const lock = await locks.acquire("lock");
  await lock.release();
  await log.append(`${stage} ${lock.token}`);
  await events.append("account", [{ stage }], { id: stage, expectedVersion: stages.indexOf(stage) });
  await streams.create("orders");
  await streams.append("orders", stage);
  const ledger = await ledgers.create({ ledgerId: ledgerIdOf(stage) });
  await ledger.append(stage);
  await ledger.close();
}

/** Adds finished work, so that retention deletes the entries before it. Zeros take no space in the fixture. */
async function writeBulk({ QueueClient }: Library, backend): Promise<void> {
  await using queue = new QueueClient(options);
  await queue.create("bulk", { queues: 1 });
  const count = 24;
  for (let sent = 0; sent < count; sent++) await queue.send("bulk", new Uint8Array(3_000_000));
  const stop = new AbortController();
  let finished = 0;
  await queue.work("bulk", { group: "bulk", signal: stop.signal }, () => {
    if (++finished === count) stop.abort();
  });
  const jobs = new bullmq.Queue("bulk", { connection: {} }, backend);
  for (let added = 0; added < 100; added++) await (await jobs.add("job", ".".repeat(20_000))).remove();
  await jobs.close();
}

/** Fills every service of `serve all` with a released checkout, takes a backup, and kills the process. */
export async function writeAllServices(checkout: string, release: string, library: Library, openJobs) {
  const processes = Processes.temporary("released");
  processes.build = checkout;
  try {
    const preload = processes.writeConfig("clock", [clock]);
    const server = await serveAll(processes, { NODE_OPTIONS: `--require ${preload}` });
    const jobs = await openJobs({ bullmq, ...options });
    for (const stage of stages) {
      await Promise.all([writeTopic(library, stage), writeJobs(jobs.backend, stage)]);
      await writeRecords(library, stage);
      if (stage !== stages[0]) break;
      await writeBulk(library, jobs.backend);
      for (let skips = 0; skips < 7; skips++) {
        server.signal("SIGUSR2");
        await pause(5_000);
      }
      // The skipped time has ended the servers' sessions.
      const status = () => processes.run("quorumlog", "status", "--hosts", hosts);
      await retry("the services have not recovered", status);
    }
    await jobs.close();
    const data = processes.path("all");
    await processes.run("quorumlog", "backup", "--data", data, "--to", processes.path("backup"));
    await server.kill();
    fs.writeFileSync(fixtureFileOf(release, "all-services"), pack(processes.directory, ["all", "backup"]));
  } finally {
    await processes.dispose();
  }
}
