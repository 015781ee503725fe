import { setTimeout as pause } from "node:timers/promises";
import * as bullmq from "bullmq";
import { type LogGroup, startLogGroup } from "#harness/servers/log-group";
import { Processes } from "#harness/servers/processes";
import { openJobs } from "#prod/bullmq";
import { childrenPerFlow, concurrency, type JobEvent, paddingOf, queueName } from "./jobs/plan.ts";
import { RunChecker } from "./jobs/run-checker.ts";
import { Workers } from "./queue/workers.ts";
import { count } from "./support/progress.ts";
import { integerOption, type Soak, type SoakContext, type SoakResult } from "./support/soak.ts";

const long = { jobs: 100_000, rounds: 12 };
const short = { jobs: 5_000, rounds: 3 };
const [workerCount, producers] = [3, 100];
/** Of ten jobs, four form a flow. */
const jobsPerBatch = 10;
const backlogMax = 2_000;
const schedulers = { often: { every: 200 }, second: { every: 1_000 }, cron: { pattern: "* * * * * *" } };
/** The test stops waiting if no job runs for this long. It is also the timeout of calls. */
const stallMsMax = 60_000;

export const soak: Soak = {
  summary:
    "Kills the nodes and the workers of BullMQ's jobs, flows and schedulers: none is lost, and none is added twice.",
  usage: "[--jobs N] [--rounds N]",
  optionHelp: [
    `--jobs N           jobs (${long.jobs}; --short ${short.jobs}), at least ${short.jobs}`,
    `--rounds N         times to kill a worker and nodes (${long.rounds}; --short ${short.rounds}), at least 1`,
  ],
  run,
};

/** Kills the leader, or in every third round all nodes. @returns how many. */
async function killNodes(group: LogGroup, round: number): Promise<number> {
  const victims = round % 3 === 2 ? group.nodes : [await group.leader()];
  await Promise.all(victims.map((node) => node.kill()));
  await Promise.all(victims.map((node) => node.start()));
  return victims.length;
}

function addBatch(queue: bullmq.Queue, flows: bullmq.FlowProducer, first: number): Promise<unknown> {
  const dataOf = (at: number) => ({ number: first + at, padding: paddingOf(first + at) });
  const children = Array.from({ length: childrenPerFlow }, (_, at) => ({
    name: "child",
    queueName,
    data: dataOf(at + 1),
  }));
  const adds: Promise<unknown>[] = [flows.add({ name: "parent", queueName, data: dataOf(0), children })];
  for (let at = childrenPerFlow + 1; at < jobsPerBatch; at++)
    adds.push(queue.add("single", dataOf(at), at === jobsPerBatch - 1 ? { delay: 500 } : {}));
  return Promise.all(adds);
}

async function run({ values, short: brief, progress, onStop }: SoakContext): Promise<SoakResult> {
  const size = brief ? short : long;
  const total = jobsPerBatch * Math.ceil(integerOption(values, "jobs", size.jobs, short.jobs) / jobsPerBatch);
  const rounds = integerOption(values, "rounds", size.rounds, 1);
  const processes = Processes.temporary("jobs");
  onStop(() => void processes.stop());
  try {
    const group = await startLogGroup(processes, { flags: ["--program", "jobs"] });
    await using jobs = await openJobs({ bullmq, peers: group.peers, timeoutMs: stallMsMax });
    bullmq.setDefaultBackendFactory(jobs.backend);
    const [queue, flows] = [new bullmq.Queue(queueName), new bullmq.FlowProducer()];
    for (const [id, repeat] of Object.entries(schedulers)) await queue.upsertJobScheduler(id, repeat);
    const workers = new Workers<JobEvent>(
      processes,
      new URL("./jobs/worker.js", import.meta.url),
      group.peers,
      workerCount,
    );
    await workers.ready();

    const checker = new RunChecker();
    let [added, progressedAt] = [0, performance.now()];
    const begun = progressedAt;
    const isLive = (): boolean => performance.now() - progressedAt < stallMsMax;
    const watch = async (isDone: () => boolean): Promise<void> => {
      while (!isDone() && isLive()) {
        const before = checker.ran;
        await pause(10);
        for (const event of workers.newEvents()) checker.observe(event);
        if (checker.ran > before) progressedAt = performance.now();
        progress.step(checker.ran);
      }
    };
    // Producers stay a little ahead of the workers, so that adds are in flight at every kill.
    const produce = async (): Promise<void> => {
      while (added < total && isLive()) {
        if (added - checker.ran > backlogMax) await pause(10);
        else {
          added += jobsPerBatch;
          await addBatch(queue, flows, added - jobsPerBatch).catch((error: Error) =>
            checker.problems.add(`an add failed: ${error.message}`),
          );
        }
      }
    };
    progress.begin("jobs run", total);
    const producing = Promise.all(Array.from({ length: producers }, produce));
    let nodesKilled = 0;
    for (let round = 0; round < rounds; round++) {
      await watch(() => checker.ran > (total * (round + 0.5)) / (rounds + 1));
      const [nodes] = await Promise.all([killNodes(group, round), workers.killAndRestart(round)]);
      nodesKilled += nodes;
    }
    await watch(() => checker.ran >= total);
    await producing;
    const seconds = Math.round((performance.now() - begun) / 1_000);
    const iterations = new Map(checker.iterations);
    const stoppedSchedulers = (): string[] =>
      Object.keys(schedulers).filter((id) => checker.iterations.get(id) === iterations.get(id));
    await watch(() => stoppedSchedulers().length === 0);
    const exits = await workers.close();
    for (const event of workers.newEvents()) checker.observe(event);
    const { failed = 0, "waiting-children": blocked = 0 } = await queue.getJobCounts();

    const problems = [
      ...[...checker.problems].slice(0, 10),
      checker.ran < total && `${count(total - checker.ran)} jobs never ran`,
      failed + blocked > 0 && `${failed} jobs failed, and ${blocked} still wait for children`,
      checker.repeats > rounds * (concurrency + 1) &&
        `${checker.repeats} jobs ran again, which is more than the killed workers held`,
      ...stoppedSchedulers().map((id) => `the scheduler ${id} has stopped`),
      exits.includes(undefined) && "a worker did not exit cleanly",
    ];
    const replay = `npm run soak -- jobs --jobs ${total} --rounds ${rounds}`;
    const { ran, scheduledRuns, repeats } = checker;
    return {
      title: `${count(total)} jobs of BullMQ, in ${seconds} s`,
      columns: ["what", "count"],
      rows: [
        ["jobs added", added],
        ["jobs run", ran],
        ["runs of schedulers", scheduledRuns],
        ["runs repeated after a worker was killed", repeats],
        ["workers killed", rounds],
        ["nodes killed", nodesKilled],
      ],
      notes: [],
      figures: { added, ran, scheduledRuns, repeats, nodesKilled, seconds },
      failures: problems.flatMap((what) => (what === false ? [] : [{ what, replay }])),
    };
  } finally {
    await processes.dispose();
  }
}
