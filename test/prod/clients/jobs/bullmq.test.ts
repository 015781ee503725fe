import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as bullmq from "bullmq";
import { expect } from "chai";
import { openJobs } from "#prod/bullmq";
import { startCluster } from "#prod/testing/start-cluster";

const failureOf = (call: Promise<unknown>) =>
  call.then(
    () => expect.fail("the call succeeded"),
    (error) => error,
  );

async function until(isDone: () => unknown): Promise<void> {
  while (!(await isDone())) await sleep(10);
}

describe("quorumlog/bullmq @slow", function () {
  this.timeout(120_000);
  let stack: AsyncDisposableStack;
  let directory: string;

  beforeEach(() => {
    stack = new AsyncDisposableStack();
    directory = stack.use(fs.mkdtempDisposableSync(path.join(os.tmpdir(), "quorumlog-bullmq-"))).path;
  });
  afterEach(() => stack.disposeAsync());

  /** BullMQ's classes on a store, closed after the test. */
  async function open(place: object = { directory, settings: { logLevel: "error" } }) {
    const jobs = stack.use(await openJobs({ bullmq, timeoutMs: 60_000, ...place }));
    const kept = (part) => stack.adopt(part, () => part.close(true));
    const options = { connection: {} };
    return {
      jobs,
      queue: kept(new bullmq.Queue("work", options, jobs.backend)),
      flows: kept(new bullmq.FlowProducer(options, jobs.backend)),
      worker: (handler, more = {}) =>
        kept(new bullmq.Worker("work", handler, { ...options, ...more }, jobs.backend)),
      events: (more = {}) => kept(new bullmq.QueueEvents("work", { ...options, ...more }, jobs.backend)),
    };
  }

  it("rejects wrong options, a directory in use, and a log with another program", async () => {
    const messageOf = async (options) => (await failureOf(openJobs(options))).message;
    expect(await messageOf({ bullmq, peers: undefined })).to.contain("either directory");
    expect(await messageOf({ bullmq, directory, peers: "a:1" })).to.contain("either directory");
    expect(await messageOf({ bullmq: bullmq.Queue, directory })).to.contain("import * as bullmq");
    expect(await messageOf({ bullmq, directory, lisen: "a:1" })).to.contain("lisen");
    expect(await messageOf({ bullmq, directory, settings: { httpProt: 1 } })).to.contain("httpPort");
    await open();
    expect((await failureOf(open())).code).to.equal("directory-in-use");
    const cluster = stack.use(await startCluster({ services: ["events"] }));
    expect(await messageOf({ bullmq, peers: cluster.peers })).to.match(/events.*jobs|jobs.*events/);
  });

  it("keeps unawaited adds in order, and stores them before it closes", async () => {
    const first = await open();
    for (let number = 0; number < 3_000; number++)
      void first.queue.add("job", { number, text: "é".repeat(number % 700) });
    await first.jobs.close();
    expect(await failureOf(first.queue.add("job", {}))).to.be.instanceOf(bullmq.ConnectionClosedError);
    const waiting = await (await open()).queue.getWaiting();
    expect(waiting.map(({ data }) => data)).to.deep.equal(
      Array.from({ length: 3_000 }, (_, number) => ({ number, text: "é".repeat(number % 700) })),
    );
  });

  it("delivers jobs of 3 MiB, refuses larger ones, and records any failure", async () => {
    const { queue, worker, events } = await open();
    const listener = events();
    await listener.waitUntilReady();
    const large = "x".repeat(3 * 2 ** 20);
    const added = await queue.addBulk(
      ["echo", "echo", "echo", "grow", "throw"].map((name) => ({ name, data: large })),
    );
    worker(
      async ({ name, data }) =>
        name === "throw" ? Promise.reject(new Error(data + data)) : name === "grow" ? data + data : data,
      { concurrency: 5 },
    ).on("error", () => {});
    const results = await Promise.allSettled(added.map((job) => job.waitUntilFinished(listener)));
    expect(results.slice(0, 3).map(({ value }) => value === large)).to.deep.equal([true, true, true]);
    expect(results[3].reason.message).to.contain("may have at most");
    expect(results[4].reason.message).to.have.length(256 * 1_024);
    expect((await failureOf(queue.add("job", large + large))).code).to.equal("entry-too-large");
    expect((await failureOf(queue.add("job", {}, { delay: Number.POSITIVE_INFINITY }))).message).to.contain(
      "finite",
    );
  });

  it("refuses adds at the limit of records, while workers drain the queue", async () => {
    const { jobs, queue, worker } = await open();
    await jobs.setRecordsMax(11);
    for (let count = 0; count < 10; count++) await queue.add("job", {}, { removeOnComplete: true });
    expect((await failureOf(queue.add("job", {}))).code).to.equal("records-full");
    await once(
      worker((job) => job.log("line")),
      "drained",
    );
    expect((await queue.add("job", {})).id).to.equal("11");
  });

  it("runs a flow of 10,000 children, and removes and cleans more jobs than one command visits", async () => {
    const { queue, flows, worker } = await open();
    const tree = {
      name: "parent",
      queueName: "work",
      children: Array.from({ length: 10_000 }, (_, data) => ({ name: "child", queueName: "work", data })),
    };
    await (await flows.add(tree)).job.remove();
    expect(await queue.count()).to.equal(0);
    const { job } = await flows.add(tree);
    worker(
      async (one) =>
        one.name === "child"
          ? one.data
          : Object.values(await one.getChildrenValues()).reduce((a, b) => a + b),
      { concurrency: 200 },
    );
    await until(() => job.isCompleted());
    expect((await queue.getJob(job.id)).returnvalue).to.equal(49_995_000);
    expect(await queue.clean(0, 0)).to.have.length(10_001);
  });

  it("wakes an idle worker for a delayed job, lists it, and keeps a caller's context from its handler", async () => {
    const { queue, worker } = await open();
    const tenant = new AsyncLocalStorage();
    const idle = worker(async () => tenant.getStore() ?? "none", { name: "idle", drainDelay: 600 });
    await once(idle, "drained");
    expect((await queue.getWorkers()).map(({ rawname }) => rawname.split(":").at(-1))).to.deep.equal([
      "idle",
    ]);
    await tenant.run("ada", () => queue.add("job", {}, { delay: 200 }));
    const [job, result] = await once(idle, "completed");
    expect([job.processedOn - job.timestamp >= 200, result]).to.deep.equal([true, "none"]);
    await idle.close();
    expect(await queue.getWorkers()).to.deep.equal([]);
  });

  it("says which jobs of a bulk were stored, and which argument is invalid", async () => {
    const { jobs, queue } = await open();
    const error = await failureOf(
      queue.addBulk([{ name: "a" }, { name: "b", opts: { jobId: "x".repeat(2_000) } }, { name: "c" }]),
    );
    expect(error.ids).to.deep.equal(["1", undefined, "2"]);
    expect(error.message).to.match(/id has 2000 characters.*2 of the 3 jobs were stored/);
    expect(() => new bullmq.Queue("x".repeat(600), {}, jobs.backend)).to.throw("511 characters");
  });

  it("lists every job while a worker runs", async () => {
    const { queue, worker } = await open();
    await queue.addBulk(Array.from({ length: 20_000 }, () => ({ name: "job" })));
    await once(
      worker(async () => {}, { concurrency: 50 }),
      "completed",
    );
    for (let round = 0; round < 5; round++)
      expect(await queue.getRanges(["active", "completed", "waiting"], 0, -1)).to.have.length(20_000);
  });

  it("tells a worker that its store was closed, at a slow pace", async () => {
    const { jobs, worker } = await open();
    const times = [];
    const forgotten = worker(async () => {}).on("error", ({ message }) =>
      times.push([message, performance.now()]),
    );
    await once(forgotten, "drained");
    await jobs.close();
    await until(() => times.length >= 2);
    expect(times[0][0]).to.contain("Close it first");
    expect(times[1][1] - times[0][1]).to.be.above(900);
    await forgotten.close();
  });

  it("runs a sandboxed processor", async () => {
    const { queue, worker } = await open();
    const file = path.join(directory, "processor.cjs");
    fs.writeFileSync(
      file,
      'module.exports = async (job) => { await job.log("hi"); await job.updateProgress(50); return process.pid; };',
    );
    const { id } = await queue.add("job", {});
    const [, pid] = await once(worker(file), "completed");
    expect(pid).not.to.equal(process.pid);
    expect([(await queue.getJobLogs(id)).logs, (await queue.getJob(id)).progress]).to.deep.equal([
      ["hi"],
      50,
    ]);
  });

  it("lets a worker and a listener outlast an outage, which fails a producer's calls and stalls no job", async () => {
    const cluster = stack.use(await startCluster({ services: ["jobs"], nodes: 3 }));
    const patient = await open({ peers: cluster.peers });
    const { queue, worker, events } = await open({ peers: cluster.peers, timeoutMs: 2_000 });
    const [listener, errors, release] = [events().on("error", () => {}), [], Promise.withResolvers()];
    await listener.waitUntilReady();
    const held = worker(() => release.promise, { lockDuration: 4_000, stalledInterval: 100 }).on(
      "error",
      (error) => errors.push(error),
    );
    const [job] = await Promise.all([patient.queue.add("job", {}), once(held, "active")]);
    const nodes = ["log-n0", "log-n1", "log-n2"];
    for (const node of nodes) await cluster.crash(node);
    release.resolve("done");
    const refused = await failureOf(queue.add("late", {}));
    expect([refused.name, refused.code]).to.deep.equal(["ConnectionClosedError", "timeout"]);
    await sleep(3_000);
    const finished = Promise.all([new Promise((resolve) => listener.on("completed", resolve))]);
    await Promise.all(nodes.map((node) => cluster.start(node)));
    expect((await finished)[0]).to.include({ jobId: job.id, returnvalue: "done" });
    expect(await patient.queue.getJob(job.id)).to.include({ attemptsStarted: 1, stalledCounter: 0 });
    expect(await patient.queue.getJobCountByTypes()).to.equal(1);
    expect(new Set(errors.map(({ name }) => name))).to.deep.equal(new Set(["ConnectionClosedError"]));
  });

  it("closes a worker during an outage", async () => {
    const cluster = stack.use(await startCluster({ services: ["jobs"] }));
    const { jobs, worker } = await open({ peers: cluster.peers, timeoutMs: 2_000 });
    const idle = worker(async () => {}).on("error", () => {});
    await idle.waitUntilReady();
    await cluster.crash("log-n0");
    await idle.close();
    await jobs.close();
    expect(idle.isRunning()).to.equal(false);
  });
});
