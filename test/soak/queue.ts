import { setTimeout as pause } from "node:timers/promises";
import { type BrokerGroup, startBrokerGroup } from "#harness/servers/broker-group";
import { Processes } from "#harness/servers/processes";
import { type NewJob, QueueClient } from "#prod/index";
import { JobChecker } from "./queue/job-checker.ts";
import { Kills } from "./queue/kills.ts";
import { group, type HandlerEvent, keyOf, leaseMs, topic } from "./queue/plan.ts";
import { exitMsMax, Workers } from "./queue/workers.ts";
import { count, type Progress } from "./support/progress.ts";
import { integerOption, type Soak, type SoakContext, type SoakResult } from "./support/soak.ts";

const long = { jobs: 100_000, rounds: 40 };
const short = { jobs: 1_500, rounds: 3 };
const jobsMin = 1_000;
const workerCount = 5;
/** The test stops waiting if no handler starts or ends for this long. It is also the timeout of calls. */
const stallMsMax = 60_000;
/** After this long without a run, the leases of all unsettled jobs have expired. */
const quietMs = leaseMs + 1_500;
const pollMs = 10;

export const soak: Soak = {
  summary:
    "Kills the workers and the brokers of a job queue: every job is completed or becomes a dead letter.",
  usage: "[--jobs N] [--rounds N]",
  optionHelp: [
    `--jobs N           jobs to send (${long.jobs}; --short ${short.jobs}), at least ${jobsMin}`,
    `--rounds N         times to kill a worker and brokers (${long.rounds}; --short ${short.rounds}), at least 1`,
  ],
  run,
};

interface Stage {
  readonly brokers: BrokerGroup;
  readonly workers: Workers<HandlerEvent>;
  readonly progress: Progress;
}

/** Paces the jobs by the progress of the workers, so that every kill interrupts both sends and handlers. */
class QueueRun {
  readonly checker: JobChecker;
  readonly kills: Kills;
  private readonly stage: Stage;
  private readonly size: typeof long;
  private lastEventAt = performance.now();

  constructor(stage: Stage, size: typeof long) {
    this.stage = stage;
    this.size = size;
    this.kills = new Kills(stage.brokers, stage.workers);
    this.checker = new JobChecker(size.jobs);
  }

  /** Ends early if the workers stall. */
  async *jobs(): AsyncGenerator<NewJob> {
    const { jobs, rounds } = this.size;
    const aheadMax = Math.ceil(jobs / rounds / 4);
    for (let round = 0; round < rounds; round++) {
      const first = Math.floor((jobs * round) / rounds);
      const end = Math.floor((jobs * (round + 1)) / rounds);
      let recovery: Promise<unknown> | undefined;
      for (let job = first; job < end; job++) {
        const hasRoom = (): boolean => job - this.checker.started.size < aheadMax;
        if (!hasRoom() && !(await this.observeUntil(hasRoom))) return;
        yield { data: String(job), key: keyOf(job) };
        if (job !== Math.floor((first + end) / 2)) continue;
        recovery = this.kills.strike(round);
        recovery.catch(() => undefined);
      }
      await recovery;
    }
  }

  /** Waits until all jobs are finished, and the brokers have had the time to repeat any of them. */
  async drain(): Promise<void> {
    const isQuiet = (): boolean => performance.now() - this.lastEventAt > quietMs;
    await this.observeUntil(() => this.checker.finished.size >= this.size.jobs && isQuiet());
  }

  /** @returns false after a stall. */
  async observeUntil(holds: () => boolean): Promise<boolean> {
    const { workers, progress } = this.stage;
    for (;;) {
      await progress.yieldToEventLoop();
      for (const event of workers.newEvents()) {
        this.checker.observe(event);
        this.lastEventAt = performance.now();
      }
      progress.step(this.checker.finished.size);
      if (holds()) return true;
      if (performance.now() - this.lastEventAt > stallMsMax) return false;
      await pause(pollMs);
    }
  }
}

async function run({ values, short: brief, progress, onStop }: SoakContext): Promise<SoakResult> {
  const jobs = integerOption(values, "jobs", (brief ? short : long).jobs, jobsMin);
  const rounds = integerOption(values, "rounds", (brief ? short : long).rounds, 1);
  const processes = Processes.temporary("queue");
  onStop(() => void processes.stop());
  try {
    const brokers = await startBrokerGroup(processes);
    const client = new QueueClient({ nameServers: brokers.nameServer, timeoutMs: stallMsMax });
    processes.onStop(() => client.close());
    await client.create(topic, { queues: 32 });
    const program = new URL("./queue/worker.js", import.meta.url);
    const workers = new Workers<HandlerEvent>(processes, program, brokers.nameServer, workerCount);
    await workers.ready();

    progress.begin("jobs finished", jobs);
    const begun = performance.now();
    const queue = new QueueRun({ brokers, workers, progress }, { jobs, rounds });
    const [checker, kills] = [queue.checker, queue.kills.counts];
    let sent = 0;
    for await (const { id } of client.sendAll(topic, queue.jobs())) checker.identify(sent++, id);
    await queue.drain();
    const seconds = Math.round((performance.now() - begun) / 1_000);
    const exitsMs = await workers.close();
    await queue.observeUntil(() => true);
    const dead: number[] = [];
    for await (const { text, id } of client.deadLetters(group)) {
      dead.push(Number(text));
      checker.identify(Number(text), id);
    }

    const replay = `npm run soak -- queue --jobs ${jobs} --rounds ${rounds}`;
    const deadJobs = new Set(dead);
    const failures = checker.verdict(deadJobs).map(({ what, ...details }) => ({ what, replay, details }));
    const exited = exitsMs.filter((ms) => ms !== undefined);
    const lingering = `${workerCount - exited.length} workers did not exit with 0 within ${exitMsMax} ms of close`;
    const { counts } = checker;
    const repeatedDead = dead.length - deadJobs.size;
    return {
      title: `${count(jobs)} jobs and ${workerCount} workers, in ${seconds} s`,
      columns: ["what", "count"],
      rows: [
        ["jobs sent", sent],
        ["jobs completed", counts.completed],
        ["jobs dead-lettered", deadJobs.size],
        ["handler runs", counts.runs],
        ["runs that failed", counts.failedRuns],
        ["runs interrupted by a kill", counts.interruptedRuns],
        ["repeated completions", counts.repeats],
        ["repeated dead letters", repeatedDead],
        ["jobs whose order was checked", counts.orderChecks],
        ["workers killed", kills.workers],
        ["brokers killed", kills.brokers],
      ],
      notes: [`${exited.length} workers exited within ${Math.max(0, ...exited)} ms of close.`],
      figures: { sent, ...counts, dead: deadJobs.size, repeatedDead, kills, exitsMs },
      failures: [...failures, ...(exited.length < workerCount ? [{ what: lingering, replay }] : [])],
    };
  } finally {
    await processes.dispose();
  }
}
