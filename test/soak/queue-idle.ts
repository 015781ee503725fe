import { setTimeout as pause } from "node:timers/promises";
import { cpuSecondsOf } from "#harness/process-stats";
import { retry } from "#harness/processes";
import { startBrokerGroup } from "#harness/servers/broker-group";
import { Processes } from "#harness/servers/processes";
import { QueueClient } from "#prod/index";
import { count } from "./support/progress.ts";
import { integerOption, type Soak, type SoakContext, type SoakResult } from "./support/soak.ts";

/** The long form covers two long polls of each worker. */
const long = { workers: 1_000, seconds: 30, jobs: 300 };
const short = { workers: 100, seconds: 3, jobs: 30 };
const [topic, group] = ["exports", "exporters"];
const workersPerClient = 10;
const coreShareMax = 0.1;
const timeoutMs = 60_000;

export const soak: Soak = {
  summary: "Measures the CPU time of a broker whose workers are idle while as many keys wait for a retry.",
  usage: "[--workers N]",
  optionHelp: [
    `--workers N        workers, and waiting keys (${long.workers}; --short ${short.workers}), at least 1`,
  ],
  run,
};

async function run({ values, short: brief, progress, onStop }: SoakContext): Promise<SoakResult> {
  const { seconds, jobs, ...size } = brief ? short : long;
  const workers = integerOption(values, "workers", size.workers, 1);
  const processes = Processes.temporary("queue-idle");
  onStop(() => void processes.stop());
  try {
    const brokers = await startBrokerGroup(processes);
    const connect = (): QueueClient => {
      const client = new QueueClient({ nameServers: brokers.nameServer, timeoutMs });
      processes.onStop(() => client.close());
      return client;
    };
    const sender = connect();
    await sender.create(topic, { queues: 64 });
    const keys = Array.from({ length: workers }, (_, at) => `customer-${at}`);
    for (const data of ["fails", "waits"])
      await Promise.all(keys.map((key) => sender.send(topic, data, { key })));

    const runs = new Map<string, number>();
    let completed = (): void => undefined;
    const options = { group, backoffMs: 3_600_000, onError: () => undefined };
    let client = sender;
    for (let at = 0; at < workers; at++) {
      if (at % workersPerClient === 0) client = connect();
      void client.work(topic, options, ({ text }) => {
        runs.set(text, (runs.get(text) ?? 0) + 1);
        if (text === "fails") throw new Error("injected failure");
        completed();
      });
    }
    const allFailed = async (): Promise<void> => {
      if ((runs.get("fails") ?? 0) < workers) throw new Error(`only ${runs.get("fails")} have run`);
    };
    await retry("waiting for the first job of each key", allFailed, timeoutMs);
    await pause(2_000);

    const leader = await brokers.leader();
    const cpuSeconds = (): number => {
      const used = cpuSecondsOf(leader.pid);
      if (used === undefined) throw new Error("cannot read the leader's CPU time: this test needs Linux");
      return used;
    };
    progress.begin("idle seconds", seconds);
    const [beforeIdle, begun] = [cpuSeconds(), performance.now()];
    for (let second = 1; second <= seconds; second++) progress.step(await pause(1_000, second));
    const beforeJobs = cpuSeconds();
    const coreShare = (beforeJobs - beforeIdle) / ((performance.now() - begun) / 1_000);

    progress.begin("single jobs", jobs);
    for (let job = 1; job <= jobs; job++) {
      const done = Promise.withResolvers<void>();
      completed = done.resolve;
      await Promise.all([sender.send(topic, "single"), done.promise]);
      progress.step(job);
    }
    const jobCpuMs = (1_000 * (cpuSeconds() - beforeJobs)) / jobs;
    const percent = `${(100 * coreShare).toFixed(1)}%`;
    const problems = [
      coreShare >= coreShareMax && `the idle leader used ${percent} of a core`,
      runs.has("waits") && "a job ran before its key's predecessor was completed",
      (await brokers.leader()) !== leader && "the leader changed during the measurement",
    ];
    const replay = `npm run soak -- queue-idle --workers ${workers}${brief ? " --short" : ""}`;
    return {
      title: `${count(workers)} idle workers and ${count(workers)} waiting keys`,
      columns: ["the leader's CPU time", "value"],
      rows: [
        [`share of a core over ${seconds} s`, percent],
        [`for each of ${jobs} single jobs`, `${jobCpuMs.toFixed(1)} ms`],
      ],
      notes: [],
      figures: { workers, coreShare, jobCpuMs },
      failures: problems.flatMap((what) => (what === false ? [] : [{ what, replay }])),
    };
  } finally {
    await processes.dispose();
  }
}
