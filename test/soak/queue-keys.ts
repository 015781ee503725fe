import { setTimeout as pause } from "node:timers/promises";
import { memoryOf } from "#harness/process-stats";
import { startBrokerGroup } from "#harness/servers/broker-group";
import { Processes } from "#harness/servers/processes";
import { type NewJob, QueueClient } from "#prod/index";
import { Kills } from "./queue/kills.ts";
import { Workers } from "./queue/workers.ts";
import { KeyChecker } from "./queue-keys/key-checker.ts";
import { backlogKey, isHealthy, type KeyEvent, keyOf, topic } from "./queue-keys/plan.ts";
import { count } from "./support/progress.ts";
import { integerOption, type Soak, type SoakContext, type SoakResult } from "./support/soak.ts";

const long = { keys: 10_000, backlog: 100_000, rounds: 8 };
const short = { keys: 1_000, backlog: 5_000, rounds: 2 };
const jobsPerKey = 5;
const workerCount = 3;
/** The test stops waiting if no healthy job completes for this long. It is also the timeout of calls. */
const stallMsMax = 60_000;
const pollMs = 10;

export const soak: Soak = {
  summary:
    "Kills the workers and the brokers of a topic in which some keys fail and one has a long backlog: the others complete, in order.",
  usage: "[--keys N] [--backlog N] [--rounds N]",
  optionHelp: [
    `--keys N           keys, of which 1 in 100 always fails (${long.keys}; --short ${short.keys}), at least ${short.keys}`,
    `--backlog N        jobs of the slow key (${long.backlog}; --short ${short.backlog}), at least ${short.backlog}`,
    `--rounds N         times to kill a worker and brokers (${long.rounds}; --short ${short.rounds}), at least 1`,
  ],
  run,
};

/** The backlog comes first. Half of the keys get their jobs in a row, and the others interleaved. */
function* jobsOf(keys: readonly string[], backlog: number): Generator<NewJob> {
  for (let position = 0; position < backlog; position++) yield { key: backlogKey, data: String(position) };
  const half = Math.floor(keys.length / 2);
  for (const key of keys.slice(0, half))
    for (let position = 0; position < jobsPerKey; position++) yield { key, data: String(position) };
  for (let position = 0; position < jobsPerKey; position++)
    for (const key of keys.slice(half)) yield { key, data: String(position) };
}

async function run({ values, short: brief, progress, onStop }: SoakContext): Promise<SoakResult> {
  const size = brief ? short : long;
  const keyCount = integerOption(values, "keys", size.keys, short.keys);
  const backlog = integerOption(values, "backlog", size.backlog, short.backlog);
  const rounds = integerOption(values, "rounds", size.rounds, 1);
  const keys = Array.from({ length: keyCount }, (_, tenant) => keyOf(tenant));
  const healthyKeys = keys.filter(isHealthy).length;
  const healthy = healthyKeys * jobsPerKey;
  const processes = Processes.temporary("queue-keys");
  onStop(() => void processes.stop());
  try {
    const brokers = await startBrokerGroup(processes);
    const client = new QueueClient({ nameServers: brokers.nameServer, timeoutMs: stallMsMax });
    processes.onStop(() => client.close());
    await client.create(topic);
    progress.begin("jobs sent", backlog + keyCount * jobsPerKey);
    let sent = 0;
    for await (const _ of client.sendAll(topic, jobsOf(keys, backlog))) progress.step(++sent);

    const program = new URL("./queue-keys/worker.js", import.meta.url);
    const workers = new Workers<KeyEvent>(processes, program, brokers.nameServer, workerCount);
    await workers.ready();
    progress.begin("healthy jobs completed", healthy);
    const [checker, kills] = [new KeyChecker(), new Kills(brokers, workers)];
    const { counts } = checker;
    const begun = performance.now();
    let [round, progressedAt] = [0, begun];
    while (counts.healthy < healthy && performance.now() - progressedAt < stallMsMax) {
      const before = counts.healthy;
      await pause(pollMs);
      for (const event of workers.newEvents()) checker.observe(event);
      if (counts.healthy > before) progressedAt = performance.now();
      progress.step(counts.healthy);
      // The first round comes while the broker is still passing the backlog.
      if (round < rounds && counts.healthy > (healthy * round) / (rounds + 1)) await kills.strike(round++);
    }
    const seconds = Math.round((performance.now() - begun) / 1_000);
    const residentMiB = Math.max(...brokers.brokers.map(({ pid }) => memoryOf(pid)?.residentMiB ?? 0));
    await workers.close();
    for (const event of workers.newEvents()) checker.observe(event);

    const reordered = [...checker.reordered];
    const problems = [
      counts.healthy < healthy && `${count(healthy - counts.healthy)} healthy jobs were not completed`,
      reordered.length > 0 && `${reordered.length} keys ran out of order, such as ${reordered[0]}`,
      counts.backlog === 0 && "the key with the backlog made no progress",
      counts.backlog >= backlog && "the other keys waited for the whole backlog",
      counts.failedRuns === 0 && "no failing key ran",
    ];
    const replay = `npm run soak -- queue-keys --keys ${keyCount} --backlog ${backlog} --rounds ${rounds}`;
    return {
      title: `${count(keyCount)} keys behind a backlog of ${count(backlog)} jobs, in ${seconds} s`,
      columns: ["what", "count"],
      rows: [
        ["keys that always fail", keyCount - healthyKeys],
        ["healthy jobs sent", healthy],
        ["healthy jobs completed", counts.healthy],
        ["keys out of order", reordered.length],
        ["jobs of the backlog completed", counts.backlog],
        ["runs that failed", counts.failedRuns],
        ["repeated completions", counts.repeats],
        ["workers killed", kills.counts.workers],
        ["brokers killed", kills.counts.brokers],
      ],
      notes: residentMiB > 0 ? [`The largest broker had ${residentMiB} MiB resident at the end.`] : [],
      figures: { ...counts, reordered: reordered.length, kills: kills.counts, seconds, residentMiB },
      failures: problems.flatMap((what) => (what === false ? [] : [{ what, replay }])),
    };
  } finally {
    await processes.dispose();
  }
}
